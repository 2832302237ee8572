/**
 * Encrypts a SecretBinding's secret without contacting the service. Both the client and the agent use this module.
 * @module
 */
import {
  attachPlan,
  encodeMapContent,
  isSecretMapKey,
  type SecretBytes,
  encryptEnvelope,
  signDeliveryPlan,
} from '@letterlock/crypto';
import { formatBindingPath, lifetimes, limits, ProblemError, type DeliveryPlan } from '@letterlock/protocol';
import * as kinds from '../arguments/argument-kinds.ts';
import { checkArguments } from '../arguments/check-arguments.ts';
import { borrowBytes, type Content } from '../arguments/content-bytes.ts';
import type { Identity } from '../identities/identity.ts';
import type { BindingKey, BindingTarget } from './key-holders.ts';

/** Identifies a secret in a SecretBinding. */
export interface BindingSecretName {
  readonly namespace: string;
  readonly binding: string;
  /** The name of the secret in the binding. */
  readonly secret: string;
}

export const bindingSecretSignatures = {
  opensOnce: { binding: kinds.options({ once: kinds.onceSecrets }), secret: kinds.text },
  encodeBindingSecret: {
    binding: kinds.options({ secrets: kinds.bindingSecrets }),
    secret: kinds.text,
    values: kinds.values,
  },
  encryptBindingSecret: {
    name: kinds.options<BindingSecretName>(kinds.bindingSecretMembers),
    options: kinds.options({
      writer: kinds.identity,
      iat: kinds.instant,
      to: kinds.bindingTarget,
      content: kinds.secretBytes,
      ver: kinds.count,
    }),
  },
};

/**
 * Returns whether a binding's secret is a one-time secret (`opens: Once`). Only one pod can open such a secret, and the
 * secret has no versions.
 */
export function opensOnce(binding: Pick<BindingKey, 'once'>, secret: string): boolean {
  checkArguments('opensOnce', bindingSecretSignatures.opensOnce, [binding, secret]);
  return binding.once.some(({ name }) => name === secret);
}

/**
 * Encodes the values of a binding's secret for `encryptBindingSecret`.
 * @returns The encoded content, which the caller must dispose of.
 * @throws ProblemError 'bad_request' if the keys of `values` differ from the keys that the binding lists, or
 * 'too_large'.
 * @throws RangeError if there are too many keys or a key is invalid.
 */
export function encodeBindingSecret(
  binding: Pick<BindingKey, 'secrets'>,
  secret: string,
  values: ReadonlyMap<string, Content>,
): SecretBytes {
  checkArguments('encodeBindingSecret', bindingSecretSignatures.encodeBindingSecret, [binding, secret, values]);
  const required = binding.secrets.find(({ name }) => name === secret)?.keys;
  if (required !== undefined) requireKeys(secret, required, [...values.keys()]);
  if (values.size > limits.keysPerSecret || ![...values.keys()].every(isSecretMapKey)) {
    throw new RangeError(
      `Cannot write a secret: "values" must have 1 to ${limits.keysPerSecret} keys, whose names contain only letters, digits, hyphens, underscores and dots`,
    );
  }
  // Node 20 and 22 have no DisposableStack.
  const borrowed = new Map<string, ReturnType<typeof borrowBytes>>();
  try {
    for (const [key, value] of values) borrowed.set(key, borrowBytes(value));
    return encodeMapContent(new Map(Array.from(borrowed, ([key, { bytes }]) => [key, bytes])));
  } finally {
    for (const each of borrowed.values()) each[Symbol.dispose]();
  }
}

/**
 * Throws unless the secret has exactly the keys (such as `password`) that the binding lists. The error counts
 * unexpected keys without naming them, because a caller may have passed a secret value as a key.
 */
function requireKeys(secret: string, required: readonly string[], actual: readonly string[]): void {
  const missing = required.filter((key) => !actual.includes(key));
  const others = actual.filter((key) => !required.includes(key)).length;
  if (missing.length === 0 && others === 0) return;
  const differences = [
    ...(missing.length === 0 ? [] : [`no ${missing.join(', ')}`]),
    ...(others === 0 ? [] : [`${others} that it does not list`]),
  ];
  const detail = `Cannot write ${secret}: its binding demands exactly the keys ${required.join(', ')}, got ${differences.join(' and ')}`;
  throw new ProblemError('bad_request', { reason: 'keys_differ', detail });
}

/** Throws a RangeError unless the delivery plan describes the given binding. */
export function requireMatchingPlan(
  { namespace, binding }: Omit<BindingSecretName, 'secret'>,
  plan: DeliveryPlan,
): void {
  if (plan.namespace === namespace && plan.binding === binding) return;
  throw new RangeError(`Cannot use the delivery plan of ${plan.namespace}/${plan.binding} for ${namespace}/${binding}`);
}

/**
 * Signs the delivery plan for the pod that a one-time secret is written to, and attaches the signed plan to the
 * secret's content.
 * @returns The content to encrypt, which the caller disposes of. Undefined if there is no plan.
 * @throws RangeError if `pod` is missing, or if the plan does not list this one-time secret.
 * @throws ProblemError 'too_large' if the content and the plan together exceed the size limit.
 */
export function attachSignedPlan(
  write: BindingSecretName & {
    readonly pod?: { readonly id: string } | undefined;
    readonly plan?: DeliveryPlan | undefined;
  },
  content: SecretBytes,
  writer: Identity,
): SecretBytes | undefined {
  const { secret, pod, plan } = write;
  if (plan === undefined) return undefined;
  if (pod === undefined)
    throw new RangeError(
      'Cannot write with a delivery plan: the option "pod" must name the pod that receives the plan',
    );
  requireMatchingPlan(write, plan);
  if (!plan.secrets.some(({ name, opens }) => name === secret && opens === 'Once')) {
    throw new RangeError(`Cannot write to one pod: the delivery plan has no one-time secret named ${secret}`);
  }
  const planned = attachPlan(content, signDeliveryPlan({ plan, receiver: pod.id, signer: writer.signingKey }));
  const { lengthBytes } = planned;
  if (lengthBytes <= limits.contentBytes) return planned;
  planned[Symbol.dispose]();
  const detail = `Cannot write ${secret}: its encoded values and the binding's signed plan have ${lengthBytes} bytes together, and the limit is ${limits.contentBytes}. Shorten the values or the binding's templates`;
  throw new ProblemError('too_large', { reason: 'TooLarge', detail });
}

function createNeedsPodError(secret: string): ProblemError {
  const detail = `Cannot write ${secret}: it is a one-time secret in a binding with keyHeldBy: Pod, so it must be written to a pod that is waiting for it`;
  return new ProblemError('bad_request', { reason: 'once_needs_pod', detail });
}

/**
 * Encrypts and signs a binding's secret without contacting the service.
 * @param options - `to` is the result of `bindingTarget`, and `content` is the result of `encodeBindingSecret`. `ver`
 * is ignored for a one-time secret. `iat` is the service's time, in seconds since 1970.
 * @returns The envelope, its header, and its hash as `eh`.
 * @throws ProblemError 'bad_request' if a one-time secret is addressed to keepers instead of a pod.
 */
export function encryptBindingSecret(
  name: BindingSecretName,
  options: {
    readonly to: BindingTarget;
    readonly content: SecretBytes;
    readonly writer: Identity;
    readonly ver: number;
    readonly iat: number;
  },
): ReturnType<typeof encryptEnvelope> {
  checkArguments('encryptBindingSecret', bindingSecretSignatures.encryptBindingSecret, [name, options]);
  const { namespace, binding, secret } = name;
  const { to, iat, ver } = options;
  const once = to.once.find((each) => each.name === secret);
  const isForHolders = 'keysets' in to;
  if (isForHolders && to.forOnePod.includes(secret)) throw createNeedsPodError(secret);
  return encryptEnvelope({
    header: {
      ...(once === undefined
        ? { kind: 'kv', ver }
        : { kind: 'once', ver: 1, exp: iat + once.ttl, win: lifetimes.bindingWindow }),
      mode: isForHolders ? 'e2e' : 'svc',
      path: formatBindingPath(namespace, binding, secret),
      iat,
      rcp: isForHolders ? to.recipients.map((id) => `k:${id}`) : to.recipients,
      bnd: `${namespace}/${binding}`,
    },
    content: options.content,
    recipients: isForHolders ? to.keysets.map(({ enc }) => enc) : [to.key],
    writer: options.writer.signingKey,
  });
}
