/**
 * Looks up other people's identity ids by their locally saved (pinned) names, fetches their keysets (signed public
 * keys), and validates related options.
 * @module
 */
import type { Keyset, LetterlockClient } from '@letterlock/client';
import {
  isProblemError,
  limits,
  readWorkloadUri,
  detectSecretFormat,
  formatWorkloadSelector,
} from '@letterlock/protocol';
import { runOrWarn } from '../errors/after-success.ts';
import type { Context } from '../program/context.ts';
import { CommandError, explainProblem, createUsageError } from '../errors/exit-status.ts';
import { findRevoked, type RevocationSource } from './revoked-identities.ts';
import { isIdentityId } from '../state/known-identities.ts';

export type PeopleContext = Pick<Context, 'knownIdentities' | 'output' | 'progress' | 'signal'>;
export interface KeysetSource {
  readonly client: Pick<LetterlockClient, 'fetchKeyset'> & Partial<RevocationSource>;
}

/**
 * Fetches, verifies and locally stores the keyset (the signed public keys) of an identity, given its locally saved
 * (pinned) name or its id. Warns if the keyset's display name belongs to a different identity.
 */
export async function fetchKeyset(context: PeopleContext, source: KeysetSource, nameOrId: string): Promise<Keyset> {
  const id = context.knownIdentities.resolve(nameOrId);
  const keyset = await context.progress(
    'Fetching the identity',
    source.client.fetchKeyset(id, { signal: context.signal }).catch(async (error: unknown) => {
      const isUnknown = isProblemError(error) && error.code === 'not_found';
      if (isUnknown && (await findRevoked(context, source.client, [id])).has(id)) {
        const next = 'a revocation is final, so its owner must register a new key';
        throw new CommandError(
          'denied',
          `Cannot use ${formatNameAndId(context, id)}: the identity is revoked`,
          next,
          error,
        );
      }
      const unknown = `Cannot find ${formatNameAndId(context, id)}: no identity with this id is registered with the service`;
      const next = 'confirm the id with its owner, who must register it with "letterlock identity register"';
      throw explainProblem(error, { not_found: ['denied', unknown, next] });
    }),
  );
  recordKeyset(context, keyset);
  return keyset;
}

/** Checks whether `fetchKeyset` failed because the service returned no such identity. */
export function isUnknownIdentity(error: unknown): boolean {
  return error instanceof CommandError && isProblemError(error.cause) && error.cause.code === 'not_found';
}

/**
 * Stores an identity's verified keyset (its signed public keys) on this machine, and warns if the keyset's display name
 * belongs to a different identity.
 */
export function recordKeyset(context: PeopleContext, keyset: Keyset): void {
  const conflict = context.knownIdentities.findNameConflict(keyset);
  if (conflict !== undefined) {
    context.output.warn(
      `${keyset.id} calls itself ${conflict.name}, but you know that name as ${conflict.otherId}: somebody may be impersonating ${conflict.name}.`,
    );
  }
  context.knownIdentities.storeKeyset(keyset);
}

/**
 * Formats an identity id for display, with the name that the user has saved (pinned) for that id. If the saved names
 * cannot be read, prints a warning and returns only the id.
 */
export function formatNameAndId(context: Pick<Context, 'knownIdentities' | 'output'>, id: string): string {
  const name = runOrWarn(context, () => context.knownIdentities.findName(id));
  return name === undefined ? id : `${name} (${id})`;
}

/** Formats an identity or a ServiceAccount. A binding without pods has a placeholder that stands for the publisher. */
export function formatRecipient(context: Pick<Context, 'knownIdentities' | 'output'>, id: string): string {
  if (!id.startsWith('spiffe:')) return formatNameAndId(context, id);
  return id.endsWith('/sa/publisher..only') ? 'the publisher' : id;
}

/**
 * Resolves the identity to which a grant applies, which the user gave as a locally saved (pinned) name, an identity id,
 * or the SPIFFE id of a ServiceAccount. The SPIFFE id of a single pod is widened to all pods of its ServiceAccount.
 * @throws A usage error for a name that is not pinned.
 */
export function resolveGrantee(context: Context, text: string): string {
  const pod = readWorkloadUri(text);
  if (pod !== undefined) return formatWorkloadSelector(pod);
  return text.startsWith('spiffe://') ? text : context.knownIdentities.resolve(text);
}

/** The check, requested with `--from`, that a secret was written by the expected identity. */
export interface WriterCheck {
  readonly isWriterAllowed: ((writerId: string) => boolean) | undefined;
  /**
   * Returns an error that names the secret's actual writer, if `error` was caused by a writer that differs from
   * `--from`. Returns any other error unchanged.
   */
  readonly explain: (error: unknown, next: string) => unknown;
}

/**
 * Builds the check for `--from`, which accepts a secret only if the named identity wrote it. If no name is given, the
 * check accepts any writer.
 * @throws A usage error for a name that is not pinned.
 */
export function buildWriterCheck(
  context: Pick<Context, 'knownIdentities' | 'output'>,
  name: string | undefined,
): WriterCheck {
  if (name === undefined) return { isWriterAllowed: undefined, explain: (error) => error };
  const wanted = context.knownIdentities.resolve(name);
  let other: string | undefined;
  return {
    isWriterAllowed: (writerId) => {
      if (writerId !== wanted) other = writerId;
      return writerId === wanted;
    },
    explain: (error, next) =>
      other === undefined
        ? error
        : new CommandError(
            'integrity',
            `Cannot accept the content: it is from ${formatNameAndId(context, other)}, not from ${formatNameAndId(context, wanted)}`,
            next,
            error,
          ),
  };
}

/**
 * Validates the display name of an identity. The name must fit in a keyset, and must not look like a secret or an id.
 * @throws A usage error if the name is not valid.
 */
export function checkName(name: string | undefined, option: string): void {
  if (name === undefined) return;
  const form = detectSecretFormat(name);
  if (form !== undefined)
    throw createUsageError(
      `Cannot use ${option}: it is ${form}, and a name is visible to other users`,
      'choose a name',
    );
  if (Buffer.byteLength(name) <= limits.nameBytes && !isIdentityId(name)) return;
  throw createUsageError(
    `Cannot use ${option}: a name must have 1 to ${limits.nameBytes} bytes, and must not be an identity id`,
    'choose another one',
  );
}

/** Returns the value of a required option, and throws a usage error if it is missing. */
export function requireOption<T>(value: T | undefined, option: string, what: string): T {
  if (value === undefined) throw createUsageError(`Cannot run: ${option} is missing`, `give ${what}`);
  return value;
}

/** Returns the id of a one-time secret (wrap) unchanged, and throws a usage error if the id is malformed. */
export function checkWrapId(id: string): string {
  if (!/^[A-Za-z0-9_-]{21}[AQgw]$/.test(id))
    throw createUsageError(
      'Cannot use the wrap id: it must be 22 characters of base64url',
      /^https?:/.test(id)
        ? 'use a link with "letterlock link open LINK" or "letterlock link revoke LINK"'
        : 'copy it from the output of "letterlock wrap"',
    );
  return id;
}
