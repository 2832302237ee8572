/**
 * The configuration: file, flags and environment become one frozen object, or an error that names every fault.
 * Nothing else reads them: what needs a setting is given it.
 * @module
 */
import { hostname } from 'node:os';
import { rotationTimesOf, type InjectionSettings, type RotationTimes } from '@letterlock/core';
import { readMachineFacts, type MachineFacts } from '../process/machine-facts.ts';
import { checkSettings } from './checks.ts';
import { ConfigError, type ConfigFault } from './faults.ts';
import { readSettings } from './read-settings.ts';
import type { SettingDescription } from './setting.ts';
import { describedSettings, type SettingKey, type SettingValues } from './settings.ts';
import { readSources, type GivenSources } from './sources.ts';

export { ConfigError, type ConfigFault } from './faults.ts';
export type { SettingDescription } from './setting.ts';

export interface LoadConfigOptions extends GivenSources {
  /** What the machine allows. Default: read from it. */
  readonly machine?: MachineFacts;
}

/** Everything that is configured, complete and checked. */
export type Config = ReturnType<typeof compose> & {
  /** What a person should know about how the sources were combined; logged at start. */
  readonly notes: readonly string[];
  /** Variables that look like ours and are none; logged at start. */
  readonly ignoredVariables: readonly string[];
};
export type StoreConfig = Config['store'];
export type EtcdConfig = NonNullable<StoreConfig['etcd']>;
export type KubernetesConfig = NonNullable<Config['kubernetes']>;

/** Every key with type, default, flags and environment variable, in the order of the file. */
export function describeConfig(): readonly SettingDescription[] {
  return describedSettings;
}

/** Reads and checks the configuration. @throws ConfigError naming every fault */
export function loadConfig(options: LoadConfigOptions): Config {
  const faults: ConfigFault[] = [];
  const notes: string[] = [];
  const { sources, ignoredVariables } = readSources(options, faults);
  // A file that cannot be read says nothing about the keys that seem to be missing.
  if (faults.some(({ at }) => at === 'file')) throw new ConfigError(faults);
  const settings = readSettings(sources, faults, notes);
  if (faults.length > 0) throw new ConfigError(faults);
  const ca = rotationTimesOf({
    leaf: settings['ca.leafTTL'],
    authority: settings['ca.authorityTTL'],
    renewBefore: settings['ca.renewBefore'],
    overlap: settings['ca.overlap'],
  });
  faults.push(...checkSettings(settings, ca, options.machine ?? readMachineFacts()));
  if (faults.length > 0) throw new ConfigError(faults);
  return deepFreeze({ ...compose(settings, ca), notes, ignoredVariables });
}

/** The settings of one mapping of the file, by their names in it. */
type Mapping<Prefix extends string> = {
  readonly [
    K in SettingKey as K extends `${Prefix}${infer Name}` ? (Name extends `${string}.${string}` ? never : Name) : never
  ]: SettingValues[K];
};

/** Its result is the type of the configuration: a new setting of a mapping appears there by itself. */
function compose(settings: SettingValues, ca: RotationTimes) {
  const mapping = <Prefix extends string>(prefix: Prefix): Mapping<Prefix> =>
    Object.fromEntries(
      Object.entries(settings)
        .filter(([key]) => key.startsWith(prefix) && !key.includes('.', prefix.length))
        .map(([key, value]) => [key.slice(prefix.length), value]),
    ) as Mapping<Prefix>;
  const container = settings['attest.kubernetes.container'];
  const identityFile = settings['attest.static.keyFile'];
  const access = settings['kubernetes.access'];
  const { certFile, keyFile, ...webhook } = mapping('kubernetes.webhook.');
  const { minimumTls, ...collector } = mapping('audit.collector.');
  return {
    ...mapping(''),
    store: settings.store === 'memory' ? { memory: mapping('store.memory.') } : { etcd: mapping('store.etcd.') },
    listen: mapping('listen.'),
    tls: pairOf(settings['tls.certFile'], settings['tls.keyFile']),
    init: mapping('init.'),
    /** Who says which processes are replicas; undefined: nobody does. */
    attest:
      container !== undefined
        ? { kubernetes: { container, images: settings['attest.kubernetes.images'] } }
        : identityFile !== undefined
          ? { static: { keyFile: identityFile, fingerprints: settings['attest.static.fingerprints'] } }
          : undefined,
    ca,
    /** Undefined: outside Kubernetes. */
    kubernetes:
      access === undefined
        ? undefined
        : {
            ...mapping('kubernetes.'),
            access,
            pod: settings['kubernetes.pod'] ?? hostname(),
            injection: injectionOf(settings, mapping('kubernetes.agent.')),
            agentDigests: settings['kubernetes.agent.digests'],
            restartInPlace: settings['kubernetes.agent.restartInPlace'],
            formerAgentImages: settings['kubernetes.agent.formerImages'],
            webhook: { ...webhook, tls: pairOf(certFile, keyFile) },
          },
    quotas: mapping('quotas.'),
    audit: {
      sinks: settings['audit.sinks'],
      collector: { ...collector, least: minimumTls },
      keepSeconds: settings['audit.keepFor'],
    },
    log: mapping('log.'),
  };
}

function pairOf(
  certFile: string | undefined,
  keyFile: string | undefined,
): { readonly certFile: string; readonly keyFile: string } | undefined {
  return certFile === undefined || keyFile === undefined ? undefined : { certFile, keyFile };
}

/** What every injected pod is given; undefined where no image is named: then nothing is injected. */
function injectionOf(settings: SettingValues, agent: Mapping<'kubernetes.agent.'>): InjectionSettings | undefined {
  if (agent.image === undefined) return undefined;
  const namespace = settings['kubernetes.namespace'];
  return {
    trustDomain: settings.trustDomain,
    serviceNamespace: namespace,
    directOrigin: agent.directOrigin ?? `https://letterlock.${namespace}.svc:8443`,
    agentTarget: agent.target ?? `letterlock.${namespace}.svc:9443`,
    // A restart of a transient service makes a new instance, which running pods must accept.
    instanceKey: settings.store === 'etcd' ? settings.pinnedInstanceKey : undefined,
    image: agent.image,
    imagePullPolicy: agent.imagePullPolicy,
    ...(agent.imagePullSecrets.length === 0 ? {} : { imagePullSecrets: agent.imagePullSecrets }),
    startupCommand: agent.startupCommand,
    userId: agent.assignedUser ? undefined : agent.userId,
    filesGroup: agent.filesGroup,
    logLevel: agent.logLevel,
    resources: {
      requests: quantities(agent.requestCpu, agent.requestMemory),
      limits: quantities(agent.limitCpu, agent.limitMemory),
    },
  };
}

function quantities(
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
