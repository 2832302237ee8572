/** `letterlock receipt`: verifies the signed receipt of a one-time secret, without contacting the service. @module */
import { importVerifyingKey, verifyReceipt } from '@letterlock/crypto';
import { toUtf8, translateProblem, type ProblemError } from '@letterlock/protocol';
import { resolveExpectedFingerprint } from '../../connection/connect.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { readStream, readTextFile } from '../../files/read-file.ts';
import { describeState, type ReceiptFile } from '../../wraps/receipts.ts';
import { formatTime } from '../../terminal/time-text.ts';
import { defineCommand } from '../../program/command.ts';

const maxBytes = 65_536;

export const receiptCommand = defineCommand({
  description:
    "A receipt is the service's signed statement of the state of a one-time secret. Give this command a file " +
    'that "wrap" or "lookup" wrote with --receipt, or their JSON output. The signing key must have the ' +
    'fingerprint given with --trust, or the pinned one. The exit status is 8 if the receipt is not valid.',
  arguments: { '<file>': 'the receipt file, or - for standard input' },
  examples: {
    'letterlock receipt db.receipt --trust KWYlWrz4ZyBmLN7j6_dFpeLI0DFzpiW6ZmGVYxVxPyI':
      'verify that the service with this fingerprint signed the receipt',
    'letterlock lookup iTM3E3-mXIFyJ2MKOjYShQ -o json | letterlock receipt -':
      'verify the receipt in the JSON output of "lookup"',
  },
  async run(context, { arguments: [path = '-'] }) {
    const text =
      path === '-'
        ? new TextDecoder().decode(toUtf8(await readStream(context.input, maxBytes, 'the receipt')))
        : readTextFile(path, maxBytes, 'the receipt');
    const { receipt, instanceKey } = parseReceiptFile(text);
    const fingerprint = await resolveExpectedFingerprint(context);
    const key = translateProblem(
      () => importVerifyingKey(instanceKey),
      rejectReceipt('the public key in its instanceKey field cannot be used'),
    );
    if (key.thumbprint !== fingerprint) {
      throw new CommandError(
        'integrity',
        `Cannot accept the receipt: it is signed by ${key.thumbprint}, not by the expected ${fingerprint}`,
        "ask the service's operator which fingerprint is correct; for a receipt from before a rotation of the instance key, give the earlier fingerprint with --trust",
      );
    }
    const claims = translateProblem(() => verifyReceipt(receipt, key), rejectReceipt('its signature is not valid'));
    context.output.result(
      {
        isValid: true,
        id: claims.id,
        state: claims.st,
        at: claims.at,
        revision: claims.rev,
        envelopeHash: claims.eh,
        fingerprint,
      },
      [
        ['receipt', 'valid'],
        ['state', describeState(claims)],
        ['id', claims.id],
        ['since', formatTime(claims.at)],
        ['envelope', claims.eh],
        ['signed by', fingerprint],
      ],
    );
  },
});

function parseReceiptFile(text: string): ReceiptFile {
  try {
    const { receipt, instanceKey } = JSON.parse(text) as Partial<ReceiptFile>;
    if (typeof receipt === 'string' && typeof instanceKey === 'object' && instanceKey !== null)
      return { receipt, instanceKey };
  } catch {
    // Invalid JSON gets the same error as JSON of the wrong shape.
  }
  throw createUsageError(
    'Cannot read the receipt: it is not a JSON object with receipt and instanceKey',
    'write it with "letterlock lookup ID --receipt FILE"',
  );
}

function rejectReceipt(why: string): (problem: ProblemError) => CommandError {
  return (problem) => new CommandError('integrity', `Cannot accept the receipt: ${why}`, 'it proves nothing', problem);
}
