/** Describes an invitation's grants, and the identity that has joined. @module */
import type { Grant } from '@letterlock/protocol';
import { quoteForShell } from '../errors/shell-word.ts';
import { formatTime } from '../terminal/time-text.ts';

/** Returns one line for each grant, such as "read, write on team-a". */
export function describeGrants(grants: readonly Omit<Grant, 'who'>[] = []): readonly string[] {
  if (grants.length === 0) return ['none'];
  return grants.map(
    ({ verbs, path, until }) =>
      `${verbs.join(', ')} on ${path}${until === undefined ? '' : ` until ${formatTime(until)}`}`,
  );
}

/** Returns the note that says how colleagues pin a new member's name. The service has no directory of names. */
export function describeHowToPin(name: string, id: string): string {
  return `To use the name ${name} on another machine, a colleague runs: letterlock identity show ${id} --pin ${quoteForShell(name)}`;
}
