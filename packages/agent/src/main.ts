/** The program of the agent's image. @module */
import { unknownVariables } from '@letterlock/protocol';
import { runAgent } from './agent.ts';
import { readEnvironment } from './environment.ts';
import { createLog, errorFacts, logUncaughtErrors } from './log.ts';
import { followSignals } from './signals.ts';

const write = (line: string): void => void process.stdout.write(line);
const now = (): Date => new Date();

/** @returns the code to end with */
async function main(): Promise<number> {
  const signal = followSignals();
  // Who reads the log may end first, as a container runtime that restarts does: pods need their files all the same.
  process.stdout.on('error', () => undefined);
  const errorLog = createLog({ level: 'error', write, now });
  logUncaughtErrors(process, errorLog);
  try {
    const settings = readEnvironment(process.env);
    const log = createLog({ level: settings.logLevel, write, now });
    // Those of another release's injector must not keep a pod from its files.
    for (const { name, nearest } of unknownVariables(process.env)) log.warn('Ignored a variable', { name, nearest });
    return await runAgent({ settings, log, signal });
  } catch (error) {
    errorLog.error('Stopped', errorFacts(error));
    return 1;
  }
}

// The image has it as a script, which cannot await.
void main().then((code) => (process.exitCode = code));
