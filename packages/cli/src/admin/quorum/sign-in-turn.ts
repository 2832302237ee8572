/** Signs an operation on the admins or unsealers, and says who has signed and what the next admin must type. @module */
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import type { QuorumStatus, RunningOperation } from '@letterlock/client';
import { readCertificate } from '@letterlock/crypto';
import { canonicalize, decodeBase64url, type OperationArguments } from '@letterlock/protocol';
import type { Connected } from '../../connection/connect.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { quoteForShell } from '../../errors/shell-word.ts';
import { suggestToAdmin } from '../../errors/suggested-commands.ts';
import { readAdminCertificates, type AdminCertificate } from '../../files/admin-files.ts';
import type { OptionValues } from '../../program/command.ts';
import type { Context } from '../../program/context.ts';
import type { Row } from '../../terminal/output.ts';
import { confirm } from '../../terminal/prompt.ts';
import { addSignature, openSignatureFile, quorumOptions, type OperationReport } from '../operations.ts';
import { formatNames } from './describe-quorum.ts';

const minRsaBits = 3072;

/** The options of the commands that use `signInTurn`. */
export const turnOptions = {
  ...quorumOptions,
  '--file <file>':
    'file that collects the signatures, which each admin passes to the next; default: a file in the current folder whose name is derived from the operation',
  '--yes': 'sign without a confirmation; without a terminal, the command never asks',
} as const;

export interface TurnOperation<N extends RunningOperation> {
  readonly name: N;
  readonly args: OperationArguments<N>;
  /** The words after `letterlock` with which the next admin signs the same operation, quoted for a shell. */
  readonly words: string;
  /** The other files that the next admin needs. */
  readonly attachments: readonly string[];
  /** The rows that describe the operation, and its risks. The admin sees both before signing. */
  readonly preview: { readonly rows: readonly Row[]; readonly risks: readonly string[] };
}

/** The result of one admin's turn. The rows say who has signed and, if more admins must sign, what they must type. */
export interface Turn extends OperationReport {
  readonly isDone: boolean;
  readonly file: string;
}

/** Asks for confirmation at a terminal, adds this admin's signature to the signature file, and sends the file's signatures to the service. */
export async function signInTurn<N extends RunningOperation>(
  context: Context,
  connected: Connected,
  { admins }: QuorumStatus,
  options: OptionValues<typeof turnOptions>,
  { name, args, words, attachments, preview }: TurnOperation<N>,
): Promise<Turn> {
  // The name depends on the operation, so that a file from an earlier change is not in the way.
  const digest = createHash('sha256').update(connected.fingerprint).update(canonicalize(args)).digest('hex');
  const file = options.file ?? `${name.replace('.', '-')}-${digest.slice(0, 8)}.signed`;
  const signatures = openSignatureFile(file, options.for);
  for (const risk of preview.risks) context.output.warn(risk);
  if (context.terminal.isInteractive && !options.yes)
    await confirmOperation(context, preview.rows, attachments.length > 0);
  const { outcome, signers } = await addSignature(context, connected, signatures, { name, args });
  const result = { op: name, file, signers, ...outcome };
  const signedBy = formatNames(admins, signers);
  if (outcome.isDone) return { isDone: true, file, result, rows: [['signed by', signedBy]] };
  const others = admins.map(({ id }) => id).filter((id) => !signers.includes(id));
  const command = suggestToAdmin(`${words} --file ${quoteForShell(basename(file))}`);
  return {
    isDone: false,
    file,
    result: { ...result, command },
    rows: [
      ['signed by', `${signedBy} (${outcome.have} of ${outcome.k} signatures)`],
      ['next', `give ${[file, ...attachments].join(' and ')} to one of ${formatNames(admins, others)}, who runs:`],
      ['', command],
    ],
  };
}

/**
 * Asks the admin to confirm an operation. The previous signer usually supplies the certificates too, and could put a
 * second key of their own under the expected name.
 */
async function confirmOperation({ terminal }: Context, rows: readonly Row[], addsKeys: boolean): Promise<void> {
  const question = [
    'You are about to sign:',
    ...rows.flatMap(([label, texts = []]) => [texts].flat().map((text) => `  ${label}: ${text}`)),
    addsKeys
      ? 'Anyone can put any name into a certificate. Ask the owner of each added key for its id, and compare the two.'
      : 'Check that you have agreed to this.',
  ];
  if (!(await confirm(terminal, question, 'add --yes'))) throw createUsageError('Nothing was signed');
}

/** Throws unless the user is an admin in force, because any other signature would spoil the signature file. */
export function requireAdmin({ identity }: Connected, { admins }: QuorumStatus): void {
  if (admins.some(({ id }) => id === identity.id)) return;
  throw new CommandError('denied', 'Cannot sign: your key is not that of a current admin', 'ask a current admin');
}

/**
 * Reads the certificates of new admins or unsealers.
 * @throws A usage error if a file has no certificate, or if a share cannot be encrypted to a certificate's key.
 */
export function readShareholders(paths: readonly string[]): readonly AdminCertificate[] {
  return paths.flatMap((path) =>
    readAdminCertificates([path]).map((certificate) => {
      const { key, sealingKey } = readCertificate(decodeBase64url(certificate.der));
      const isShort = key.kind === 'RSA' && (key.keyObject.asymmetricKeyDetails?.modulusLength ?? 0) < minRsaBits;
      if (sealingKey === undefined || isShort) {
        throw createUsageError(
          `Cannot use ${path}: a share cannot be encrypted to its key`,
          `use a P-256 or P-384 key, or an RSA key of at least ${minRsaBits} bits, as "letterlock init admin" creates`,
        );
      }
      return certificate;
    }),
  );
}
