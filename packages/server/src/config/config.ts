/**
 * Combines the configuration file, flags and environment variables into one frozen object, or throws an error that
 * lists every problem. No other module reads these sources; each module receives the settings that it needs.
 * @module
 */
import { hostname } from 'node:os';
import { computeRotationTimes, type InjectionSettings, type RotationTimes } from '@letterlock/core';
import { readMachineFacts, type MachineFacts } from '../process/machine-facts.ts';
import { checkSettings } from './checks.ts';
import { ConfigError, type ConfigFault } from './faults.ts';
import { computeDefaultMaxAgents } from './max-agents.ts';
import { readSettings } from './read-settings.ts';
import { describedSettings, type SettingDescription, type SettingKey, type SettingValues } from './settings.ts';
import { readSources, type ConfigInputs } from './sources.ts';

export { ConfigError, type ConfigFault } from './faults.ts';
export type { SettingDescription } from './settings.ts';

export interface LoadConfigOptions extends ConfigInputs {
  /** The limits of this machine. By default they are read from the operating system. */
  readonly machine?: MachineFacts;
}

/** The complete, validated configuration. */
export type Config = ReturnType<typeof compose> & {
  /**
   * Messages about settings for which the flags, the environment and the configuration file give different values. The
   * server logs these messages at startup.
   */
  readonly notes: readonly string[];
  /** Notes about `LETTERLOCK_*` variables that match no setting. They are logged at startup. */
  readonly ignoredVariables: readonly string[];
};
export type StoreConfig = Config['store'];
export type EtcdConfig = NonNullable<StoreConfig['etcd']>;
export type KubernetesConfig = NonNullable<Config['kubernetes']>;

/** Describes every setting with its type, default, flags and environment variable, in the order of the reference. */
export function describeConfig(): readonly SettingDescription[] {
  return describedSettings;
}

/**
 * Reads and validates the configuration.
 * @throws A `ConfigError` that lists every problem.
 */
export function loadConfig(options: LoadConfigOptions): Config {
  const faults: ConfigFault[] = [];
  const notes: string[] = [];
  const { sources, ignoredVariables } = readSources(options, faults);
  // If the configuration file is unreadable, stop here. Reporting every required setting as missing would be
  // misleading.
  if (faults.some(({ at }) => at === 'file')) throw new ConfigError(faults);
  const settings = readSettings(sources, faults, notes);
  if (faults.length > 0) throw new ConfigError(faults);
  const ca = computeRotationTimes({
    leaf: settings['ca.leafTTL'],
    authority: settings['ca.authorityTTL'],
    renewBefore: settings['ca.renewBefore'],
    overlap: settings['ca.overlap'],
  });
  const machine = options.machine ?? readMachineFacts();
  faults.push(...checkSettings(settings, ca, machine));
  if (faults.length > 0) throw new ConfigError(faults);
  return deepFreeze({ ...compose(settings, ca, machine), notes, ignoredVariables });
}

/**
 * The settings directly below a prefix such as `kubernetes.agent.`, indexed by the rest of their name (such as
 * `image`).
 */
type Mapping<Prefix extends string> = {
  readonly [
    K in SettingKey as K extends `${Prefix}${infer Name}` ? (Name extends `${string}.${string}` ? never : Name) : never
  ]: SettingValues[K];
};

/**
 * Arranges the flat settings as a nested object. `Config` is inferred from the result, so a new setting in an existing
 * group appears in that type automatically.
 */
function compose(settings: SettingValues, ca: RotationTimes, machine: MachineFacts) {
  const mapping = <Prefix extends string>(prefix: Prefix): Mapping<Prefix> =>
    Object.fromEntries(
      Object.entries(settings)
        .filter(([key]) => key.startsWith(prefix) && !key.includes('.', prefix.length))
        .map(([key, value]) => [key.slice(prefix.length), value]),
    ) as Mapping<Prefix>;
  const container = settings['attest.kubernetes.container'];
  const identityFile = settings['attest.static.keyFile'];
  const access = settings['kubernetes.access'];
  const { serviceAccount, namespaces } = mapping('kubernetes.publisher.');
  const { certFile, keyFile, ...webhook } = mapping('kubernetes.webhook.');
  const { certFile: webCertFile, keyFile: webKeyFile, ...web } = mapping('web.');
  const webAddress = settings['listen.web'];
  const { minimumTls, ...collector } = mapping('audit.collector.');
  return {
    ...mapping(''),
    maxAgents: settings.maxAgents ?? computeDefaultMaxAgents(machine.memoryBytes),
    store:
      settings.store === 'memory'
        ? { memory: mapping('store.memory.') }
        : settings.store === 'sqlite'
          ? { sqlite: mapping('store.sqlite.') }
          : { etcd: mapping('store.etcd.') },
    listen: mapping('listen.'),
    tls: toTlsFiles(settings['tls.certFile'], settings['tls.keyFile']),
    /** The settings of the web listener, or undefined if it is off. */
    web: webAddress && { ...web, address: webAddress, tls: toTlsFiles(webCertFile, webKeyFile) },
    init: mapping('init.'),
    /** How replicas prove to each other that they are genuine, or undefined if attestation is not configured. */
    attest:
      container !== undefined
        ? { kubernetes: { container, images: settings['attest.kubernetes.images'] } }
        : identityFile !== undefined
          ? { static: { keyFile: identityFile, fingerprints: settings['attest.static.fingerprints'] } }
          : undefined,
    ca,
    /** The Kubernetes settings, or undefined outside Kubernetes. */
    kubernetes:
      access === undefined
        ? undefined
        : {
            ...mapping('kubernetes.'),
            access,
            pod: settings['kubernetes.pod'] ?? hostname(),
            injection: buildInjectionSettings(settings, mapping('kubernetes.agent.')),
            agentDigests: settings['kubernetes.agent.digests'],
            restartInPlace: settings['kubernetes.agent.restartInPlace'],
            formerAgentImages: settings['kubernetes.agent.formerImages'],
            publisher:
              serviceAccount === undefined
                ? undefined
                : { namespace: settings['kubernetes.namespace'], serviceAccount, namespaces },
            webhook: { ...webhook, tls: toTlsFiles(certFile, keyFile) },
          },
    quotas: mapping('quotas.'),
    audit: {
      sinks: settings['audit.sinks'],
      collector: { ...collector, minVersion: minimumTls },
      keepSeconds: settings['audit.keepFor'],
    },
    backup: { maxAgeSeconds: settings['backup.maxAge'] },
    log: mapping('log.'),
  };
}

function toTlsFiles(
  certFile: string | undefined,
  keyFile: string | undefined,
): { readonly certFile: string; readonly keyFile: string } | undefined {
  return certFile === undefined || keyFile === undefined ? undefined : { certFile, keyFile };
}

/** Builds the settings for injecting the agent into pods. Returns undefined if no agent image is configured. */
function buildInjectionSettings(
  settings: SettingValues,
  agent: Mapping<'kubernetes.agent.'>,
): InjectionSettings | undefined {
  if (agent.image === undefined) return undefined;
  const namespace = settings['kubernetes.namespace'];
  return {
    trustDomain: settings.trustDomain,
    serviceNamespace: namespace,
    directOrigin: agent.directOrigin ?? `https://letterlock.${namespace}.svc:8443`,
    agentTarget: agent.target ?? `letterlock.${namespace}.svc:9443`,
    // Give agents the expected fingerprint of the service's signing key (the instance key) only with a durable store.
    // With the in-memory store, that key changes at each restart, and running pods must accept the new key.
    instanceKey: settings.store === 'memory' ? undefined : settings.pinnedInstanceKey,
    image: agent.image,
    ...(agent.release === undefined ? {} : { release: agent.release }),
    imagePullPolicy: agent.imagePullPolicy,
    ...(agent.imagePullSecrets.length === 0 ? {} : { imagePullSecrets: agent.imagePullSecrets }),
    startupCommand: agent.startupCommand,
    userId: agent.assignedUser ? undefined : agent.userId,
    filesGroup: agent.filesGroup,
    logLevel: agent.logLevel,
    resources: {
      requests: toResourceList(agent.requestCpu, agent.requestMemory),
      limits: toResourceList(agent.limitCpu, agent.limitMemory),
    },
  };
}

function toResourceList(
  cpu: string | undefined,
  memory: string | undefined,
): { readonly cpu?: string; readonly memory?: string } {
  return { ...(cpu === undefined ? {} : { cpu }), ...(memory === undefined ? {} : { memory }) };
}

function deepFreeze<T extends object>(value: T): T {
  for (const member of Object.values(value)) {
    if (typeof member === 'object' && member !== null) deepFreeze(member as object);
  }
  return Object.freeze(value);
}
