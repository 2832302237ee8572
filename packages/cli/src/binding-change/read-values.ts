/** Reads the values of a binding's secret, as one of the binding's recipients or keepers. @module */
import type { BindingSecretName, ReadBindingSecret } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import { listReaders, mayHaveWritten } from '../binding-write/binding-object.ts';
import { parseKeyHeldBy, requireStatedHolder } from '../binding-write/choose-holders.ts';
import { CommandError } from '../errors/exit-status.ts';
import { suggest } from '../errors/suggested-commands.ts';
import { buildWriterCheck, formatNameAndId } from '../identities/other-identities.ts';
import { explainSecretRefusal } from '../wraps/refusals.ts';
import { requireVersionedSecret } from './resolve-holders.ts';
import type { BindingSession } from './session.ts';
import { suggestRecipient } from './suggest-patch.ts';

/**
 * Reads and decrypts one version. The caller must dispose of the result.
 * @param options - `from` is the only writer to accept.
 */
export async function readBindingValues(
  session: BindingSession,
  place: BindingSecretName,
  { ver, from }: { readonly ver: number | undefined; readonly from: string | undefined },
): Promise<ReadBindingSecret> {
  const { context, connected, flags, spec } = session;
  const { isWriterAllowed, explain } = buildWriterCheck(context, from);
  const stated = parseKeyHeldBy(flags);
  if (spec !== undefined) requireStatedHolder(place, stated, spec.keyHeldBy);
  // A service that holds the key chooses what a reader decrypts, so the service is never asked whether it holds it.
  const holder = (stated ?? spec?.keyHeldBy) === 'Service' ? ({ keyHeldBy: 'Service' } as const) : {};
  const reading = connected.client.readBindingSecret({
    ...place,
    ...holder,
    ver,
    isWriterAllowed,
    signal: context.signal,
  });
  const read = await context.progress('Reading', reading).catch((error: unknown) => {
    if (spec?.secrets !== undefined && isProblemError(error)) requireVersionedSecret(place, spec);
    throw explainReadFailure(session, place, explain(error, 'find out who wrote the secret'));
  });
  const { wrt } = read.header;
  // Like a keeper, a recipient accepts only the binding's writers, because anyone can encrypt a value to a public key.
  const isRecipient =
    spec?.keyHeldBy === 'Pod' && !spec.keepers?.some(({ thumbprint }) => thumbprint === connected.identity.id);
  if (from !== undefined || !isRecipient || mayHaveWritten(spec, place.secret, wrt)) return read;
  read[Symbol.dispose]();
  throw new CommandError(
    'integrity',
    `Cannot accept ${place.secret}: it was written by ${formatNameAndId(context, wrt)}, which the binding does not list as its writer`,
    'if you know that writer, accept it with --from; otherwise report this to the operator of the service',
  );
}

function explainReadFailure(
  { context, connected, spec }: BindingSession,
  place: BindingSecretName,
  error: unknown,
): unknown {
  const { id } = connected.identity;
  const name = `${place.namespace}/${place.binding}`;
  if (isKeyFromService(error) && spec === undefined)
    return new CommandError(
      'integrity',
      `Cannot accept ${place.secret}: the service supplied its decryption key, and kubectl cannot confirm that ${name} has keyHeldBy: Service`,
      'if the binding has that setting, give "--key-held-by Service"; otherwise report this to the operator of the service',
      error,
    );
  if (!isProblemError(error)) return error;
  if (error.code === 'gone') {
    const versions = suggest(`secret versions ${place.secret} --binding ${name}`);
    return new CommandError(
      'gone',
      `Cannot read ${place.secret}: the version has expired or was destroyed`,
      `see "${versions}"`,
      error,
    );
  }
  if (!['denied', 'not_found', 'bad_proof'].includes(error.code)) return explainSecretRefusal(context, name, error);
  const fail = (cause: string, next: string) => new CommandError('denied', `Cannot read: ${cause}`, next, error);
  const isListed = listReaders(spec).includes(id);
  const isHeldByService = spec?.keyHeldBy === 'Service';
  if (isListed)
    return isHeldByService
      ? fail(
          `${name} lists your key, but the service has no such version for it`,
          "check that the version exists, and that the chart's admission policies are on, because the service otherwise ignores spec.recipients",
        )
      : fail(
          `${name} lists your key, but has no such version that is encrypted to it`,
          `ask a writer to write the secret again, or a keeper or reader to share it with "${suggest(`secret update ${place.secret} --binding ${name} --to ${listReaders(spec).join(' ')}`)}"`,
        );
  if (spec === undefined && error.code === 'not_found')
    return fail(
      `your key is registered, but ${name} has no such secret for it`,
      `check that the binding's spec.recipients lists ${id}, then ask a writer to write the secret again`,
    );
  const add = suggestRecipient(place, spec, id);
  const cause = `the binding ${name} does not list your key`;
  if (spec === undefined) return fail(cause, `${add}, then ask a writer to write the secret again`);
  return fail(
    `${cause} as a recipient`,
    isHeldByService
      ? `someone who may create pods in ${place.namespace} can add it: ${add}`
      : `you can read the versions that are written after it is added: ${add}`,
  );
}

/** Checks whether the SDK refused a version because its decryption key came from the service. */
function isKeyFromService(error: unknown): boolean {
  return (error as { readonly reason?: unknown }).reason === 'envelope_recipient';
}
