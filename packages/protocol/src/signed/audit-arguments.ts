/**
 * Formats the audit record that holds the arguments of an admin operation, so that the operation can be repeated after
 * a restore. The arguments get a record of their own because earlier releases reject a record with an unknown field.
 * @module
 */
import { isProblemError } from '../api/problems.ts';
import { canonicalize, parseCanonical, type JcsObject, type JcsValue } from '../encoding/jcs.ts';

/**
 * The `act` value of the audit record that holds an admin operation's arguments. That record directly follows the
 * operation's own audit record, and has the same request id.
 */
export const argumentsAct = 'audit.arguments';

/** The operations whose own audit record does not name all of their arguments. */
const recorded: ReadonlySet<string> = new Set([
  'grant.put',
  'grant.delete',
  'images.set',
  'peer_unseal.set',
  'min_release.raise',
  'quorum.change',
]);

/**
 * Builds the `obj` field of an `audit.arguments` record, such as `peer_unseal.set {"mode":"off"}`. Certificates are
 * left out, because they would not fit.
 * @returns Undefined if the operation needs no such record.
 */
export function formatArgumentsObject({
  op,
  args,
}: {
  readonly op: string;
  readonly args: object;
}): string | undefined {
  return recorded.has(op) ? `${op} ${canonicalize({ ...(args as JcsObject), certificates: undefined })}` : undefined;
}

/**
 * Returns the unvalidated arguments in the `obj` field of an `audit.arguments` record.
 * @returns Undefined if the text was not written by `formatArgumentsObject` for the operation `op`.
 */
export function parseArgumentsObject(op: string, text: string): JcsValue | undefined {
  try {
    return text.startsWith(`${op} `) ? parseCanonical(text.slice(op.length + 1)) : undefined;
  } catch (error) {
    if (isProblemError(error)) return undefined;
    throw error;
  }
}
