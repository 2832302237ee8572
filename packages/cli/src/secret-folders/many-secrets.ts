/** Runs one step for each of many secrets, with limited concurrency and a progress display. @module */
import { IntegrityError } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import { runOrWarn } from '../errors/after-success.ts';
import { CommandError } from '../errors/exit-status.ts';
import type { Context } from '../program/context.ts';
import { withProgress } from '../terminal/output.ts';

/** Twice the SDK's number of connections, so that encryption overlaps with waiting for the service. */
const concurrency = 8;
/** How often progress is reported if standard error is not a terminal, where each report takes a line. */
const noteMilliseconds = 5000;

/**
 * Maps items concurrently, and returns the results in the order of the items.
 * @throws The first error of `step`, once the running steps have finished. No further step starts after an error.
 */
export async function mapConcurrently<T, R>(items: readonly T[], step: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  const errors: unknown[] = [];
  let next = 0;
  const work = async (): Promise<void> => {
    while (next < items.length && errors.length === 0) {
      const index = next++;
      try {
        results[index] = await step(items[index]!);
      } catch (error) {
        errors.push(error);
      }
    }
  };
  await Promise.all(Array.from({ length: concurrency }, work));
  if (errors.length > 0) throw errors[0];
  return results;
}

/**
 * Runs `step` for each secret, and shows how many are done. The versions that the steps see are saved once, at the end.
 * @param options - `isResumable` says that finished steps are not repeated by the next run.
 */
export async function processSecrets<T, R>(
  context: Context,
  { what, isResumable }: { readonly what: string; readonly isResumable: boolean },
  secrets: readonly T[],
  step: (secret: T) => Promise<R>,
): Promise<R[]> {
  const { output } = context;
  let done = 0;
  const describe = (): string => `${what}: ${done} of ${countSecrets(secrets.length)}`;
  const saveVersions = context.knownSecrets.startBatch();
  const timer = process.stderr.isTTY ? undefined : setInterval(() => output.note(describe()), noteMilliseconds);
  try {
    const work = mapConcurrently(secrets, async (secret) => {
      context.signal.throwIfAborted();
      const result = await step(secret);
      done += 1;
      return result;
    });
    return await withProgress(process.stderr, output.isQuiet, describe, work);
  } catch (error) {
    if (isResumable)
      output.warn(`Stopped after ${done} of ${countSecrets(secrets.length)}. Run the command again to continue.`);
    throw error;
  } finally {
    clearInterval(timer);
    runOrWarn(context, saveVersions);
  }
}

/**
 * Describes why the caller cannot decrypt a version of one secret.
 * @returns Undefined for any other error, which must stop the whole command.
 */
export function describeUnreadable(error: unknown): string | undefined {
  if (error instanceof Error && error.name === 'MissingKeyError')
    return 'it is encrypted to a key that your key file lacks';
  if (!isProblemError(error)) return undefined;
  if (error.code === 'gone') return 'its latest version has expired or was destroyed';
  return ['not_found', 'denied'].includes(error.code)
    ? 'you are not one of its readers, or lack the permission read'
    : undefined;
}

/** Checks whether the service returned an older version of a secret than this machine has seen. */
export function isRollback(error: unknown): boolean {
  return error instanceof IntegrityError && error.reason === 'secret_rollback';
}

/**
 * Describes why a version of one secret failed verification. Any writer can store such a version, and a restore causes
 * rollbacks, so the failure must not keep a command from the other secrets.
 * @returns Undefined for any other error.
 */
export function describeUnverified(error: unknown): string | undefined {
  if (!(error instanceof IntegrityError)) return undefined;
  return isRollback(error) ? `${error.message}; after a restore, write the lost version again` : error.message;
}

/** Throws an integrity error unless `count`, the number of secrets that failed verification, is zero. */
export function refuseIfUnverified(count: number): void {
  if (count === 0) return;
  throw new CommandError(
    'integrity',
    `Cannot verify ${countSecrets(count)}`,
    'the output gives each reason; unless a restore explains it, report this to the operator of the service',
  );
}

/** Formats a number of secrets, such as `1 secret`. */
export function countSecrets(count: number): string {
  return `${count} ${count === 1 ? 'secret' : 'secrets'}`;
}

/** Counts the rows by their result, as in `2 created, 1 unchanged`. */
export function summariseResults(rows: readonly { readonly result: string }[]): string {
  if (rows.length === 0) return 'nothing to do';
  return Array.from(
    Map.groupBy(rows, ({ result }) => result),
    ([result, { length }]) => `${length} ${result}`,
  ).join(', ');
}
