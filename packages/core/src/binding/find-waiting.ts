/**
 * Finds a problem that keeps all pods of a binding from receiving their secrets, and the command that fixes it.
 * @module
 */
import type { Binding } from './binding.ts';
import type { ObservedBinding, ObservedSecret, Waiting } from './observed-binding.ts';

/** Messages for secrets that were written but can no longer be delivered. */
const goneMessages: Readonly<Record<NonNullable<ObservedSecret['gone']>, (name: string) => string>> = {
  EXPIRED: (name: string) => `${name} has expired`,
  UNOPENED: (name: string) => `No pod opened ${name} in time, and it has expired`,
  BURNED: (name: string) => `A pod began to open ${name} and did not finish in time, so it was destroyed`,
  DESTROYED: (name: string) => `${name} was destroyed`,
  REVOKED: (name: string) => `${name} was revoked`,
};

/**
 * Returns the problem that keeps all pods of a binding from receiving their secrets, such as a secret that nobody has
 * written. Of several problems, it returns the problem that should be fixed first.
 */
export function findWaiting(
  binding: Binding,
  observed: Omit<ObservedBinding, 'recipients'> & { readonly recipients: { readonly length: number } },
): Waiting | undefined {
  const { secrets } = observed;
  const pods = observed.recipients.length;
  if (secrets === undefined || !isUnsealed(binding, observed)) {
    return { reason: 'Sealed', message: 'The service is sealed: unseal it with "letterlock unseal"' };
  }
  const place = `${binding.namespace}/${binding.name}`;
  const once = binding.secrets.find(({ opens }) => opens === 'Once');
  if (once !== undefined && pods > 1) {
    const message = `${once.name} can be opened only once, but the binding selects ${pods} pods: run one pod, or narrow podSelector`;
    return { reason: 'OnceManyPods', message };
  }
  const unwritten = secrets.filter(({ version, gone }) => version === undefined || gone !== undefined);
  const [first] = unwritten;
  if (first !== undefined) {
    const names = unwritten.map(({ name }) => name).join(', ');
    const isReplaced = first.version === undefined && isInstanceReplaced(observed);
    const cause = isReplaced
      ? `The service was replaced by a new instance, which does not have ${names}`
      : first.gone === undefined
        ? `Nobody has written ${names}`
        : goneMessages[first.gone](first.name);
    const message = `${cause}: ${formatWriteCommand(place, first)}`;
    return { reason: isReplaced ? 'InstanceReplaced' : 'NotWritten', message };
  }
  for (const secret of secrets) {
    const message =
      binding.keyHeldBy === 'Service'
        ? describeMissingAccounts(binding, secret, observed)
        : describeMissingHolders(binding, secret);
    if (message !== undefined) return { reason: 'RewriteNeeded', message };
  }
  const lacking = secrets.find(({ missing = [] }) => missing.length > 0);
  if (lacking !== undefined) {
    // A one-time secret has no stored version whose other keys an update could carry over.
    const command = opensOnce(binding, lacking)
      ? formatWriteCommand(place, lacking)
      : `letterlock secret update ${lacking.name} --binding ${place}`;
    const message = `${lacking.name} was written without ${lacking.missing!.join(', ')}, which the binding requires: ${command}`;
    return { reason: 'KeysMissing', message };
  }
  return undefined;
}

/** Returns whether the service is unsealed, judging by whether it could read the binding's secrets and public key. */
export function isUnsealed(
  { keyHeldBy }: Pick<Binding, 'keyHeldBy'>,
  { secrets, publicKey }: Pick<ObservedBinding, 'secrets' | 'publicKey'>,
): boolean {
  return secrets !== undefined && (publicKey !== undefined || keyHeldBy !== 'Service');
}

/**
 * Describes the ServiceAccounts that cannot receive a secret's latest version, with the commands that fix it. Returns
 * undefined if every ServiceAccount of the binding can receive the version.
 */
function describeMissingAccounts(
  binding: Binding,
  secret: ObservedSecret,
  { recipientPrefix, isSharingEnabled }: Pick<ObservedBinding, 'recipientPrefix' | 'isSharingEnabled'>,
): string | undefined {
  const { namespace, name, serviceAccountNames, sharedWith } = binding;
  const { recipients = [] } = secret;
  // The service cannot share a one-time secret, or a version that an earlier binding of this name encrypted to keepers.
  const canShare =
    isSharingEnabled === true && !opensOnce(binding, secret) && !recipients.some((each) => each.startsWith('k:'));
  const lacking = serviceAccountNames.filter(
    (account) => !recipients.includes(`${recipientPrefix}${account}`) && !(canShare && sharedWith.includes(account)),
  );
  if (lacking.length === 0) return undefined;
  const cause = `${secret.name} was written before a ServiceAccount was added to the binding (${lacking.join(', ')})`;
  const write = formatWriteCommand(`${namespace}/${name}`, secret);
  if (!canShare) return `${cause}: ${write}`;
  const patch = JSON.stringify({ spec: { workload: { shareEarlierValuesWith: [...sharedWith, ...lacking] } } });
  return `${cause}. Write new values with "${write}", or check who added the ServiceAccount and share the stored values as a user who may create pods: kubectl -n ${namespace} patch secretbinding ${name} --type merge -p '${patch}'`;
}

/**
 * Describes the keepers or readers that a secret's latest version was not encrypted to, with the command that fixes it.
 * Returns undefined if none is missing. If the binding has keepers, encryption to any one keeper is enough.
 */
function describeMissingHolders(binding: Binding, secret: ObservedSecret): string | undefined {
  const { namespace, name, keyHeldBy, holders } = binding;
  const { recipients = [] } = secret;
  const lacking = holders.filter(({ thumbprint }) => !recipients.includes(`k:${thumbprint}`));
  const write = formatWriteCommand(`${namespace}/${name}`, secret);
  if (keyHeldBy === 'Pod') {
    // A one-time secret is encrypted directly to the pod, so no keeper has to be among its recipients.
    if (opensOnce(binding, secret) || lacking.length < holders.length) return undefined;
    return `${secret.name} was not encrypted to any of the binding's keepers: ${write}`;
  }
  if (lacking.length === 0) return undefined;
  return `${secret.name} was not encrypted to these readers of the binding (${formatHolderNames(lacking)}): ${write}`;
}

function opensOnce({ secrets }: Binding, secret: Pick<ObservedSecret, 'name'>): boolean {
  return secrets.some(({ name, opens }) => name === secret.name && opens === 'Once');
}

/** Formats the names of a binding's keepers or readers for a message. */
export function formatHolderNames(holders: Binding['holders']): string {
  return holders.map(({ name }) => name).join(', ');
}

/**
 * Returns whether the service was replaced by a new installation, which has none of the old secrets. The first
 * reconciliation detects this from the binding's changed public key. By the next reconciliation, the binding's status
 * already shows the new key, so the function then relies on the reason that was stored in the `Populated` condition.
 */
function isInstanceReplaced({
  formerKeyX,
  publicKey,
  keyGeneration,
  conditions,
}: Omit<ObservedBinding, 'recipients'>): boolean {
  if (formerKeyX !== undefined && formerKeyX !== publicKey?.x) return keyGeneration === 1;
  return conditions.some(({ type, reason }) => type === 'Populated' && reason === 'InstanceReplaced');
}

function formatWriteCommand(place: string, { name }: Pick<ObservedSecret, 'name'>): string {
  return `letterlock secret write ${name} --binding ${place}`;
}
