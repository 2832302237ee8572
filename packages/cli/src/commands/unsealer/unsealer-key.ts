/** `letterlock unsealer init` and `letterlock unsealer encrypt-key`: create an unsealer's key files. @module */
import { join } from 'node:path';
import { createIdentity } from '@letterlock/client';
import { readIdentity, readKeys } from '../../connection/connect.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { quotePathForShell } from '../../errors/shell-word.ts';
import { createSelfSignedPem, isAdminName } from '../../files/admin-files.ts';
import { writeKeyFile } from '../../files/key-file.ts';
import { checkTarget, writeFileAtomically } from '../../files/write-file.ts';
import { requireOption } from '../../identities/other-identities.ts';
import { isCardUri } from '../../pkcs11/pkcs11-uri.ts';
import { defineCommand } from '../../program/command.ts';
import { parseKmsKey, writeEncryptedKey } from '../../unsealer/encrypted-key.ts';

/** The service never checks the expiry of an unsealer's certificate. */
const certificateSeconds = 10 * 365 * 86_400;
const exampleArn = 'arn:aws:kms:eu-west-1:111122223333:alias/letterlock-unsealer';

export const unsealerInitCommand = defineCommand({
  description:
    "Writes an unsealer's private key and its self-signed certificate. Once a quorum of admins has authorised the " +
    'certificate, the key can unseal the service alone. The key plus a backup of the store is then as powerful as ' +
    'a quorum of admins, so never store the two together. Whoever has the key can also get the key-encryption key ' +
    'from any server that they can reach, without a backup.\n\n' +
    'With --kms-key, the key is written only in encrypted form. With --token, the key stays on a PKCS#11 token, ' +
    'and only the certificate is written.',
  options: {
    '--name <name>': "the unsealer's name, which is also the name of the files; default: unsealer",
    '--folder <folder>': 'folder to write the files to; default: the current folder',
    '--kms-key <arn>': 'encrypt the key with this AWS KMS key or alias, and write it to NAME.kms.json',
    '--token <uri>': 'the pkcs11: URI of an existing key to use',
  },
  examples: {
    'letterlock unsealer init': 'write unsealer.key and unsealer.crt',
    [`letterlock unsealer init --kms-key ${exampleArn}`]: 'write unsealer.kms.json and unsealer.crt',
  },
  async run(context, { options: { name = 'unsealer', folder = '.', kmsKey: arn, token } }) {
    if (!isAdminName(name))
      throw createUsageError('Cannot use --name: it must be usable as a file name', 'use letters, digits and . _ - @');
    if (token !== undefined && (arn !== undefined || !isCardUri(token)))
      throw createUsageError('Cannot use --token: it needs a pkcs11: URI, and cannot be combined with --kms-key');
    const kmsKey = arn === undefined ? undefined : parseKmsKey(arn);
    const certificateFile = join(folder, `${name}.crt`);
    const keyFile = token === undefined ? join(folder, `${name}.${kmsKey ? 'kms.json' : 'key'}`) : undefined;
    for (const path of [keyFile ?? [], certificateFile].flat())
      checkTarget(path, false, 'choose another --name or --folder');
    const identity =
      token === undefined
        ? createIdentity({ signingKind: 'P-256', isSingleKey: true })
        : await readKeys(context, token);
    const certificate = createSelfSignedPem(identity.signingKey, name, context.now(), certificateSeconds);
    if (keyFile !== undefined) {
      if (kmsKey === undefined) writeKeyFile(keyFile, identity, false);
      else await writeEncryptedKey(keyFile, identity, kmsKey, context.signal);
    }
    writeFileAtomically(certificateFile, certificate, { mode: 0o644 });
    context.output.result({ id: identity.id, key: keyFile, certificate: certificateFile }, [
      ['id', identity.id],
      ['key', keyFile && `${keyFile} (with a backup or a reachable server, this key yields the key-encryption key)`],
      ['certificate', certificateFile],
      ['next', `a quorum of admins must run: letterlock quorum add-unsealer ${quotePathForShell(certificateFile)}`],
    ]);
  },
});

export const unsealerEncryptKeyCommand = defineCommand({
  description:
    'Encrypts the key file that --key names with AWS KMS, for "letterlock unsealer run --encrypted-key FILE". The ' +
    'command uses the AWS credentials of its environment, and needs the permission kms:Encrypt. It does not ' +
    'delete the plain key file.',
  options: {
    '--kms-key <arn>': 'the ARN of a symmetric AWS KMS key, or of its alias',
    '--out <file>': 'the file to write; default: unsealer.kms.json',
  },
  examples: {
    [`letterlock unsealer encrypt-key --key unsealer.key --kms-key ${exampleArn}`]: 'write unsealer.kms.json',
  },
  async run(context, { options: { kmsKey: arn, out = 'unsealer.kms.json' } }) {
    const kmsKey = parseKmsKey(requireOption(arn, '--kms-key', 'the ARN of an AWS KMS key'));
    checkTarget(out, false, 'name another file with --out');
    if (isCardUri((await context.settings()).keyPath ?? ''))
      throw createUsageError('Cannot encrypt the key: it is on a PKCS#11 token, which never reveals it');
    const identity = await readIdentity(context);
    await writeEncryptedKey(out, identity, kmsKey, context.signal);
    context.output.result({ id: identity.id, key: out }, [
      ['id', identity.id],
      ['encrypted key', out],
      ['next', 'delete the plain key file once the unsealer runs with --encrypted-key'],
    ]);
  },
});
