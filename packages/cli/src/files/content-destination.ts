/**
 * Writes decrypted content to a file, a pipe or a terminal. Each kind of destination defines when the content has
 * arrived safely. Only then may the CLI acknowledge a one-time secret, because the acknowledgement makes the service
 * delete the secret.
 * @module
 */
import { closeSync, fstatSync, statfsSync, writeSync, type StatsFs } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isatty } from 'node:tty';
import type { Context } from '../program/context.ts';
import { escapeBytesForTerminal } from '../terminal/escape-for-terminal.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { checkTarget, reserveFile, type ReservedFile } from './write-file.ts';
import { requireTerminal, waitForKey } from '../terminal/prompt.ts';
import type { OptionValues } from '../program/command.ts';

export interface Delivery extends Disposable {
  /** The path of the file, or undefined if the destination is standard output. */
  readonly file: string | undefined;
  /**
   * Reserves or checks disk space. Call it before an irreversible step, such as opening a one-time secret.
   * @throws A usage error if there is not enough space.
   */
  reserve(sizeBytes: number): void;
  /**
   * Writes a decrypted secret to the destination, and resolves when the secret has safely arrived there.
   * @param note - At a terminal, this method normally waits for a key press, so that the user can save the secret
   * before the CLI acknowledges it to the service. If the CLI will not acknowledge the secret, pass a message to print
   * instead of waiting.
   */
  deliver(content: Uint8Array, note: string | undefined): Promise<void>;
}

export const deliveryOptions = {
  '--out <file>': 'write to a file, mode 0600; default: standard output',
  '--force': 'replace the file',
  '--raw': 'print to a terminal without escaping control characters',
} as const;

/** The parsed options that say where and how decrypted content is written. */
export type DeliveryOptions = OptionValues<typeof deliveryOptions> & {
  /** Whether the command acknowledges the content. It is `always` for a command that has no option `--no-ack`. */
  readonly ack: boolean | 'always';
};

/**
 * Throws a usage error if the content and JSON output would both go to standard output.
 * @param action - The verb to use in the error message, such as `open` in "Cannot open".
 */
export function refuseContentInJson({ output }: Context, action: string, out: string | undefined): void {
  if (!output.isJson || out !== undefined) return;
  throw createUsageError(
    `Cannot ${action}: standard output cannot hold both the content and JSON`,
    'write the content to a file with --out',
  );
}

const standardOutput = 1;
const noReservation = { reserve: () => undefined, [Symbol.dispose]: () => undefined } as const;

/**
 * Chooses where decrypted content goes: a file, a terminal or a pipe. Call this before a one-time secret is opened, so
 * that an unusable destination does not use up the secret.
 * @throws A usage error if the destination cannot work.
 */
export function chooseDelivery(context: Context, options: DeliveryOptions): Delivery {
  if (options.out !== undefined) return toFile(context, options.out, options.force);
  if (isatty(standardOutput)) return toTerminal(context, options);
  return toPipe(context);
}

/**
 * Writes a secret that is not a one-time secret. Such a secret can be fetched again, so it is not an error if the
 * receiving program, such as `head`, closes the pipe early.
 */
export async function deliverRereadable(delivery: Delivery, content: Uint8Array): Promise<void> {
  await delivery.deliver(content, undefined).catch((error: unknown) => {
    if ((error as { readonly cause?: { readonly code?: string } }).cause?.code !== 'EPIPE') throw error;
  });
}

function toFile(context: Context, file: string, isReplacing: boolean): Delivery {
  checkTarget(file, isReplacing);
  let reserved: ReservedFile | undefined;
  return {
    file,
    reserve: (sizeBytes) => {
      reserved = reserveFile(file, sizeBytes, { isReplacing });
    },
    deliver: (content, note) => {
      (reserved ?? reserveFile(file, 0, { isReplacing })).write(content);
      context.output.markContentSaved();
      if (note !== undefined) context.output.note(`Written to ${file}; ${note}.`);
      return Promise.resolve();
    },
    [Symbol.dispose]: () => reserved?.[Symbol.dispose](),
  };
}

function toTerminal(context: Context, options: DeliveryOptions): Delivery {
  const advice = `write to a file with --out${options.ack === 'always' ? '' : ', or skip the acknowledgement with --no-ack'}`;
  if (options.ack !== false) requireTerminal(context.terminal, 'Cannot wait for a key press', advice);
  return {
    file: undefined,
    deliver: async (content, note) => {
      if (options.raw) await writeAll(content);
      else process.stdout.write(escapeBytesForTerminal(content));
      if (content.at(-1) !== 0x0a) process.stdout.write('\n');
      if (note !== undefined) context.output.note(`${note[0]!.toUpperCase()}${note.slice(1)}.`);
      else if (options.ack !== false)
        await waitForKey(
          context.terminal,
          'Press a key when you have saved the secret. It is then deleted permanently from the service. ',
          advice,
        );
    },
    ...noReservation,
  };
}

function toPipe(context: Context): Delivery {
  return {
    file: undefined,
    ...noReservation,
    reserve: (sizeBytes) => {
      const free = findFreeBytes(standardOutput);
      if (free === undefined || free >= sizeBytes) return;
      throw new CommandError('usage', 'Cannot write to standard output: its disk is full', 'name another file', {
        code: 'ENOSPC',
      });
    },
    deliver: async (content, note) => {
      await writeAll(content);
      // Close standard output so that the receiving program sees end-of-file now. If that program had exited early, the
      // write above would already have failed.
      closeSync(standardOutput);
      if (note !== undefined) context.output.note(`${note[0]!.toUpperCase()}${note.slice(1)}.`);
    },
  };
}

/**
 * Writes all bytes to standard output, even to a slow pipe.
 * @throws CommandError if the receiving program has closed the pipe, or the disk is full.
 */
async function writeAll(content: Uint8Array): Promise<void> {
  for (let offset = 0; offset < content.length;) {
    try {
      offset += writeSync(standardOutput, content, offset);
    } catch (cause) {
      const { code } = cause as { readonly code?: string };
      // EAGAIN means that standard output is a non-blocking pipe that is full, so wait and retry.
      if (code === 'EAGAIN') await delay(5);
      else {
        const kind = fstatSync(standardOutput).isFile()
          ? 'the disk is full or has failed'
          : 'the reader closed the pipe';
        throw new CommandError(
          'usage',
          `Cannot write to standard output: ${kind}; nothing was acknowledged`,
          'run the same command again',
          cause,
        );
      }
    }
  }
}

/**
 * Returns the free disk space for a file that the shell opened, as with `> file`. Space cannot be reserved in such a
 * file, so the caller can only check that enough space is free.
 * @returns undefined if the descriptor is not a file, or the space is unknown.
 */
export function findFreeBytes(descriptor: number): number | undefined {
  try {
    // Only Linux has /proc/self/fd. On other systems `statfsSync` fails, so the free space is unknown.
    return fstatSync(descriptor).isFile() ? computeFreeBytes(statfsSync(`/proc/self/fd/${descriptor}`)) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns the free bytes of a file system, or undefined if it reports no size, as some network file systems do.
 * @param isRoot - Whether the user may use the blocks that are reserved for root.
 */
export function computeFreeBytes(
  { blocks, bfree, bavail, bsize }: Pick<StatsFs, 'blocks' | 'bfree' | 'bavail' | 'bsize'>,
  isRoot = process.getuid?.() === 0,
): number | undefined {
  return blocks === 0 ? undefined : (isRoot ? bfree : bavail) * bsize;
}
