/**
 * Decides whether a backup belongs to the installation into which it is about to be restored.
 * @mutated
 * @module
 */
import type { BackupHeader } from '@letterlock/crypto';
import { CommandError } from '../errors/exit-status.ts';

/** The expected identity of the installation in the target store. */
export interface Expected {
  /** The trust domain in the servers' configuration. */
  readonly trustDomain?: string | undefined;
  /** The servers' setting `pinnedInstanceKey`. */
  readonly pinnedFingerprint?: string | undefined;
  /** The fingerprint from `--trust` or the profile. */
  readonly trusted?: string | undefined;
  /** The installation that the store holds now. If the store cannot say, this is the one that the cluster publishes. */
  readonly present?: { readonly fingerprint: string; readonly inst?: string } | undefined;
  /** The fingerprints that are pinned on this machine. */
  readonly known: readonly string[];
  /** Whether the user gave `--replace-installation`. */
  readonly isReplacing: boolean;
}

/** Returns the error with which to refuse the backup, or undefined if it may be restored. */
export function findOriginProblem(
  { td, fingerprint, inst }: Pick<BackupHeader, 'td' | 'fingerprint' | 'inst'>,
  { trustDomain, pinnedFingerprint, trusted, present, known, isReplacing }: Expected,
): CommandError | undefined {
  if (trustDomain !== undefined && td !== trustDomain)
    return refuse(
      `it belongs to the trust domain ${td}, and the servers are configured for ${trustDomain}`,
      `use a backup of this installation, or set the servers' trust domain (the chart value ca.trustDomain) to ${td}`,
    );
  if (pinnedFingerprint !== undefined && fingerprint !== pinnedFingerprint)
    return refuse(
      `its fingerprint is ${fingerprint}, and the servers accept only ${pinnedFingerprint}`,
      'use a backup of this installation, or change pinnedInstanceKey first',
    );
  if (trusted !== undefined && fingerprint !== trusted)
    return refuse(
      `its fingerprint is ${fingerprint}, and you trust only ${trusted}`,
      'use a backup of this installation, or correct --trust',
    );
  if (present !== undefined && present.fingerprint !== fingerprint && !isReplacing)
    return refuse(
      present.inst === inst
        ? `it has the fingerprint ${fingerprint}, and the instance key has since been rotated to ${present.fingerprint}`
        : `it belongs to another installation: its fingerprint is ${fingerprint}, and this installation's is ${present.fingerprint}`,
      'use a backup with the current fingerprint; to replace the current installation on purpose, add --replace-installation',
    );
  if (![pinnedFingerprint, trusted, present?.fingerprint, ...known].includes(fingerprint))
    return refuse(
      `nothing here confirms that its fingerprint, ${fingerprint}, is that of your installation`,
      'give the fingerprint that your clients have pinned with --trust; "letterlock trust list" shows it on their machines',
    );
  return undefined;
}

function refuse(cause: string, next: string): CommandError {
  return new CommandError('integrity', `Cannot restore the backup: ${cause}`, next);
}
