/**
 * Parses a SecretBinding from the API server. An object that does not match the current CRD is rejected with a reason,
 * and its missing fields are never guessed.
 * @module
 */
import {
  agentPaths,
  bindingDelivery,
  parseDurationSeconds,
  limits,
  type Fields,
  type BindingDelivery,
  type JcsObject,
  type KeyHolder,
  type LabelSelector,
} from '@letterlock/protocol';
import type { AsSecret, KeyHolderIdentity, LiveBinding, LiveSecret, SecretTemplate } from '../policy/live-binding.ts';

/** A parsed SecretBinding, with its access rules and its settings for files and retention. */
export interface Binding extends Required<Omit<LiveBinding, 'selectsPod' | 'secrets'>> {
  readonly uid: string;
  readonly generation: number;
  readonly isTerminating: boolean;
  readonly podSelector: LabelSelector | undefined;
  readonly secrets: readonly (LiveSecret & Required<Pick<LiveSecret, 'keys'>>)[];
  /** The path at which newly created pods mount the binding's secret files. */
  readonly mountPath: string;
  /**
   * The containers that may see the secret files. An empty list means all containers except init containers and service
   * mesh proxies.
   */
  readonly containers: readonly string[];
  readonly deletionPolicy: 'Retain' | 'Purge';
  /**
   * How long the secrets are retained after the binding is deleted. It is 0 if the binding's deletion policy is
   * `Purge`.
   */
  readonly retainSeconds: number;
  readonly readyWhen: 'Accepted' | 'Populated' | 'Delivered';
}

/** Why a binding is invalid. The value is the reason of its `Accepted` condition. */
export type InvalidBindingReason = 'CrossNamespaceForbidden' | 'TooLarge' | 'PathRepeated' | 'Unreadable';

const serviceAccountName = /^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/;

/** Maps each value of `keyHeldBy` to the spec field that lists the identities that writers must encrypt to. */
const holderMembers: Readonly<Record<KeyHolder, string>> = { Service: '', Pod: 'keepers', Reader: 'recipients' };

/**
 * Parses a SecretBinding object.
 * @returns The binding, or an object with a `fault` field if the binding is invalid and must grant no permissions.
 */
export function readBinding(value: unknown): Binding | { readonly fault: InvalidBindingReason } {
  try {
    return parseBinding(value as Fields);
  } catch {
    return { fault: 'Unreadable' };
  }
}

function parseBinding(object: Fields): Binding | { readonly fault: InvalidBindingReason } {
  const metadata = object['metadata'] as Fields;
  const spec = object['spec'] as Fields;
  const keyHeldBy = (spec['keyHeldBy'] ?? 'Service') as KeyHolder;
  const holders = (spec[holderMembers[keyHeldBy]] ?? []) as readonly Fields[];
  const isForReaders = keyHeldBy === 'Reader';
  const secrets = spec['secrets'] as readonly Fields[];
  const published = secrets.filter(({ asSecret }) => (asSecret as Fields | undefined)?.['publish'] === true);
  if (published.some(({ opens }) => opens === 'Once' || keyHeldBy !== 'Service')) return { fault: 'Unreadable' };
  const hasNoPods = isForReaders || (spec['workload'] === undefined && published.length === secrets.length);
  const workload = (hasNoPods ? {} : spec['workload']) as Fields;
  const serviceAccountNames = hasNoPods ? [] : requireStrings(workload['serviceAccountNames']);
  if (serviceAccountNames.some((name) => /[/:]/.test(name))) return { fault: 'CrossNamespaceForbidden' };
  const hasReceivers = hasNoPods || serviceAccountNames.length > 0;
  if (!hasReceivers || !serviceAccountNames.every((name) => serviceAccountName.test(name))) {
    return { fault: 'Unreadable' };
  }
  // A one-time secret is encrypted directly to the pod, so a binding with only one-time secrets needs no keeper.
  const needsHolder = isForReaders || (keyHeldBy === 'Pod' && secrets.some(({ opens }) => opens !== 'Once'));
  if (needsHolder && holders.length === 0) return { fault: 'Unreadable' };
  const bytes = secrets.reduce((sum, { maxBytes }) => sum + Number(maxBytes ?? 0), 0);
  if (bytes > limits.bindingBytes) return { fault: 'TooLarge' };
  const files = secrets.flatMap(({ name, files: of }) =>
    ((of ?? []) as readonly Fields[]).map((file): Fields => ({ ...file, secret: name })),
  );
  if (new Set(files.map(({ path }) => path)).size !== files.length) return { fault: 'PathRepeated' };
  const writers = (spec['writers'] ?? {}) as Fields;
  const delivery = (spec['delivery'] ?? {}) as Fields;
  const shared = requireStrings(workload['shareEarlierValuesWith'] ?? []);
  return {
    namespace: requireString(metadata['namespace']),
    name: requireString(metadata['name']),
    uid: requireString(metadata['uid']),
    generation: Number(metadata['generation']),
    isTerminating: metadata['deletionTimestamp'] !== undefined,
    keyHeldBy,
    holders: holders.map(parseIdentity),
    recipients: isForReaders ? [] : ((spec['recipients'] ?? []) as readonly Fields[]).map(parseIdentity),
    serviceAccountNames,
    sharedWith: serviceAccountNames.filter((name) => keyHeldBy === 'Service' && shared.includes(name)),
    podSelector: workload['podSelector'] as LabelSelector | undefined,
    secrets: secrets.map(({ name, keys, opens, ttl, asSecret, allowCopyFrom }) => ({
      name: requireString(name),
      keys: requireStrings(keys),
      opens: opens === 'Once' ? 'Once' : 'Unlimited',
      ...(ttl === undefined ? {} : { ttlSeconds: parseDuration(requireString(ttl)) }),
      ...(asSecret === undefined ? {} : { asSecret: parseAsSecret(asSecret as Fields) }),
      ...(allowCopyFrom === undefined ? {} : { allowCopyFrom: parseCopySource(allowCopyFrom as Fields) }),
    })),
    writers: {
      serviceAccounts: ((writers['serviceAccounts'] ?? []) as readonly Fields[]).map((each) => ({
        namespace: requireString(each['namespace']),
        name: requireString(each['name']),
        secrets: requireStrings(each['secrets']),
        factor: each['factor'] === 'Token' ? 'Token' : 'Sidecar',
      })),
      identities: ((writers['identities'] ?? []) as readonly Fields[]).map((each) => ({
        ...(each['name'] === undefined ? {} : { name: requireString(each['name']) }),
        thumbprint: requireString(each['thumbprint']),
        secrets: requireStrings(each['secrets']),
        ...(each['notAfter'] === undefined ? {} : { notAfter: parseTimestamp(requireString(each['notAfter'])) }),
      })),
    },
    delivery: parseDelivery(files, delivery),
    mountPath: requireString(delivery['mountPath'] ?? agentPaths.secrets),
    containers: requireStrings(delivery['containers'] ?? []),
    deletionPolicy: spec['deletionPolicy'] === 'Purge' ? 'Purge' : 'Retain',
    retainSeconds: spec['deletionPolicy'] === 'Purge' ? 0 : parseDuration(requireString(spec['retainFor'] ?? '168h')),
    readyWhen: (spec['readyWhen'] ?? 'Accepted') as Binding['readyWhen'],
  };
}

function parseIdentity({ name, thumbprint }: Fields): KeyHolderIdentity {
  return { name: requireString(name), thumbprint: requireString(thumbprint) };
}

function parseCopySource({ binding, secret }: Fields): NonNullable<LiveSecret['allowCopyFrom']> {
  return { binding: requireString(binding), secret: requireString(secret) };
}

function parseAsSecret({ name, publish, type, labels, annotations, templates }: Fields): AsSecret {
  return {
    name: requireString(name),
    isPublished: publish === true,
    ...(type === undefined ? {} : { type: requireString(type) }),
    ...(labels === undefined ? {} : { labels: requireStringMap(labels) }),
    ...(annotations === undefined ? {} : { annotations: requireStringMap(annotations) }),
    ...(templates === undefined ? {} : { templates: (templates as readonly Fields[]).map(parseSecretTemplate) }),
  };
}

function parseSecretTemplate({ key, template, intermediate }: Fields): SecretTemplate {
  return { key: requireString(key), template: requireString(template), isIntermediate: intermediate === true };
}

function parseDelivery(files: readonly Fields[], delivery: Fields): BindingDelivery {
  const timeout =
    delivery['waitTimeout'] === undefined ? undefined : parseDuration(requireString(delivery['waitTimeout']));
  return bindingDelivery(
    {
      ...(files.length === 0 ? {} : { files }),
      ...(delivery['onMissing'] === undefined ? {} : { on_missing: delivery['onMissing'] }),
      ...(delivery['onUpdate'] === undefined ? {} : { on_update: delivery['onUpdate'] }),
      ...(timeout === undefined ? {} : { wait_timeout_seconds: timeout }),
    } as unknown as JcsObject,
    '',
  );
}

/**
 * Parses a duration into seconds.
 * @throws RangeError if the duration is malformed.
 */
function parseDuration(duration: string): number {
  const seconds = parseDurationSeconds(duration);
  if (seconds === undefined) throw new RangeError('duration');
  return seconds;
}

function parseTimestamp(time: string): number {
  const milliseconds = Date.parse(time);
  if (Number.isNaN(milliseconds)) throw new RangeError('time');
  return Math.floor(milliseconds / 1000);
}

function requireString(value: unknown): string {
  if (typeof value !== 'string') throw new TypeError('text');
  return value;
}

function requireStrings(value: unknown): readonly string[] {
  return (value as readonly unknown[]).map(requireString);
}

function requireStringMap(value: unknown): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(value as Fields).map(([key, each]) => [key, requireString(each)]));
}
