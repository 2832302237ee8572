/**
 * Signs and sends admin operations. If an operation needs a quorum, the admins pass a file around and each adds a
 * signature to it.
 * @module
 */
import type { OperationOutcome, RunningOperation } from '@letterlock/client';
import { readOperation } from '@letterlock/crypto';
import { lifetimes, limits, type OperationArguments } from '@letterlock/protocol';
import { existsSync } from 'node:fs';
import { connectAsAdmin } from '../connection/admin-route.ts';
import type { Connected } from '../connection/connect.ts';
import { clusterOptions } from '../kubernetes/kubectl.ts';
import type { Context } from '../program/context.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { readTextFile } from '../files/read-file.ts';
import { checkTarget, writeFileAtomically } from '../files/write-file.ts';
import type { Result, Row } from '../terminal/output.ts';
import { requireOption } from '../identities/other-identities.ts';
import { parseLifetime } from '../terminal/time-text.ts';
import type { OptionValues } from '../program/command.ts';

/**
 * Signs and sends an admin operation. If the operation took effect, prints `operation.rows`. If more admins must sign
 * first, prints the number of signatures collected so far.
 */
export async function operate<N extends RunningOperation>(
  context: Context,
  connected: Connected,
  operation: Operation<N> & { readonly progressLabel: string },
): Promise<void> {
  const { result, rows } = await sendOperation(context, connected, operation);
  context.output.result(result, rows);
}

/** The output to print for one admin operation: `result` for JSON output, and `rows` for text output. */
export interface OperationReport {
  readonly result: Result;
  readonly rows: readonly Row[];
}

/** Signs and sends an admin operation, and returns the output to print. */
export async function sendOperation<N extends RunningOperation>(
  context: Context,
  { client }: Connected,
  { name, args, progressLabel, rows }: Operation<N> & { readonly progressLabel: string },
): Promise<OperationReport> {
  const outcome = await context.progress(progressLabel, client.operate(name, args, { signal: context.signal }));
  return {
    result: { ...args, ...outcome },
    rows: outcome.isDone
      ? rows
      : [['waiting', `${outcome.have} of ${outcome.k} signatures; more admins must run the same command`]],
  };
}

/** The options of the commands that need a quorum of admins. */
export const quorumOptions = {
  '--file <file>':
    'file that collects the signatures; the first admin creates the file and passes it to the next admin',
  '--for <duration>': 'how long the other admins have to sign, at most 7d; default: 24h',
  ...clusterOptions,
} as const;

const maxFileBytes = limits.operationsPerRequest * (limits.operationBytes + 1);

export interface Operation<N extends RunningOperation> {
  readonly name: N;
  readonly args: OperationArguments<N>;
  /** The lines to print once the operation has taken effect. */
  readonly rows: readonly Row[];
}

/**
 * Adds this admin's signature to the signature file, and sends all signatures in the file to the service. The operation
 * takes effect once a quorum of admins has signed. Each admin signs the operation that their own command line
 * describes, and never an operation that was merely read from the file.
 * @throws A usage error if the file holds signatures for a different operation.
 */
export async function signWithQuorum<N extends RunningOperation>(
  context: Context,
  options: OptionValues<typeof quorumOptions>,
  { name, args, rows }: Operation<N>,
): Promise<void> {
  const file = requireOption(options.file, '--file', "the file that collects the admins' signatures");
  const signatures = openSignatureFile(file, options.for);
  using connected = await connectAsAdmin(context, options);
  const { outcome } = await addSignature(context, connected, signatures, { name, args });
  context.output.result(
    { op: name, ...args, file, ...outcome },
    outcome.isDone
      ? rows
      : [
          ['waiting', `${outcome.have} of ${outcome.k} signatures`],
          ['next', `give ${file} to another admin, who runs the same command with it`],
        ],
  );
}

/** A signature file, and the lifetime of the operation if this admin is the first to sign. */
export interface SignatureFile {
  readonly file: string;
  readonly before: readonly string[];
  readonly expiresInSeconds: number;
}

/**
 * Reads the signature file if it exists.
 * @param lifetime - The value of --for.
 * @throws A usage error if the lifetime or the file is invalid, or if the file cannot be written.
 */
export function openSignatureFile(file: string, lifetime = '24h'): SignatureFile {
  const expiresInSeconds = parseLifetime(lifetime, '--for', lifetimes.operationMaximum);
  const before = existsSync(file) ? readSignatures(file) : [];
  checkTarget(file, true);
  return { file, before, expiresInSeconds };
}

/**
 * Adds this admin's signature to a signature file, and sends all of its signatures to the service.
 * @returns The service's response, and the ids of the signers.
 */
export async function addSignature<N extends RunningOperation>(
  context: Context,
  connected: Connected,
  { file, before, expiresInSeconds }: SignatureFile,
  { name, args }: Omit<Operation<N>, 'rows'>,
): Promise<{ readonly outcome: OperationOutcome; readonly signers: readonly string[] }> {
  const { client, identity } = connected;
  const { signal } = context;
  const [first] = before;
  const others = before.filter((jws) => findSigner(jws) !== identity.id);
  const own =
    first === undefined
      ? await client.signOperation(name, args, { expiresInSeconds, signal })
      : await client.cosignOperation(name, args, first, { signal }).catch((error: unknown) => {
          if (!(error instanceof RangeError)) throw error;
          throw createUsageError(
            `${error.message}: ${file}`,
            'check that all admins run the same command, or start again with a new file',
          );
        });
  const signed = [...others, own];
  // Save the signatures to the file before sending them to the service. If the response is lost and the admin runs the
  // command again, it then resends the same signed operation from the file, instead of signing a new operation.
  writeFileAtomically(file, `${signed.join('\n')}\n`, { isReplacing: true, mode: 0o644 });
  const outcome = await context.progress('Sending', client.submitOperations(signed, { signal }));
  return { outcome, signers: signed.flatMap((jws) => findSigner(jws) ?? []) };
}

function readSignatures(file: string): readonly string[] {
  const lines = readTextFile(file, maxFileBytes, 'the signatures')
    .split('\n')
    .map((line) => line.trim())
    .filter(Boolean);
  if (lines.length === 0 || lines.some((line) => findSigner(line) === undefined)) {
    throw createUsageError(
      `Cannot use ${file}: it is not a file of admin signatures`,
      'give --file the signature file from the previous admin, or a new file name to start again',
    );
  }
  return lines;
}

/** Returns the id of the admin who signed an operation, or undefined if `jws` is not a signed operation. */
function findSigner(jws: string): string | undefined {
  try {
    return readOperation(jws).jws.header.kid;
  } catch {
    return undefined;
  }
}
