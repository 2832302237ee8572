/**
 * `letterlock audit verify` and `audit tail`: verify and display audit files without contacting the service.
 * @module
 */
import { closeSync, createReadStream, fstatSync, openSync, readdirSync, readSync, statSync, type Stats } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { AuditVerifier, type AuditFinding, type AuditReport } from '@letterlock/crypto';
import { findFormat, readAuditLines, signatureBytes, splitLines, type AuditLine } from '../../audit/audit-files.ts';
import { describeLine, mergeByTime } from '../../audit/audit-lines.ts';
import type { Context } from '../../program/context.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import type { Row } from '../../terminal/output.ts';
import { formatTime } from '../../terminal/time-text.ts';
import { defineCommand } from '../../program/command.ts';

/**
 * The maximum number of findings (verification failures) in the text output of `audit verify`. JSON output includes
 * every finding.
 */
const maxShownFindings = 20;

export const auditVerifyCommand = defineCommand({
  description:
    'Checks that no audit record is missing, changed or out of order, and that the checkpoints (numbered summaries of the records) form one chain ' +
    "signed by the service's instance key. That key must have the fingerprint given with --trust, or the pinned " +
    'one. The exit status is 8 if any check fails.\n\n' +
    'Give the audit files of all replicas, including rotated ones, in any order. They may be compressed with ' +
    'gzip or zstd. Records after the last checkpoint are counted but cannot be verified yet. The oldest records ' +
    'may be missing if the service deleted them after their retention period; the "begins" line then shows where ' +
    'the trail starts. If admins have rotated the instance key, give the new fingerprint, which covers the earlier ' +
    'checkpoints too.',
  arguments: { '<file...>': 'audit files, or - for standard input' },
  options: {
    '--from <n>':
      'require the audit trail to be complete from this checkpoint number onwards; use 1 if no records were ever deleted',
    '--through <n>': 'require the audit trail to reach this checkpoint number, so that a truncated trail is detected',
    ...clusterOptions,
  },
  examples: {
    'letterlock audit verify audit.jsonl --trust KWYlWrz4ZyBmLN7j6_dFpeLI0DFzpiW6ZmGVYxVxPyI':
      'verify that the service with this fingerprint signed the audit trail',
    'letterlock audit verify replica-*/audit.jsonl* --through 1440':
      'verify the files of all replicas, and require the audit trail to reach checkpoint 1440',
  },
  async run(context, { arguments: files, options: { from, through, ...cluster } }) {
    const expected = { ...parseCheckpointOption('from', from), ...parseCheckpointOption('through', through) };
    // connect.ts is imported lazily because it loads the SDK, which `audit tail` does not need.
    const { resolveExpectedFingerprint } = await import('../../connection/connect.ts');
    const { isAdminRouteThroughKubectl } = await import('../../connection/route.ts');
    const { createClusterAccess, findClusterFingerprint } = await import('../../connection/cluster-route.ts');
    const { trust } = await context.settings();
    const fingerprint =
      trust === undefined && (await isAdminRouteThroughKubectl(context, cluster))
        ? await findClusterFingerprint(context, createClusterAccess(cluster))
        : await resolveExpectedFingerprint(context);
    const verifier = new AuditVerifier(fingerprint);
    for (const file of files) {
      let line = 0;
      for await (const { text, isComplete } of openLines(context, file)) {
        line += 1;
        // A file that is still being written may end with a partial line.
        if (isComplete) verifier.add(text, { file, line });
        else context.output.warn(`The last line of ${file} is incomplete and was ignored`);
      }
    }
    const report = verifier.report(expected);
    const { findings, last, begins, formerKeys, ...counts } = report;
    const count = findings.length;
    const result = {
      isWhole: count === 0,
      ...counts,
      ...(formerKeys.length === 0 ? {} : { formerKeys: formerKeys.map((key) => ({ ...key })) }),
      firstCheckpoint: begins && { ...begins },
      lastCheckpoint: last && { ...last },
      fingerprint,
      findings: findings.map((finding) => ({ ...finding })),
    };
    context.output.result(result, formatReport(report, fingerprint));
    if (count > 0) {
      throw new CommandError(
        'integrity',
        `The audit trail failed verification: ${count === 1 ? 'one finding' : `${count} findings`}`,
        'preserve the files as evidence, and compare them with the audit records in the store',
      );
    }
  },
});

function openLines(context: Context, file: string): AsyncIterable<AuditLine> {
  if (file !== '-' && statSync(file).isDirectory())
    throw createUsageError(`Cannot read ${file}: it is a directory`, 'give the audit files in that directory');
  return readAuditLines(file === '-' ? context.input : createReadStream(file), file === '-' ? '/dev/stdin' : file);
}

function parseCheckpointOption(
  name: 'from' | 'through',
  text: string | undefined,
): { readonly [N in typeof name]?: number } {
  if (text === undefined) return {};
  if (!/^[1-9]\d{0,14}$/.test(text))
    throw createUsageError(`Cannot use --${name}: it must be a whole number of at least 1`);
  return { [name]: Number(text) };
}

function formatReport(report: AuditReport, fingerprint: string): readonly Row[] {
  const { findings, records, replicas, voids, repeated, checkpoints, uncovered, last, begins } = report;
  const rest = findings.length - maxShownFindings;
  return [
    ['trail', findings.length === 0 ? 'whole' : 'NOT whole'],
    [
      'begins',
      begins && `with checkpoint ${begins.n} of ${formatTime(begins.t)}; the service has deleted older records`,
    ],
    ['records', `${records} of ${replicas} ${replicas === 1 ? 'process' : 'processes'}`],
    ['void numbers', `${voids}`],
    ['repeated lines', `${repeated}`],
    [
      'checkpoints',
      last === undefined ? '0' : `${checkpoints}, the last is number ${last.n}, signed ${formatTime(last.t)}`,
    ],
    ['not covered', uncovered === 0 ? '0' : `${uncovered} records: no signed checkpoint covers them yet`],
    ['signed by', fingerprint],
    ['earlier key', report.formerKeys.map((key) => `${key.fingerprint}, until checkpoint ${key.through}`)],
    ['finding', findings.slice(0, maxShownFindings).map(describeFinding)],
    ['', rest > 0 ? `and ${rest} more` : undefined],
  ];
}

function describeFinding({ what, file, line }: AuditFinding): string {
  return file === undefined ? what : `${file}:${line}: ${what}`;
}

const defaultLines = 20;
const pollMilliseconds = 300;

export const auditTailCommand = defineCommand({
  description:
    'Prints one line for each record: time, action, object, caller and outcome. With --output json, it prints ' +
    'the original JSON lines. Several files are merged by time, and may be compressed with gzip or zstd.\n\n' +
    'This command does not verify the records. Use "letterlock audit verify FILE" for that.',
  arguments: { '<file...>': 'audit files, or - for standard input' },
  options: {
    '--lines <count>': `number of lines to show; default: ${defaultLines}`,
    '--follow': 'continue to print new lines until interrupted',
  },
  examples: {
    'letterlock audit tail audit.jsonl': 'show the last lines',
    'letterlock audit tail audit.jsonl* --lines 100': 'show the last 100 lines, including those of rotated files',
    'letterlock audit tail audit.jsonl --follow -o json': 'stream new lines as JSON, for another program',
  },
  async run(context, { arguments: files, options: { lines, follow } }) {
    if (lines !== undefined && !/^\d{1,6}$/.test(lines))
      throw createUsageError('Cannot use --lines: it must be a number from 0 to 999999');
    const count = lines === undefined ? defaultLines : Number(lines);
    if (follow) {
      await followFile(context, files, count);
      return;
    }
    const tails: (readonly string[])[] = [];
    for (const file of files) tails.push((await takeLast(openLines(context, file), count)).lines);
    showLines(context, sliceLast(mergeByTime(tails), count));
  },
});

/** Shows the last lines of a file and then every new line, across rotations, until the command is interrupted. */
async function followFile(context: Context, [path = '', ...others]: readonly string[], count: number): Promise<void> {
  const advice = 'give only the file that the server writes to, or leave out --follow';
  if (others.length > 0) throw createUsageError('Cannot follow more than one file', advice);
  if (path === '-' || !statSync(path).isFile())
    throw createUsageError(`Cannot follow ${path}: it is not a regular file`, advice);
  let descriptor = openSync(path, 'r');
  const start = Buffer.alloc(signatureBytes);
  const format = findFormat(start.subarray(0, readSync(descriptor, start, { position: 0 })));
  if (format !== undefined) throw createUsageError(`Cannot follow ${path}: it is in ${format.name} format`, advice);
  let offset = await printFromOffset(context, descriptor, 0, count);
  // Stop following the file if the program that reads standard output exits, as `grep -m 1` does.
  const reader = new AbortController();
  process.stdout.once('error', () => reader.abort());
  const signal = AbortSignal.any([context.signal, reader.signal]);
  while (!signal.aborted) {
    await sleep(pollMilliseconds, undefined, { signal }).catch(() => undefined);
    // Check whether the audit file was rotated, and only then read its new lines. In the opposite order, lines that
    // were appended between the read and the rotation would be missed.
    const isRotated = wasRotated(path, descriptor);
    offset = await printFromOffset(context, descriptor, offset);
    if (!isRotated) continue;
    const previous = fstatSync(descriptor);
    closeSync(descriptor);
    descriptor = openSync(path, 'r');
    for (const skipped of findSkippedFiles(path, previous, fstatSync(descriptor))) {
      showLines(context, (await takeLast(openLines(context, skipped), Number.POSITIVE_INFINITY)).lines);
    }
    offset = await printFromOffset(context, descriptor, 0);
  }
}

/**
 * Finds the audit files that `audit tail --follow` missed because the file was rotated more than once between two
 * polls, for example while the command was suspended. A missed file has a rotation suffix, such as `.1` or `-20260101`,
 * and was modified after the previously followed file. Returns the oldest file first.
 */
function findSkippedFiles(path: string, previous: Stats, current: Stats): readonly string[] {
  const [folder, name] = [dirname(path), basename(path)];
  return listFolder(folder)
    .filter((each) => each.startsWith(name) && /^[.-]\d[\d-]*$/.test(each.slice(name.length)))
    .flatMap((each) => {
      const file = join(folder, each);
      const stats = statSync(file, { throwIfNoEntry: false });
      const isOther = stats?.isFile() === true && stats.ino !== previous.ino && stats.ino !== current.ino;
      return isOther && stats.mtimeMs > previous.mtimeMs ? [{ file, modified: stats.mtimeMs }] : [];
    })
    .toSorted((a, b) => a.modified - b.modified)
    .map(({ file }) => file);
}

/**
 * Returns the names in a folder, or an empty list if the folder cannot be listed. That failure is not an error, because
 * a user may be allowed to read the audit file without being allowed to list its folder.
 */
function listFolder(folder: string): readonly string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

/**
 * Checks whether the audit file was rotated, which means that `path` now refers to a different file from the open
 * `descriptor`. Returns false if the path does not exist, as happens in the middle of a rotation.
 */
function wasRotated(path: string, descriptor: number): boolean {
  const found = statSync(path, { throwIfNoEntry: false });
  const open = fstatSync(descriptor);
  return found !== undefined && (found.ino !== open.ino || found.dev !== open.dev);
}

/**
 * Prints the complete lines from a byte offset to the end of the file.
 * @param last - The maximum number of lines to print, counted from the end.
 * @returns The offset after the last complete line.
 */
async function printFromOffset(
  context: Context,
  descriptor: number,
  from: number,
  last = Number.POSITIVE_INFINITY,
): Promise<number> {
  const { size } = fstatSync(descriptor);
  // A file that has shrunk was truncated in place, so read it from the start.
  const offset = size < from ? 0 : from;
  if (size === offset) return offset;
  const stream = createReadStream('', { fd: descriptor, autoClose: false, start: offset, end: size - 1 });
  const { lines, byteLength } = await takeLast(splitLines(stream), last);
  showLines(context, lines);
  return offset + byteLength;
}

/** Returns the last `count` complete lines, and the total number of bytes in all complete lines of the input. */
async function takeLast(
  input: AsyncIterable<AuditLine>,
  count: number,
): Promise<{ readonly lines: readonly string[]; readonly byteLength: number }> {
  let lines: string[] = [];
  let byteLength = 0;
  for await (const line of input) {
    if (!line.isComplete) continue;
    byteLength += line.byteLength;
    if (lines.push(line.text) > 2 * count) lines = sliceLast(lines, count);
  }
  return { lines: sliceLast(lines, count), byteLength };
}

function sliceLast(lines: readonly string[], count: number): string[] {
  return lines.slice(Math.max(0, lines.length - count));
}

function showLines({ output }: Context, lines: readonly string[]): void {
  for (const line of lines) {
    if (output.isJson) output.jsonLine(line);
    else output.fields(describeLine(line));
  }
}
