/** Runs `doctor` on a story's cluster. @module */
import type { Outcome, World } from './world.ts';

/**
 * Runs `doctor` until its outcome is the expected one, and returns that outcome. One run is not enough, because a port
 * forward can miss the command's timeout on a busy machine.
 * @throws Error with the last output, if no run has the expected outcome.
 */
export async function waitForDoctor(world: World, isExpected: (outcome: Outcome) => boolean): Promise<Outcome> {
  let last: Outcome | undefined;
  const check = (): boolean => {
    last = world.tryKubectl('letterlock doctor', { seconds: 120 });
    return isExpected(last);
  };
  await world.eventually('doctor did not report the expected result', check, 90).catch((error: Error) => {
    throw new Error(`${error.message}\n${last?.stdout}${last?.stderr}`, { cause: error });
  });
  return last!;
}
