/** Repeats an unsealer's poll until the process is stopped, and logs each change of its outcome. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Context } from '../program/context.ts';
import type { Result } from '../terminal/output.ts';
import { formatTime } from '../terminal/time-text.ts';
import type { UnsealerStatus } from './status-endpoint.ts';
import { Unsealer, type UnsealerOptions } from './unsealer.ts';

/** A seal is noticed within this time. `letterlock seal` waits for several such intervals. */
const pollMilliseconds = 1000;

/** Runs an unsealer until the context's signal is aborted. Every failure is logged and retried. */
export async function runUnsealer(
  context: Context,
  options: Omit<UnsealerOptions, 'now' | 'signal' | 'onUnsealed'>,
  status: UnsealerStatus,
): Promise<void> {
  const { signal, output } = context;
  const log = (facts: Result, text: string): void => {
    const at = context.now();
    if (output.isJson) output.result({ at, ...facts }, []);
    else output.fields([formatTime(at), text]);
  };
  using unsealer = new Unsealer({
    ...options,
    signal,
    now: () => context.now(),
    onUnsealed: (server) => {
      status.countUnseal();
      log({ event: 'unsealed', server }, `unsealed ${server}`);
    },
  });
  let logged = '';
  while (!signal.aborted) {
    const report = await unsealer.poll();
    if (signal.aborted) return;
    status.record(report);
    const line = `${report.state}: ${report.says}`;
    if (line !== logged) log({ event: report.state, says: report.says }, line);
    logged = line;
    await sleep(pollMilliseconds, undefined, { signal }).catch(() => undefined);
  }
}
