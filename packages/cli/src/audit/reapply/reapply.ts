/** Lists the changes that a restore has undone, and repeats those that one admin can repeat. @module */
import { createReadStream, statSync } from 'node:fs';
import { checkpointHash } from '@letterlock/crypto';
import type { Connected } from '../../connection/connect.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { formatErrorSentence } from '../../errors/after-success.ts';
import { quoteForShell } from '../../errors/shell-word.ts';
import type { Context } from '../../program/context.ts';
import type { Result, Row } from '../../terminal/output.ts';
import { confirm } from '../../terminal/prompt.ts';
import { formatTime } from '../../terminal/time-text.ts';
import { readAuditLines } from '../audit-files.ts';
import { extractAuditLine } from './collected-line.ts';
import { NewerTrail, type TrailReport } from './newer-trail.ts';
import { planRepeats, type PlannedChange } from './plan-repeats.ts';
import { isChangeRecord, listUndoneChanges } from './undone-changes.ts';

/** An audit log that reaches beyond a backup. */
export interface NewerLog {
  readonly trail: NewerTrail;
  /** The number of the last checkpoint in the backup, if it is known. */
  readonly afterCheckpoint: number | undefined;
}

export interface ReapplyOptions {
  readonly yes?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
  /** Whether to repeat changes that no signed checkpoint covers. The default is false, because anyone can forge them. */
  readonly includeUnverified?: boolean | undefined;
}

export interface ReapplyResult {
  readonly changes: readonly Result[];
  /** The reasons why the list of changes may be incomplete. */
  readonly findings: readonly string[];
  readonly repeated: number;
  readonly failed: number;
}

const maxShownFindings = 10;

/**
 * Reads audit files, or logs that contain audit lines.
 * @param files - The paths, where `-` is standard input.
 * @throws CommandError if a file has no audit lines, or if the log belongs to another installation.
 */
export async function readNewerLog(
  context: Pick<Context, 'input' | 'output'>,
  files: readonly string[],
  { fingerprint, afterCheckpoint }: { readonly fingerprint: string; readonly afterCheckpoint?: number | undefined },
): Promise<NewerLog> {
  const trail = new NewerTrail(fingerprint, isChangeRecord);
  let hasLines = false;
  for (const file of files) {
    if (file !== '-' && statSync(file).isDirectory())
      throw createUsageError(`Cannot read ${file}: it is a directory`, 'give the log files in that directory');
    const counts = { valid: 0, invalid: 0 };
    for await (const line of readAuditLines(file === '-' ? context.input : createReadStream(file), file)) {
      const text = extractAuditLine(line.text);
      if (text !== undefined) counts[trail.add(text) ? 'valid' : 'invalid'] += 1;
    }
    if (counts.invalid > 0) context.output.warn(`Ignored damaged audit lines in ${file}: ${counts.invalid}`);
    else if (counts.valid === 0 && files.length > 1) context.output.warn(`There are no audit lines in ${file}`);
    hasLines ||= counts.valid > 0;
  }
  if (!hasLines) {
    throw createUsageError(
      'Cannot use the audit log: it contains no audit lines',
      "give the files of an audit sink, or the servers' logs if audit.sinks includes stdout",
    );
  }
  if (trail.isForeign) {
    throw new CommandError(
      'integrity',
      `Cannot use the audit log: none of its checkpoints is signed by the service ${fingerprint}`,
      'give the log of this installation, starting before the backup was taken',
    );
  }
  return { trail, afterCheckpoint };
}

/** Prints the undone changes on standard error without contacting the service, and returns them for JSON output. */
export function showUndoneChanges(
  context: Pick<Context, 'output'>,
  { trail, afterCheckpoint }: NewerLog,
): readonly Result[] {
  const report = trail.report({ afterCheckpoint });
  const changes = listUndoneChanges(report);
  warnOfFindings(context, report);
  context.output.noteRows(formatReport(report, changes, () => undefined));
  return changes.map((change) => toResult(change, 'manual'));
}

/**
 * Prints the changes that the service lacks on standard error, asks for confirmation, and repeats those that take away
 * access. A change that fails is reported, and does not stop the others.
 * @throws A usage error if the admin does not confirm.
 */
export async function reapplyThrough(
  context: Pick<Context, 'output' | 'terminal' | 'signal'>,
  { client }: Pick<Connected, 'client'>,
  { trail, afterCheckpoint }: NewerLog,
  { yes, dryRun, includeUnverified }: ReapplyOptions,
): Promise<ReapplyResult> {
  const { output, terminal, signal } = context;
  const status = await client.unsealStatus({ signal });
  const { ckpt, verifiedCheckpoint } = status;
  const head = ckpt === undefined ? undefined : { hash: checkpointHash(ckpt), prev: verifiedCheckpoint?.prev };
  const report = trail.report({ afterCheckpoint, head });
  const planned = await planRepeats(listUndoneChanges(report, includeUnverified), client, status, { signal });
  const offered = planned.filter((each) => each.repeat !== undefined && (each.isVerified || includeUnverified));
  const states = new Map<PlannedChange, string>(offered.map((change) => [change, 'offered']));
  warnOfFindings(context, report);
  output.noteRows(formatReport(report, planned, (change) => states.get(change)));
  if (planned.some((change) => change.repeat !== undefined && !states.has(change)))
    output.warn('Unverified changes are not repeated. If you recognise them, add --include-unverified.');
  if (offered.length > 0 && dryRun !== true) {
    const question = [
      `Repeat the changes that are marked "offered" (${offered.length})? A revocation cannot be undone.`,
    ];
    if (yes !== true && !(await confirm(terminal, question, 'add --yes')))
      throw createUsageError('Nothing was repeated');
    for (const change of offered) {
      try {
        await change.repeat!();
        states.set(change, 'repeated');
      } catch (error) {
        signal.throwIfAborted();
        states.set(change, 'failed');
        output.warn(`${change.text}, and that could not be repeated. ${formatErrorSentence(error)}`);
      }
    }
  }
  const count = (state: string): number => offered.filter((change) => states.get(change) === state).length;
  const changes = planned.map((change) => toResult(change, states.get(change) ?? 'manual'));
  return { changes, findings: report.findings, repeated: count('repeated'), failed: count('failed') };
}

/** Returns the command that an admin runs after unsealing the restored service. */
export function formatReapplyCommand(files: readonly string[], afterCheckpoint: number): string {
  const logs = files.length === 0 ? 'LOG' : files.map((file) => quoteForShell(file)).join(' ');
  return `letterlock audit reapply ${logs} --after-checkpoint ${afterCheckpoint} --key ADMIN.key`;
}

function warnOfFindings({ output }: Pick<Context, 'output'>, { findings }: TrailReport): void {
  for (const finding of findings.slice(0, maxShownFindings)) output.warn(`${finding}, so the list may be incomplete.`);
  if (findings.length > maxShownFindings) output.warn(`The log has ${findings.length - maxShownFindings} more gaps.`);
}

function formatReport(
  { endsAt }: TrailReport,
  changes: readonly PlannedChange[],
  getState: (change: PlannedChange) => string | undefined,
): readonly Row[] {
  const rows = changes.flatMap((change): readonly Row[] => {
    const state = getState(change);
    const text = `${formatTime(change.at)}: ${change.text}${change.isVerified ? '' : ' (unverified)'}`;
    const advice =
      change.command === undefined
        ? 'no command is shown, because this change can give access and its record may be forged'
        : `repeated by ${change.by}: ${change.command}`;
    return [
      [state ?? 'undone', text],
      ['', state === undefined ? advice : undefined],
    ];
  });
  return [['log ends', formatTime(endsAt)], ...(rows.length > 0 ? rows : [['undone', 'nothing in this log'] as const])];
}

function toResult({ act, at, text, isVerified, by, command }: PlannedChange, state: string): Result {
  return { act, at, text, isVerified, state, by, command };
}
