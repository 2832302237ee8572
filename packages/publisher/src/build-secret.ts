/** Builds the Kubernetes Secret for a published secret. @module */
import { parseTemplate, renderTemplate } from '@letterlock/agent/templates';
import { SecretBytes } from '@letterlock/crypto';
import { isProblemError, kubernetesGroup, ProblemError } from '@letterlock/protocol';
import type { CachedBinding, WantedSecret } from './cached-binding.ts';
import { PublishError } from './publish-error.ts';

/** The label that names the binding that owns a Secret, for selecting Secrets. The owner reference decides ownership. */
const ownerLabel = `${kubernetesGroup}/published-by`;

/** The API server's limit for the data of a Secret. */
const maxSecretBytes = 1024 * 1024;
/**
 * The number of bytes that the templates of one Secret may copy and filter. Templates can repeat each other's results,
 * so without a limit one binding could exhaust the publisher's memory or CPU time.
 */
const maxWorkBytes = 2 * maxSecretBytes;

export interface SecretObject {
  readonly apiVersion: 'v1';
  readonly kind: 'Secret';
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly labels: Readonly<Record<string, string>>;
    readonly annotations: Readonly<Record<string, string>>;
    readonly ownerReferences: readonly { readonly name: string; readonly [member: string]: unknown }[];
  };
  readonly type: string;
  /** The values, in base64. */
  readonly data: Readonly<Record<string, string>>;
}

type Values = ReadonlyMap<string, SecretBytes>;

/**
 * Builds the complete Secret. Keys that the binding does not list are left out, even if a writer supplied them. So are
 * listed keys that have no value yet, because adding a key must not stop the other keys from being published.
 * @throws PublishError with the reason `KeysMissing` if the Secret cannot be built without those keys, or with the reason
 * `TemplateFailed`.
 */
export function buildSecret(binding: CachedBinding['metadata'], wanted: WantedSecret, values: Values): SecretObject {
  const { name, namespace, uid } = binding;
  const { keys, asSecret } = wanted;
  const listed = new Map(keys.filter((key) => values.has(key)).map((key) => [key, values.get(key)!]));
  const missing = findMissingKeys(binding, wanted, values);
  if (missing !== undefined && listed.size === 0) throw missing;
  let data: SecretObject['data'];
  try {
    data = buildData(asSecret, listed);
  } catch (error) {
    throw missing ?? error;
  }
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: {
      name: asSecret.name,
      namespace,
      labels: { ...asSecret.labels, [ownerLabel]: name },
      annotations: { ...asSecret.annotations },
      // Kubernetes deletes the Secret with its owner, and Argo CD never prunes an object that has an owner.
      ownerReferences: [
        { apiVersion: `${kubernetesGroup}/v1alpha1`, kind: 'SecretBinding', name, uid, controller: true },
      ],
    },
    type: asSecret.type ?? 'Opaque',
    data,
  };
}

/** Returns the error that names the listed keys without a value, or undefined if every key has one. */
export function findMissingKeys(
  { name, namespace }: CachedBinding['metadata'],
  wanted: WantedSecret,
  values: Values,
): PublishError | undefined {
  const missing = wanted.keys.filter((key) => !values.has(key));
  if (missing.length === 0) return undefined;
  const message = `${wanted.name} was written without ${missing.slice(0, 4).join(', ')}, which the binding requires: letterlock secret update ${wanted.name} --binding ${namespace}/${name}`;
  return new PublishError('KeysMissing', message);
}

function buildData({ name, templates }: WantedSecret['asSecret'], values: Values): SecretObject['data'] {
  if (templates === undefined) return encodeData(values);
  using rendered = new DisposableStack();
  let [workBytes, dataBytes] = [0, 0];
  const charge = (bytes: number): void => {
    workBytes += bytes;
    if (workBytes <= maxWorkBytes && dataBytes <= maxSecretBytes) return;
    const detail = 'The templates process more than 2 MiB, or build more than the 1 MiB that a Secret can hold';
    throw new ProblemError('too_large', { reason: 'template_size', detail });
  };
  const [known, data] = [new Map(values), new Map<string, SecretBytes>()];
  for (const { key, template, isIntermediate } of templates) {
    try {
      const value = rendered.use(SecretBytes.take(renderTemplate(parseTemplate(template), known, charge)));
      known.set(key, value);
      if (isIntermediate) continue;
      data.set(key, value);
      dataBytes += value.lengthBytes;
      charge(0);
    } catch (error) {
      if (!isProblemError(error)) throw error;
      const message = `Cannot build the key ${key} of the Secret ${name}. ${error.detail}. Correct asSecret.templates, or write another value`;
      throw new PublishError('TemplateFailed', message);
    }
  }
  return encodeData(data);
}

function encodeData(values: Values): SecretObject['data'] {
  return Object.fromEntries([...values].map(([key, value]) => [key, encodeBase64(value.expose())]));
}

/** Encodes bytes without copying them to a buffer that nothing would erase. */
function encodeBase64({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString('base64');
}
