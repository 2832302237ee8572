/**
 * Runs the CLI at a real pseudo-terminal. Node cannot create one, so these tests need Python 3 and fail without it.
 * @module
 */
import { join } from 'node:path';
import { finish, program, startProgram, type RunOptions } from './run-cli.ts';

export interface TerminalRun {
  readonly status: number;
  /** Everything that the terminal showed. */
  readonly output: string;
}

/**
 * Runs a command line. Each entry of `typing` holds a text to wait for and the text to type in response.
 * @param options - `withoutInput` connects only the output to the terminal.
 */
export async function runAtTerminal(
  command: readonly string[],
  typing: readonly (readonly [await: string, type: string])[],
  { withoutInput = false, ...options }: RunOptions & { readonly withoutInput?: boolean },
): Promise<TerminalRun> {
  const helper = join(import.meta.dirname, 'pseudo-terminal.py');
  const shell = withoutInput ? ['sh', '-c', 'exec "$@" < /dev/null', 'sh'] : [];
  const child = startProgram('python3', [helper, JSON.stringify(typing), ...shell, program, ...command], {
    ...options,
    timeLimitMilliseconds: 40_000,
  });
  const { stdout, stderr } = await finish(child);
  if (stdout === '') throw new Error(`Cannot run this test: python3 failed: ${stderr}`);
  return JSON.parse(stdout) as TerminalRun;
}
