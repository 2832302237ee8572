/** Explains why a change to a binding's secret was refused, and gives the command that removes the cause. @module */
import type { BindingSecretName } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import { listReaders, listsWriter } from '../binding-write/binding-object.ts';
import { explainHolders } from '../binding-write/explain-holders.ts';
import { CommandError } from '../errors/exit-status.ts';
import { suggest } from '../errors/suggested-commands.ts';
import { formatNameAndId } from '../identities/other-identities.ts';
import { explainSecretRefusal } from '../wraps/refusals.ts';
import type { ResolvedHolders } from './resolve-holders.ts';
import type { BindingSession } from './session.ts';
import { suggestEdit, suggestRecipient, suggestSharing, suggestWriter } from './suggest-patch.ts';

/**
 * Adds the cause and the next step to an error from the SDK. Other errors are returned unchanged.
 * @param action - The verb for the message, such as `update` in "Cannot update db".
 */
export function explainChange(
  session: BindingSession,
  place: BindingSecretName,
  holders: ResolvedHolders | undefined,
  action: string,
  error: unknown,
): unknown {
  const { context, connected, spec } = session;
  const { namespace, binding, secret } = place;
  const { id } = connected.identity;
  const name = `${namespace}/${binding}`;
  const cannot = `Cannot ${action} ${secret}`;
  const fail = (exit: CommandError['exit'], cause: string, next: string) =>
    new CommandError(exit, `${cannot}: ${cause}`, next, error);
  const refused = holders?.findRefusedWriter();
  if (refused !== undefined)
    return fail(
      'integrity',
      `the stored version was written by ${formatNameAndId(context, refused)}, which is not known to be one of its writers`,
      'if you know that writer, accept it with --trust-writer; otherwise report this to the operator of the service',
    );
  const aboutHolders = holders && explainHolders(place, holders.chosen, error);
  if (aboutHolders !== undefined) return aboutHolders;
  if (!isProblemError(error)) return explainSecretRefusal(context, name, error);
  const versions = suggest(`secret versions ${secret} --binding ${name}`);
  const reason = readReason(error);
  if (reason === 'holder_needed') return explainHolderNeeded(session, place, cannot, error);
  if (reason === 'earlier_values_not_shared' && holders?.options.to !== undefined)
    return fail(
      'denied',
      `the stored values are encrypted to none of the keepers or readers of ${name}`,
      `to share the values with them, add --to ${holders.options.to.join(' ')}`,
    );
  if (reason === 'earlier_values_not_shared') {
    const accounts = spec?.workload?.serviceAccountNames;
    const share =
      spec && accounts ? suggestSharing(place, spec, accounts) : 'list them in spec.workload.shareEarlierValuesWith';
    const cause = `the stored values were written before a ServiceAccount of ${name} was added, whose pods would be left without a value`;
    return fail(
      'denied',
      cause,
      `someone who may create pods in ${namespace} can share the values with all of its ServiceAccounts: ${share}`,
    );
  }
  if (reason === 'keys_differ')
    return new CommandError(
      'usage',
      error.detail ?? `${cannot}: its keys differ from those that ${name} lists`,
      `give missing values with --from-literal, --from-file or --generate, or change the secret's keys with "${suggestEdit(place)}"`,
      error,
    );
  if (error.code === 'gone') return fail('gone', 'the version has expired or was destroyed', `see "${versions}"`);
  const isListed = spec !== undefined && listsWriter(spec, secret, id);
  if (isListed && error.code === 'not_found')
    return fail(
      'gone',
      'the service has no such version',
      `see "${versions}"; a secret's first version needs "${suggest(`secret write ${secret} --binding ${name}`)}"`,
    );
  if (!['denied', 'not_found', 'bad_proof'].includes(error.code)) return error;
  if (isListed) {
    const next = `check that your entry in spec.writers.identities has not passed its notAfter, and that your key ${id} is not revoked`;
    return fail('denied', `the service refused your key, although ${name} lists it`, next);
  }
  const cause =
    spec === undefined && error.code === 'not_found'
      ? `${name} has no such version, or does not list your key as a writer`
      : `${name} does not list your key as a writer of this secret`;
  return fail('denied', cause, `to become a writer: ${suggestWriter(place, spec, id, [secret])}`);
}

/** Returns the reason of a refusal, whether the SDK or the service gave it. */
export function readReason(error: unknown): string | undefined {
  return isProblemError(error) ? error.reason : undefined;
}

/** Creates the error for a user who must decrypt a version to change it, and is neither a keeper nor a recipient. */
function explainHolderNeeded(
  { connected: { identity }, spec }: BindingSession,
  place: BindingSecretName,
  cannot: string,
  error: unknown,
): CommandError {
  const name = `${place.namespace}/${place.binding}`;
  const holders = listReaders(spec);
  const isListed = holders.includes(identity.id);
  const rewrite = `"${suggest(`secret write ${place.secret} --binding ${name}`)}"`;
  const later = 'you can then change every version that is written afterwards';
  return new CommandError(
    'denied',
    `${cannot}: the service does not hold the key of ${name}, so this needs a keeper or a reader, and the stored version is not encrypted to your key`,
    isListed
      ? `the version is older than your entry in the binding: ask an earlier keeper or reader to share it with "${suggest(`secret update ${place.secret} --binding ${name} --to ${holders.join(' ')}`)}", or write all values again with ${rewrite}`
      : `ask a keeper or reader, write all values again with ${rewrite}, or become a reader (${later}): ${suggestRecipient(place, spec, identity.id)}`,
    error,
  );
}
