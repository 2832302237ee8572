/**
 * The log: constant sentences with facts as fields, one JSON object a line. It holds no header, body or key, and no text of an error that could quote one.
 * @module
 */
import { escapeJson } from '@letterlock/protocol';
import { pino, type DestinationStream, type Logger } from 'pino';
import type { Config } from '../config/config.ts';
import { StandardOutput } from '../audit/standard-output.ts';
import { describeError } from './describe-error.ts';

/** The second net: the first is that secrets are SecretBytes and that no code logs headers or bodies. */
const redactedNames = [
  'authorization',
  'headers',
  'body',
  'jws',
  'proof',
  'token',
  'share',
  'key',
  'secret',
  'payload',
];

/** Makes the log of the process. @param destination - default: standard output, for itself alone */
export function createLog(
  level: Config['log']['level'],
  destination: DestinationStream = new StandardOutput(),
): Logger {
  return pino(
    {
      level,
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      hooks: { streamWrite: escapeJson },
      serializers: { error: describeError },
      redact: { paths: redactedNames.flatMap((name) => [name, `*.${name}`]), censor: '[redacted]' },
    },
    destination,
  );
}
