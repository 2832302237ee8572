/** Deletes old backups from a folder. @module */
import { readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { checkWithoutKey } from './read-backup.ts';

/** Matches the names that `letterlock backup` chooses. Files with other names are never deleted. */
export const backupNameForm = /^letterlock-\d{8}T\d{6}Z\.backup$/;
const partNameForm = /^\.letterlock-\d{8}T\d{6}Z\.backup\.[0-9a-f]{12}\.part$/;
/** The time without a write after which a temporary file is assumed to belong to a process that was killed. */
const abandonedSeconds = 3600;

export interface Pruned {
  readonly deleted: readonly string[];
  /** The files that were neither counted nor deleted, because they are damaged or belong to another installation. */
  readonly skipped: readonly string[];
}

/**
 * Keeps the backup that was just verified, and the newest other intact backups of the same installation, `keep` in all.
 * Other installations' backups stay, so that a store that was lost and initialised again cannot push them out.
 */
export async function pruneBackups(
  folder: string,
  options: { readonly verified: string; readonly inst: string; readonly keep: number; readonly signal: AbortSignal },
): Promise<Pruned> {
  const { verified, inst, keep, signal } = options;
  const names = readdirSync(folder).filter((name) => backupNameForm.test(name) && name !== verified);
  const own: string[] = [];
  const skipped: string[] = [];
  for (const name of names.toSorted().toReversed()) {
    const file = await checkWithoutKey(join(folder, name), signal).catch(() => signal.throwIfAborted());
    (file?.header.inst === inst ? own : skipped).push(name);
  }
  const deleted = own.slice(keep - 1);
  for (const name of deleted) rmSync(join(folder, name), { force: true });
  return { deleted, skipped };
}

/** Deletes the temporary files of backups that were killed, which would otherwise fill the volume. */
export function deleteAbandonedParts(folder: string, nowSeconds: number): void {
  for (const name of readdirSync(folder).filter((each) => partNameForm.test(each))) {
    const path = join(folder, name);
    const modified = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity;
    if (modified / 1000 < nowSeconds - abandonedSeconds) rmSync(path, { force: true });
  }
}
