/**
 * Implements `secret write --same-readers`, which reuses the readers of a secret's latest version, but only if a
 * trusted identity wrote that version.
 * @module
 */
import { IntegrityError, type RewrittenSecret, type UpdateSecretOptions } from '@letterlock/client';
import { suggest } from '../errors/suggested-commands.ts';
import type { Connected } from '../connection/connect.ts';
import type { Context } from '../program/context.ts';
import { CommandError, explainProblem } from '../errors/exit-status.ts';
import { formatNameAndId } from '../identities/other-identities.ts';

const nameReaders = 'name the readers yourself with --to';

/**
 * Writes a new version of a secret for the same readers as the latest version. The list of readers is trusted only if
 * the latest version was signed by the user, or by an identity whose name the user has saved (pinned) on this machine.
 * @throws A CommandError that says why the readers cannot be copied.
 */
export async function writeForSameReaders(
  context: Context,
  { client, identity }: Connected,
  options: Omit<UpdateSecretOptions, 'isWriterAllowed'>,
): Promise<RewrittenSecret> {
  let writer = '';
  const isWriterAllowed = (id: string): boolean => {
    writer = id;
    return id === identity.id || isPinned(context, id);
  };
  try {
    return await client.updateSecret({ ...options, isWriterAllowed });
  } catch (error) {
    const cannot = `Cannot copy the readers of ${options.path}`;
    const reason = error instanceof IntegrityError ? error.reason : undefined;
    if (reason === 'writer_not_allowed') throw createUnpinnedError(options.path, writer, error);
    if (reason === 'writer_revoked') throw createRevokedError(context, options.path, writer, error);
    if (reason === 'readers_gap') {
      throw new CommandError(
        'integrity',
        (error as Error).message,
        `check the value of --ver, or ${nameReaders}`,
        error,
      );
    }
    if (reason === 'readers_unsigned' || reason === 'readers_revoked') {
      throw new CommandError('gone', (error as Error).message, nameReaders, error);
    }
    throw explainProblem(error, {
      not_found: ['denied', `${cannot}: it has no version that you can access`, nameReaders],
    });
  }
}

/**
 * Predicts, for a dry run, whether `writeForSameReaders` would trust the writer of a secret's latest version.
 * @throws The CommandError that the write would throw.
 */
export async function checkWriterOfReaders(
  context: Context,
  { client, identity }: Connected,
  path: string,
  writer: string,
): Promise<void> {
  if (writer === identity.id) return;
  if (!isPinned(context, writer)) throw createUnpinnedError(path, writer);
  const revoked = await client.revokedIdentities([writer], { signal: context.signal });
  if (revoked?.includes(writer) === true) throw createRevokedError(context, path, writer);
}

function isPinned({ knownIdentities }: Context, id: string): boolean {
  return knownIdentities.findName(id) !== undefined;
}

function createUnpinnedError(path: string, writer: string, cause?: unknown): CommandError {
  const message = `Cannot copy the readers of ${path}: its latest version was written by ${writer}, whom you have not pinned as a trusted identity`;
  const pin = `ask the writer to confirm their key id, and then run: ${suggest(`identity show ${writer} --pin NAME`)}`;
  return new CommandError('integrity', message, `${nameReaders}, or ${pin}`, cause);
}

function createRevokedError(context: Context, path: string, writer: string, cause?: unknown): CommandError {
  const message = `Cannot copy the readers of ${path}: its latest version was written by ${formatNameAndId(context, writer)}, who is revoked`;
  return new CommandError('integrity', message, nameReaders, cause);
}
