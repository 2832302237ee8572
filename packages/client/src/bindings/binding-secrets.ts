/**
 * Writes a SecretBinding's secrets without an agent, and reads the secrets as one of the binding's keepers or readers.
 * @module
 */
import { decodeSecretMap, secretMapType, type Keyset, type SecretBytes } from '@letterlock/crypto';
import {
  formatBindingPath,
  isProblemError,
  type DeliveryPlan,
  type EnvelopeHeader,
  type KeyHolder,
} from '@letterlock/protocol';
import type { Content } from '../arguments/content-bytes.ts';
import type { CallOptions, Deadline } from '../transport/deadline.ts';
import { IntegrityError } from '../errors.ts';
import type { KeysetCache } from '../session/keysets.ts';
import { bindingTarget, type ExpectedHolders, type KeyHolders, type LeftOut } from './key-holders.ts';
import type { NextVersions } from '../secrets/next-version.ts';
import { requestReceipt, type Receipt } from '../session/receipts.ts';
import {
  attachSignedPlan,
  encodeBindingSecret,
  opensOnce,
  encryptBindingSecret,
  type BindingSecretName,
} from './encrypt-binding-secret.ts';
import type { ReadSecret, ReadSecretOptions, SecretCalls } from '../secrets/secrets.ts';
import type { Session } from '../session/session.ts';

export interface WriteBindingSecretOptions extends CallOptions, BindingSecretName, ExpectedHolders {
  /**
   * The secret's values by key (such as `password`). The keys must be exactly those that the binding lists for the
   * secret.
   */
  readonly values: ReadonlyMap<string, Content>;
  /**
   * The keyset (the public keys) of the pod that receives the secret, from `keyRequests`. It is required for a one-time
   * secret in a binding with `keyHeldBy: Pod`. Before you use the keyset, confirm that its id appears in the log of the
   * pod's agent.
   */
  readonly pod?: Keyset | undefined;
  /**
   * The delivery plan from `buildDeliveryPlan`, for use with the `pod` option. The agent then delivers the secret only
   * as the plan says. The agent announces its public key in a log line. If that line has `plans: 1`, always pass a
   * plan. Older agents cannot use a plan.
   */
  readonly plan?: DeliveryPlan | undefined;
  /**
   * The version to write, which must be higher than the latest version. Default: the next version. Do not set it for a
   * one-time secret.
   */
  readonly ver?: number | undefined;
}

/** The result of `writeBindingSecret`. It describes either a new version of a secret or a new one-time secret. */
export interface WrittenBindingSecret extends Pick<KeyHolders, 'isKeeperRunning'> {
  readonly path: string;
  /** The version that was written. It is always 1 for a one-time secret. */
  readonly ver: number;
  readonly opensOnce: boolean;
  /**
   * The header of the encrypted secret, which the writer signed. For a one-time secret, `exp` is the time at which the
   * secret expires if no pod opens it.
   */
  readonly header: EnvelopeHeader;
  /**
   * The SPIFFE ids of the ServiceAccounts that receive the secret, or the ids of the keepers or readers that can
   * decrypt the secret.
   */
  readonly recipients: readonly string[];
  /** The identities that cannot decrypt the secret, although the `to` option or the binding names them. */
  readonly leftOut: readonly LeftOut[];
  /**
   * True if the secret has `asSecret` without `publish`, and absent otherwise. Pods may then receive the values as
   * environment variables, and Kubernetes cannot pass every value that way.
   */
  readonly mayBecomeVariables?: true;
  readonly receipt: Receipt;
}

export interface ReadBindingSecretOptions extends ReadSecretOptions, BindingSecretName {
  /**
   * The binding's `keyHeldBy`, as the SecretBinding states it. A recipient of a binding with `Service` must set this
   * option, because the client otherwise refuses a secret that the service can decrypt.
   */
  readonly keyHeldBy?: KeyHolder | undefined;
}

/** One decrypted version of a binding's secret. Disposing of this object erases the values. */
export interface ReadBindingSecret extends Omit<ReadSecret, 'content' | 'name' | 'type'> {
  readonly values: ReadonlyMap<string, SecretBytes>;
}

export async function writeBindingSecret(
  session: Session,
  keysets: KeysetCache,
  next: NextVersions,
  options: WriteBindingSecretOptions,
  deadline: Deadline,
): Promise<WrittenBindingSecret> {
  const { namespace, binding, secret, values, ver, pod, keyHeldBy } = options;
  const path = formatBindingPath(namespace, binding, secret);
  const writer = session.requireIdentity();
  const to = await bindingTarget(session, keysets, { namespace, binding, to: options.to, keyHeldBy, pod }, deadline);
  const isOnce = opensOnce(to, secret);
  if (pod !== undefined && !isOnce)
    throw new RangeError(`Cannot write to one pod: ${secret} is shared by all pods of its binding`);
  if (isOnce && ver !== undefined) {
    throw new RangeError(`Cannot write version ${ver}: ${secret} is a one-time secret, which has no versions`);
  }
  using map = encodeBindingSecret(to, secret, values);
  using planned = attachSignedPlan(options, map, writer);
  const content = planned ?? map;
  const store = async (version: number): Promise<WrittenBindingSecret> => {
    const iat = await session.serverSeconds(deadline);
    const { envelope, header, eh } = await encryptBindingSecret(options, { to, content, writer, ver: version, iat });
    const request = { route: isOnce ? 'wrap' : 'writeSecret', body: envelope } as const;
    const receipt = await requestReceipt(session, request, { id: header.id, eh, states: ['STORED'] }, deadline);
    const leftOut = 'keysets' in to ? to.leftOut : [];
    const activity = 'isKeeperRunning' in to ? { isKeeperRunning: to.isKeeperRunning } : {};
    const isForVariables = to.secrets.some(({ name, variables }) => name === secret && variables === true);
    const written = { path, ver: version, opensOnce: isOnce, header, recipients: to.recipients, leftOut, receipt };
    return { ...written, ...activity, ...(isForVariables ? { mayBecomeVariables: true } : {}) };
  };
  // The `await` is required, because `using` erases the content as soon as this function returns.
  return await (ver === undefined && !isOnce ? next.store(path, () => undefined, deadline, store) : store(ver ?? 1));
}

export async function readBindingSecret(
  secrets: SecretCalls,
  { namespace, binding, secret, ver, isWriterAllowed, keyHeldBy }: ReadBindingSecretOptions,
  deadline: Deadline,
): Promise<ReadBindingSecret> {
  const path = formatBindingPath(namespace, binding, secret);
  using read = await secrets.read(path, { ver, isWriterAllowed }, deadline, keyHeldBy === 'Service');
  const values = decodeValues(read);
  const { header, delivery, writer } = read;
  const erase = (): void => {
    for (const value of values.values()) value[Symbol.dispose]();
  };
  return { values, header, delivery, writer, ver: read.ver, [Symbol.dispose]: erase };
}

function decodeValues({ type, content }: ReadSecret): ReadonlyMap<string, SecretBytes> {
  try {
    if (type === secretMapType) return decodeSecretMap(content.expose());
  } catch (error) {
    if (!isProblemError(error)) throw error;
  }
  throw new IntegrityError('secret_map', 'Cannot accept the decrypted secret: it is not a map from key to value');
}
