/** Decides whether the single executable runs a command line from the modules in its snapshot. @module */

const optionWithValue = /^(?:--(?:profile|address|dial|key|trust|output)|-q?o)$/;
/** Matches the other words that can precede a command. A colon marks a further value of `--address` or `--dial`. */
const beforeCommand = /^-|:|^kubernetes$/;

/**
 * Returns the bundle's file that runs these arguments, or undefined if the snapshot runs them. `is_server_command` in
 * packages/cli/bin/find-snapshot.sh has the same rule for the launchers.
 */
export function selectProgram(words: readonly string[]): string | undefined {
  if (words[0] === 'pkcs12-child') return 'pkcs12-child.js';
  const rest = [...words];
  while (beforeCommand.test(rest[0] ?? '')) rest.splice(0, optionWithValue.test(rest[0]!) ? 2 : 1);
  // The executable's entry code hides the words after `--`, so the command may be unknown here.
  const mayBeServer = rest.length === 0 ? words.at(-1) === '--' : ['server', 'dev'].includes(rest[0]!);
  return mayBeServer ? 'letterlock.js' : undefined;
}
