/** Builds the Kubernetes objects that run a keeper under the Pod Security level `restricted`. @module */
import { createHash } from 'node:crypto';
import type { BindingPlace } from '@letterlock/client';
import type { ReleasePolicy } from '@letterlock/crypto';
import { formatPins, keeperRules, type InjectionPins } from '@letterlock/keeper';
import { kubernetesGroup } from '@letterlock/protocol';
import { stringify } from 'yaml';

export const keyFolder = '/key';
export const keyFileName = 'keeper.key';
export const settingsFileName = 'injection.json';
export const containerName = 'keeper';
/**
 * The label by which the keeper's Deployment selects its pods. A Deployment's selector is immutable, so no other label
 * may ever be added to the selector.
 */
export const nameLabel = 'app.kubernetes.io/name';

const settingsFolder = '/settings';
const imageUserId = 65_532;
const healthPort = 8081;
const rbacGroup = 'rbac.authorization.k8s.io';

/** The inputs from which a keeper's manifest is built. */
export interface KeeperSpec {
  readonly name: string;
  readonly namespace: string;
  readonly places: readonly BindingPlace[];
  readonly keySecret: string | undefined;
  /** The PKCS#11 URI of the keeper's private key, if that key is on a smart card or an HSM. */
  readonly card: string | undefined;
  readonly image: string;
  /** Whether the image is from an older release, whose keeper has no probes and reads no settings file. */
  readonly isOlderImage: boolean;
  readonly pullSecrets: readonly string[];
  readonly replicas: number;
  /** Whether the cluster assigns user and group ids, as OpenShift does. */
  readonly hasAssignedUser: boolean;
  readonly pins: InjectionPins;
  /** The signed releases whose agent images the keeper trusts, in addition to `pins`. */
  readonly releases?: ReleasePolicy | undefined;
  readonly withoutTemplate: boolean;
  readonly address: string;
  /** The fingerprint of the service. */
  readonly trust: string;
}

/**
 * Returns the name of a keeper's ConfigMap, which holds the settings that the keeper expects each injected agent to
 * have.
 */
export function getSettingsName(keeperName: string): string {
  return `${keeperName}-settings`;
}

/**
 * Returns the name of a keeper's Role and RoleBinding. Two keepers never get the same result, because the keeper's
 * namespace and name are joined with a colon, which neither of them can contain.
 */
export function getKeeperRoleName({ namespace, name }: Pick<KeeperSpec, 'namespace' | 'name'>): string {
  return `letterlock-keeper:${namespace}:${name}`;
}

/** Returns the keeper's Kubernetes objects as YAML documents for `kubectl apply -f -`. */
export function buildManifest(spec: KeeperSpec): string {
  const { name, namespace, places, pins, replicas, isOlderImage } = spec;
  const metadata = { name, namespace, labels: buildLabels(spec) };
  const settings = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { ...metadata, name: getSettingsName(name) },
    data: { [settingsFileName]: formatPins(pins) },
  };
  const budget = {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata,
    // Always allow the eviction of a keeper pod that is not ready. Such a pod passes no keys to application pods, so it
    // should not block the drain of a node.
    spec: { maxUnavailable: 1, unhealthyPodEvictionPolicy: 'AlwaysAllow', selector: buildSelector(spec) },
  };
  const documents = [
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    ...[...new Set(places.map((place) => place.namespace))].flatMap((tenant) => buildPermissions(spec, tenant)),
    ...(isOlderImage ? [] : [settings]),
    ...(replicas > 1 ? [budget] : []),
    {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata,
      spec: { replicas, selector: buildSelector(spec), template: buildPodTemplate(spec) },
    },
  ];
  return documents.map((document) => stringify(document, yamlOptions)).join('---\n');
}

/**
 * The options for writing the manifest. They select YAML 1.1, which kubectl reads, so that a name such as `no` is
 * quoted and is not read as a boolean.
 */
const yamlOptions = { aliasDuplicateObjects: false, version: '1.1' } as const;

const buildLabels = ({ name }: KeeperSpec): object => ({ [nameLabel]: name, 'app.kubernetes.io/component': 'keeper' });
const buildSelector = ({ name }: KeeperSpec): object => ({ matchLabels: { [nameLabel]: name } });

function buildPermissions(spec: KeeperSpec, tenant: string): readonly object[] {
  const metadata = { name: getKeeperRoleName(spec), namespace: tenant, labels: buildLabels(spec) };
  return [
    { apiVersion: `${rbacGroup}/v1`, kind: 'Role', metadata, rules: keeperRules },
    {
      apiVersion: `${rbacGroup}/v1`,
      kind: 'RoleBinding',
      metadata,
      roleRef: { apiGroup: rbacGroup, kind: 'Role', name: metadata.name },
      subjects: [{ kind: 'ServiceAccount', name: spec.name, namespace: spec.namespace }],
    },
  ];
}

function buildPodTemplate(spec: KeeperSpec): object {
  const { name, keySecret, pullSecrets, pins, hasAssignedUser, isOlderImage } = spec;
  const annotations = {
    // Opt out of injection. The service's webhook must never be able to change the pod that holds the keeper's key.
    [`${kubernetesGroup}/inject`]: 'false',
    // The keeper reads its settings only at startup. This annotation holds a hash of the settings, so a change to the
    // settings makes the Deployment replace its pods.
    'checksum/settings': createHash('sha256').update(formatPins(pins)).digest('hex'),
  };
  // OpenShift refuses fixed user and group ids. It assigns its own, including the fsGroup through which the keeper
  // reads its key file.
  const ids = hasAssignedUser ? {} : { runAsUser: imageUserId, runAsGroup: imageUserId, fsGroup: imageUserId };
  return {
    metadata: { labels: buildLabels(spec), annotations },
    spec: {
      serviceAccountName: name,
      ...(pullSecrets.length === 0 ? {} : { imagePullSecrets: pullSecrets.map((secret) => ({ name: secret })) }),
      nodeSelector: { 'kubernetes.io/os': 'linux' },
      topologySpreadConstraints: [
        {
          maxSkew: 1,
          topologyKey: 'kubernetes.io/hostname',
          whenUnsatisfiable: 'ScheduleAnyway',
          labelSelector: buildSelector(spec),
        },
      ],
      securityContext: { runAsNonRoot: true, ...ids, seccompProfile: { type: 'RuntimeDefault' } },
      containers: [buildContainer(spec)],
      volumes: [
        ...(keySecret === undefined ? [] : [{ name: 'key', secret: { secretName: keySecret, defaultMode: 0o440 } }]),
        { name: 'state', emptyDir: { medium: 'Memory' } },
        ...(isOlderImage ? [] : [{ name: 'settings', configMap: { name: getSettingsName(name) } }]),
      ],
    },
  };
}

function buildContainer(spec: KeeperSpec): object {
  const { places, keySecret, card, image, pins, releases, withoutTemplate, address, trust, isOlderImage } = spec;
  const variables = {
    LETTERLOCK_ADDRESS: address,
    LETTERLOCK_KEY: card ?? `${keyFolder}/${keyFileName}`,
    LETTERLOCK_TRUST: trust,
    // The keeper needs a writable home folder, in which it records the secret versions that it has seen.
    HOME: '/state',
  };
  const newerFlags = [
    '--injection-settings',
    `${settingsFolder}/${settingsFileName}`,
    '--health-port',
    `${healthPort}`,
  ];
  const probes = {
    ports: [{ name: 'health', containerPort: healthPort }],
    startupProbe: { ...buildProbe('/livez'), periodSeconds: 2, failureThreshold: 90 },
    livenessProbe: { ...buildProbe('/livez'), periodSeconds: 20 },
    readinessProbe: { ...buildProbe('/readyz'), periodSeconds: 3 },
  };
  return {
    name: containerName,
    image,
    args: [
      'keep',
      ...(withoutTemplate ? ['--without-template'] : []),
      '--binding',
      ...places.map(({ namespace, binding }) => `${namespace}/${binding}`),
      ...(pins.digests.length === 0 ? [] : ['--agent-image', ...pins.digests]),
      // The equals sign is needed, because a fingerprint can begin with a hyphen.
      ...(releases === undefined
        ? []
        : [`--release-key=${releases.keys.join(',')}`, `--min-release=${releases.minNumber}`]),
      ...(isOlderImage ? [] : newerFlags),
    ],
    env: Object.entries(variables).map(([name, value]) => ({ name, value })),
    ...(isOlderImage ? {} : probes),
    resources: { requests: { cpu: '10m', memory: '128Mi' }, limits: { memory: '256Mi' } },
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] }, readOnlyRootFilesystem: true },
    volumeMounts: [
      ...(keySecret === undefined ? [] : [{ name: 'key', mountPath: keyFolder, readOnly: true }]),
      { name: 'state', mountPath: '/state' },
      ...(isOlderImage ? [] : [{ name: 'settings', mountPath: settingsFolder, readOnly: true }]),
    ],
  };
}

const buildProbe = (path: string): object => ({ httpGet: { path, port: 'health' }, timeoutSeconds: 10 });
