/** Reads a public key file, and fetches the keys for a new one. @module */
import { IntegrityError, parsePublicKeyFile, type BindingPlace, type PublicKeyFile } from '@letterlock/client';
import { isProblemError, type KeyHolder } from '@letterlock/protocol';
import { explainHolders } from '../binding-write/explain-holders.ts';
import { lookUpBinding } from '../binding-write/look-up-binding.ts';
import { checkFingerprint, type Connected } from '../connection/connect.ts';
import { runOrWarn } from '../errors/after-success.ts';
import { CommandError, createUsageError, explainProblem } from '../errors/exit-status.ts';
import { readTextFile } from '../files/read-file.ts';
import { formatNameAndId } from '../identities/other-identities.ts';
import type { ClusterChoice } from '../kubernetes/kubectl.ts';
import type { Context } from '../program/context.ts';

/** The writer's own statement of who holds a binding's key. */
export interface StatedHolders {
  /** The value of `--key-held-by`. */
  readonly keyHeldBy: KeyHolder | undefined;
  /** The identity ids that were given with `--to`. */
  readonly to: readonly string[] | undefined;
}

const maxFileBytes = 1024 * 1024;
const fetchAgain = 'restore the file from Git, or write it again with "letterlock envelope key"';

/**
 * Reads and verifies a public key file. If a fingerprint is configured, the service's key must be signed with it.
 * @throws CommandError if the file is unreadable, damaged, or from another service.
 */
export async function readPublicKey(
  context: Context,
  path: string,
): Promise<{ readonly text: string; readonly file: PublicKeyFile }> {
  const text = readTextFile(path, maxFileBytes, 'the public key file');
  let file: PublicKeyFile;
  try {
    file = parsePublicKeyFile(text);
  } catch (error) {
    if (error instanceof IntegrityError) throw new CommandError('integrity', error.message, fetchAgain, error);
    throw isProblemError(error) ? createUsageError(error.message, fetchAgain) : error;
  }
  const { trust } = await context.settings();
  if (trust === undefined || file.keyHeldBy !== 'Service') return { text, file };
  checkFingerprint(trust);
  const { thumbprint } = file.envelopeKey.instanceKey;
  if (thumbprint === trust) return { text, file };
  throw new CommandError(
    'integrity',
    `Cannot use the public key file: it is from the service ${thumbprint}, but you trust ${trust}`,
    'if admins have rotated the instance key, write the file again with "letterlock envelope key"; otherwise use the file of that service, or find out who replaced the file',
  );
}

/** Fetches the service's current envelope key. */
export function fetchEnvelopeKey({ signal }: Context, { client }: Connected) {
  return client.envelopeKey({ signal }).catch((error: unknown) => {
    throw explainProblem(error, {
      not_found: [
        'gone',
        'Cannot fetch the envelope key: the service does not run in Kubernetes, or its release has no SecretEnvelopes',
        'choose the service in your cluster, or ask its operator to upgrade it',
      ],
    });
  });
}

/**
 * Fetches the public keys for the envelopes of one binding. The cluster or the user says who holds the binding's key,
 * because a compromised service would name itself.
 * @throws CommandError if neither says so, or if they contradict each other or the service.
 */
export async function fetchBindingKeys(
  context: Context,
  connected: Connected,
  binding: BindingPlace,
  options: StatedHolders & ClusterChoice,
): Promise<PublicKeyFile> {
  const name = `${binding.namespace}/${binding.binding}`;
  const seen = context.knownBindings.forService(connected.fingerprint);
  const { keyHeldBy, to } = await resolveHolders(context, binding, options);
  if (keyHeldBy === 'Service') {
    if (options.keyHeldBy === undefined && seen.get(name) !== undefined) {
      throw createUsageError(
        `Cannot write the service's key for ${name}: keepers or readers held its key when you last used it`,
        'check that kubectl uses the right cluster, and give "--key-held-by Service" if the binding was recreated',
      );
    }
    return { keyHeldBy, binding, envelopeKey: await fetchEnvelopeKey(context, connected) };
  }
  const target = await connected.client
    .bindingTarget({ ...binding, keyHeldBy, to }, { signal: context.signal })
    .catch((error: unknown) => {
      throw (
        explainHolders(binding, { keyHeldBy, source: options.to === undefined ? 'cluster' : 'to-option' }, error) ??
        explainProblem(error, { not_found: ['gone', `Cannot fetch the keys: there is no binding ${name}`, 'apply it'] })
      );
    });
  if (!('keysets' in target)) throw new TypeError('Expected the keysets of keepers or readers');
  for (const { id, why } of target.leftOut) {
    const reason = {
      not_registered: 'no such key is registered yet. Write the file again after that keeper or reader has run once',
      not_listed: 'the service does not list this key as a keeper or reader',
      not_named: 'only the service lists this key as a keeper or reader',
    }[why];
    context.output.warn(`${formatNameAndId(context, id)} is left out, and cannot open the envelopes: ${reason}.`);
  }
  // With this record, `envelope create` refuses the service's public key file for this binding.
  if (seen.get(name) === undefined) runOrWarn(context, () => seen.set(name, to));
  return { keyHeldBy, binding, holders: target.keysets };
}

async function resolveHolders(
  context: Context,
  place: BindingPlace,
  { keyHeldBy, to, ...cluster }: StatedHolders & ClusterChoice,
): Promise<{ readonly keyHeldBy: KeyHolder; readonly to: readonly string[] }> {
  const name = `${place.namespace}/${place.binding}`;
  const lookup = await context.progress('Reading the binding', lookUpBinding(place, cluster, context));
  const found = lookup.outcome === 'found' ? lookup.binding : undefined;
  if (found !== undefined && keyHeldBy !== undefined && keyHeldBy !== found.keyHeldBy) {
    throw new CommandError(
      'integrity',
      `Cannot fetch the keys: you expect keyHeldBy: ${keyHeldBy}, but ${name} has keyHeldBy: ${found.keyHeldBy} in the cluster`,
      'correct --key-held-by, or choose the right cluster with --context',
    );
  }
  const [holder, ids] = [keyHeldBy ?? found?.keyHeldBy, to ?? found?.holders];
  if (holder === 'Service' && to !== undefined)
    throw createUsageError(`Cannot use --to: the service holds the key of ${name}`, 'leave out --to');
  if (holder === 'Service') return { keyHeldBy: holder, to: [] };
  if (holder !== undefined && ids !== undefined && ids.length > 0) return { keyHeldBy: holder, to: ids };
  if (lookup.outcome === 'found')
    throw createUsageError(`Cannot fetch the keys: ${name} lists no keepers`, 'add a keeper to spec.keepers');
  throw createUsageError(
    `Cannot establish who holds the key of ${name}: ${lookup.outcome === 'no-cluster' ? 'there is no kubeconfig for kubectl' : lookup.reason}`,
    'apply the binding first, or give "--key-held-by Service", or give --key-held-by with the keepers or readers in --to',
  );
}
