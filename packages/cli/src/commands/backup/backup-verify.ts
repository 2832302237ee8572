/** `letterlock backup verify`: checks a backup file, offline. @module */
import { readBackupKeys } from '../../backup/backup-keys.ts';
import { checkWithoutKey, describeBackup, explainRefusal, openBackup, requireHash } from '../../backup/read-backup.ts';
import { checkFingerprint } from '../../connection/connect.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { defineCommand } from '../../program/command.ts';

export const backupVerifyCommand = defineCommand({
  description:
    'Decrypts the whole file with the private backup key, and checks it as a restore does. With ' +
    '--trust, the file must also name that fingerprint. The exit status is 8 if the file is damaged, truncated or ' +
    'foreign.',
  arguments: { '<file>': 'the backup file' },
  options: {
    '--checksum-only': "check only the file's structure and checksum, which needs no key and detects accidental damage",
    '--sha256 <hash>': 'require the hash that "letterlock backup" printed',
  },
  examples: {
    'letterlock backup verify nightly.backup --key backup.key':
      'check that the file is intact and that the key opens it',
    'letterlock backup verify nightly.backup --checksum-only': 'check a copy on a machine without the private key',
  },
  async run(context, { arguments: [path = ''], options }) {
    const { signal } = context;
    const { trust } = await context.settings();
    if (trust !== undefined) checkFingerprint(trust);
    const backup = await explainRefusal(path, async () => {
      if (options.checksumOnly) return checkWithoutKey(path, signal);
      const keys = await readBackupKeys(context);
      if (keys.length === 0)
        throw createUsageError(
          'Cannot decrypt the backup: no key is given',
          'give the private backup key with --key, or add --checksum-only',
        );
      using opened = await openBackup(path, keys, signal);
      return opened;
    });
    requireHash(backup, options.sha256);
    const { fingerprint } = backup.header;
    if (trust !== undefined && fingerprint !== trust)
      throw new CommandError('integrity', `Cannot use the backup: its fingerprint is ${fingerprint}, not ${trust}`);
    const { result, rows } = describeBackup(path, backup);
    context.output.result({ ...result, isDecrypted: !options.checksumOnly }, [
      ...rows,
      ['verified', options.checksumOnly ? 'only the checksum' : 'the whole file'],
    ]);
  },
});
