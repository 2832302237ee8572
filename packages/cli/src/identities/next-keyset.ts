/**
 * Fetches the keyset (the signed public keys) that is registered for the user's identity, and builds the next keyset to
 * register.
 * @module
 */
import { createIdentityFromKeys, IntegrityError, verifyKeyset, type Identity, type Keyset } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import { runOrWarn, formatErrorSentence } from '../errors/after-success.ts';
import type { Connected } from '../connection/connect.ts';
import type { Context } from '../program/context.ts';

/**
 * Fetches the keyset (the signed public keys) that the service has registered for the user's key.
 * @returns undefined if no keyset is registered, or if this machine has seen a newer keyset than the service has.
 */
export async function fetchRegisteredKeyset(
  context: Context,
  { client, identity }: Pick<Connected, 'client' | 'identity'>,
): Promise<Awaited<ReturnType<Connected['client']['identity']>> | undefined> {
  return client.fetchKeyset(identity.id, { signal: context.signal }).catch((error: unknown) => {
    // The service does not know the user's key yet, which is expected before registration.
    if (isProblemError(error) && ['not_found', 'bad_proof'].includes(error.code)) return undefined;
    // This machine has seen a newer keyset (signed public keys) than the service has, for example because the user
    // rotated their key at another Letterlock installation. The user can fix that by registering the newer keyset here.
    if (error instanceof IntegrityError && error.reason === 'keyset_rollback') return undefined;
    throw error;
  });
}

/**
 * Returns the keyset (the user's signed public keys) to register. If the user's encryption key and display name are
 * unchanged, returns the latest known keyset. Otherwise returns a new keyset with the next sequence number.
 */
export async function buildNextKeyset(
  context: Context,
  connected: Connected,
  name: string | undefined,
): Promise<string> {
  return buildKeysetAfter(context, connected, await fetchRegisteredKeyset(context, connected), name);
}

/**
 * Does the work of `buildNextKeyset` for a caller that has already asked the service.
 * @param registered - The keyset that the service has, or undefined if it has none.
 */
export async function buildKeysetAfter(
  context: Context,
  { client, identity }: Connected,
  registered: Awaited<ReturnType<typeof fetchRegisteredKeyset>>,
  name: string | undefined,
): Promise<string> {
  const seen = context.knownIdentities.findKeyset(identity.id);
  // If the service has lost the keyset, continue numbering from the last keyset that this machine has seen. Each new
  // keyset of an identity has a higher sequence number, and other users reject a number lower than one that they have
  // seen.
  const latest = registered ?? (seen === undefined ? undefined : verifyKeyset(seen.keyset));
  const isSame = latest?.enc.thumbprint === identity.openingKeys[0].thumbprint && (name ?? latest.name) === latest.name;
  if (latest !== undefined && isSame) return latest.jws;
  if (latest !== undefined) warnOfOtherCopy(context, identity, latest);
  const ownName = name ?? latest?.name;
  const { keyset = '' } = createIdentityFromKeys(identity.signingKey, identity.openingKeys, {
    seq: (latest?.seq ?? 0) + 1,
    iat: await client.serverSeconds({ signal: context.signal }),
    ...(ownName === undefined ? {} : { name: ownName }),
  });
  return keyset;
}

/**
 * Warns if the user's key file lacks the private half of the registered encryption key. That happens if
 * `identity rotate` ran on another copy of the file, and only that copy can decrypt secrets that were encrypted to the
 * registered key.
 */
export function warnOfOtherCopy(context: Context, { openingKeys }: Identity, registered: Keyset): void {
  if (openingKeys.some(({ thumbprint }) => thumbprint === registered.enc.thumbprint)) return;
  context.output.warn(
    'This key file is an older copy: it lacks the registered receiving key, which this command replaces. Do not delete the newer copy of the file: only the newer copy can open secrets that were encrypted to the replaced key.',
  );
}

/**
 * Stores the user's newly registered keyset locally. A failure is only a warning, because registration has succeeded.
 */
export async function storeOwnKeyset(context: Context, { client, identity }: Connected): Promise<void> {
  const keyset = await client.fetchKeyset(identity.id, { signal: context.signal }).catch((error: unknown) => {
    context.output.warn(formatErrorSentence(error));
  });
  if (keyset !== undefined) runOrWarn(context, () => context.knownIdentities.storeKeyset(keyset));
}
