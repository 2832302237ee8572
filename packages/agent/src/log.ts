/** The agent's log: one JSON object a line, a constant sentence and facts as fields. Secrets print as [redacted]. @module */
import { escapeJson, isProblemError } from '@letterlock/protocol';
import { logLevels, type LogLevel } from './environment.ts';

export type LogFacts = Readonly<Record<string, unknown>>;
/** `always` writes an `info` line at every log level. It is for the lines that keepers read. */
export type Log = Readonly<Record<LogLevel | 'always', (sentence: string, facts?: LogFacts) => void>>;

/** @param write - takes one line with its end */
export function createLog(o: {
  readonly level: LogLevel;
  readonly write: (line: string) => void;
  readonly now: () => Date;
}): Log {
  const most = logLevels.indexOf(o.level);
  const at =
    (level: LogLevel, isAlways = false) =>
    (sentence: string, facts?: LogFacts) => {
      if (!isAlways && logLevels.indexOf(level) > most) return;
      o.write(`${escapeJson(JSON.stringify({ time: o.now().toISOString(), level, msg: sentence, ...facts }))}\n`);
    };
  return { error: at('error'), warn: at('warn'), info: at('info'), debug: at('debug'), always: at('info', true) };
}

/**
 * Logs an uncaught error as one JSON line, and exits. Node would print its message unescaped. A message can contain text
 * from the service, and a keeper would take a line in that text for the agent's announcement of its key.
 */
export function logUncaughtErrors(
  source: Pick<NodeJS.EventEmitter, 'on'> & { readonly exit: (code: number) => void },
  log: Log,
): void {
  source.on('uncaughtException', (error: unknown) => {
    log.error('Stopped', errorFacts(error));
    source.exit(1);
  });
}

/** What may be said about an error: names, never texts that others wrote. */
export function errorFacts(error: unknown): LogFacts {
  if (isProblemError(error)) return { code: error.code, reason: error.reason, detail: error.detail };
  if (typeof error !== 'object' || error === null) return { code: 'unknown' };
  const { name, code, message } = error as {
    readonly name?: string;
    readonly code?: unknown;
    readonly message?: string;
  };
  const facts = { code: typeof code === 'string' || typeof code === 'number' ? code : name };
  // It quotes what could not be parsed.
  return name === 'SyntaxError' ? facts : { ...facts, detail: message };
}
