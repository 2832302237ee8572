/** `letterlock envelope inspect`: verifies SecretEnvelopes offline, and describes them for a reviewer. @module */
import { IntegrityError, verifySecretEnvelope, type VerifiedSecretEnvelope } from '@letterlock/client';
import { describeEnvelope, isEncryptedTo } from '../../envelopes/describe-envelope.ts';
import { listManifests, readManifestFile, type Manifest } from '../../envelopes/manifest-file.ts';
import { readPublicKey } from '../../envelopes/public-key.ts';
import { formatSafePath } from '../../errors/displayable-values.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { defineCommand } from '../../program/command.ts';
import type { Row } from '../../terminal/output.ts';

export const envelopeInspectCommand = defineCommand({
  description:
    'Verifies the signature of each SecretEnvelope in a file, and shows its target, its writer, its signing time and ' +
    'who can open it. The command needs no key and no connection, and never shows a value.\n\n' +
    'Anyone can sign an envelope, so compare the writer with spec.writers of the binding. The signature does not ' +
    'cover the list of key names.',
  arguments: { '<file>': 'a YAML or JSON file, or - for standard input' },
  options: { '--public-key <file>': 'also verify that each envelope is encrypted to exactly the keys in this file' },
  examples: {
    'letterlock envelope inspect orders-db.envelope.yaml --public-key letterlock.pub': 'review an envelope',
    'kubectl get secretenvelopes -n shop -o yaml | letterlock envelope inspect -': 'inspect those in a namespace',
  },
  async run(context, { arguments: [path = ''], options }) {
    const keys = options.publicKey === undefined ? undefined : (await readPublicKey(context, options.publicKey)).file;
    const manifests = listManifests(readManifestFile(path), 'SecretEnvelope');
    if (manifests.length === 0) {
      const message = `Cannot inspect ${formatSafePath(path)}: it contains no SecretEnvelope`;
      throw createUsageError(message, 'name a manifest with kind: SecretEnvelope');
    }
    const envelopes = manifests.map((manifest, index) =>
      verify(manifest, manifests.length === 1 ? '' : ` (number ${index + 1} in the file)`),
    );
    const other = keys && envelopes.find((envelope) => !isEncryptedTo(envelope, keys));
    if (other !== undefined) {
      throw new CommandError(
        'integrity',
        `Cannot accept the SecretEnvelope for ${other.secret} of ${other.namespace}/${other.binding}: it is not encrypted to exactly the keys in the public key file`,
        'leave out --public-key to see who can open it; if the keys have changed, create the envelope again',
      );
    }
    const rows = envelopes.flatMap((envelope, index): readonly Row[] => [
      ...(index === 0 ? [] : [['', ''] as const]),
      ...describeEnvelope(context, envelope, keys?.keyHeldBy),
    ]);
    context.output.result({ envelopes: envelopes.map((envelope) => ({ ...envelope })) }, rows);
  },
});

function verify(manifest: Manifest, position: string): VerifiedSecretEnvelope {
  try {
    return verifySecretEnvelope(manifest);
  } catch (error) {
    if (!(error instanceof IntegrityError)) throw error;
    const next = 'restore the file from Git, or create the envelope again';
    throw new CommandError('integrity', `${error.message}${position}`, next, error);
  }
}
