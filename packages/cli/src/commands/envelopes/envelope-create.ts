/** `letterlock envelope create`: encrypts and signs a SecretEnvelope, offline or from a stored version. @module */
import { verifySecretEnvelope } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import { holderOptions } from '../../binding-change/resolve-holders.ts';
import { createOffline } from '../../envelopes/create-offline.ts';
import { describeEnvelope } from '../../envelopes/describe-envelope.ts';
import { formatYaml, openEnvelopeFile } from '../../envelopes/envelope-file.ts';
import { exportVersion } from '../../envelopes/export-version.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { requireOption } from '../../identities/other-identities.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import { namespaceOption } from '../../kubernetes/namespace.ts';
import { defineCommand, type OptionValues } from '../../program/command.ts';
import { resolveBindingSecret } from '../../secrets/binding-names.ts';
import { valueOptions } from '../../secrets/secret-values.ts';

const options = {
  '--binding <namespace/name>': 'the SecretBinding; it need not exist yet, except with --from-version',
  '--public-key <file>': 'the file from "letterlock envelope key" to encrypt to; needs no connection',
  '--from-version <number>': 'start from the values of this stored version, or of "latest"; needs a connection',
  ...valueOptions,
  '--remove <key...>': 'with --from-version: leave out these keys',
  '--out <file>':
    "write this file, or replace the spec of this secret's SecretEnvelope in it; default: standard output",
  ...holderOptions,
  ...namespaceOption,
  ...clusterOptions,
} as const;

export const envelopeCreateCommand = defineCommand({
  description:
    'Prints a SecretEnvelope, which holds the encrypted values of one secret and can be committed to Git. When the ' +
    "envelope is applied, the service stores it as the secret's next version, if the binding lists your key as a " +
    'writer. An envelope is valid for only one namespace, binding and secret.\n\n' +
    'With --public-key, the command works offline, and you give a value for every key of the secret.\n\n' +
    'With --from-version, the command signs the values of a stored version again without showing them, and any ' +
    'values that you give replace single keys. Use it after a Git revert, to put a directly written value into Git, ' +
    'to change one key, or to move to a rotated envelope key. With keyHeldBy: Pod or Reader, you must also be one of ' +
    'the keepers or recipients. Nothing is stored until the envelope is applied.',
  arguments: { '<secret>': "the secret's name in the binding" },
  options,
  outputFormats: ['yaml'],
  examples: {
    'letterlock envelope create db --binding shop/orders-db --public-key letterlock.pub --generate password:32 --out db.yaml':
      'encrypt a generated password offline',
    'letterlock envelope create db --binding shop/orders-db --from-version latest --generate password:32 --out db.yaml':
      'change one key, and keep the others',
    'letterlock envelope create db --binding shop/orders-db --from-version 3': 'sign the values of version 3 again',
  },
  async run(context, { arguments: [secret = ''], options: flags }) {
    const { output } = context;
    const { out, publicKey, fromVersion } = flags;
    checkCombination(flags);
    const binding = requireOption(flags.binding, '--binding', 'the SecretBinding as NAMESPACE/NAME');
    const place = await resolveBindingSecret('create the envelope', binding, secret, flags);
    const file = out === undefined ? undefined : openEnvelopeFile(out, place);
    const creating =
      publicKey === undefined
        ? exportVersion(context, place, { ...flags, fromVersion: fromVersion! }, file?.previous)
        : createOffline(context, place, { ...flags, publicKey }, file?.previous);
    const { envelope, keyHeldBy } = await creating.catch((error: unknown) => {
      if (!isProblemError(error) || error.reason !== 'secret_envelope_size') throw error;
      const next = `split the values over several secrets, or write them directly with "letterlock secret write ${place.secret} --binding ${place.namespace}/${place.binding}"`;
      throw new CommandError('usage', error.message, next, error);
    });
    const verified = verifySecretEnvelope(envelope);
    const rows = describeEnvelope(context, verified, keyHeldBy);
    if (file !== undefined) {
      file.write(envelope);
      output.result({ file: out, ...verified }, [['file', out], ...rows]);
      return;
    }
    if (output.isJson) output.jsonLine(JSON.stringify(envelope));
    else output.text(formatYaml(envelope));
    output.noteRows(rows);
  },
});

function checkCombination({ publicKey, fromVersion, remove, to, trustWriter }: OptionValues<typeof options>): void {
  if (publicKey === undefined && fromVersion === undefined) {
    throw createUsageError(
      'Cannot create the envelope: give --public-key or --from-version',
      'write a public key file with "letterlock envelope key --out letterlock.pub", or start from the stored values with "--from-version latest"',
    );
  }
  if (publicKey === undefined) return;
  const [other] = Object.entries({
    '--from-version': fromVersion,
    '--remove': remove,
    '--to': to,
    '--trust-writer': trustWriter,
  }).filter(([, value]) => value !== undefined);
  if (other === undefined) return;
  throw createUsageError(
    `Cannot use ${other[0]} with --public-key`,
    'an offline envelope has exactly the values that you give, for the keys in the file; to start from stored values, give --from-version without --public-key',
  );
}
