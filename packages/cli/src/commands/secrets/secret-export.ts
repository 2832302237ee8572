/** `letterlock secret export`: writes the secrets that the caller can read to a file for `secret import`. @module */
import { fstatSync } from 'node:fs';
import { isatty } from 'node:tty';
import type { SecretBytes } from '@letterlock/client';
import { connect } from '../../connection/connect.ts';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { chooseDelivery, deliverRereadable, refuseContentInJson } from '../../files/content-destination.ts';
import { defineCommand } from '../../program/command.ts';
import { findSelected, parseSelection } from '../../secret-folders/list-below.ts';
import {
  countSecrets,
  describeUnreadable,
  describeUnverified,
  processSecrets,
  refuseIfUnverified,
} from '../../secret-folders/many-secrets.ts';
import { formatExportEntry, formatExportFile } from '../../secret-transfer/export-file.ts';

export const secretExportCommand = defineCommand({
  description:
    'Decrypts the latest version of every secret at and below the path, and writes one JSON file that ' +
    '"letterlock secret import FILE" accepts. The file is not encrypted. It holds binary values, file names, media ' +
    'types and expiry times, but no readers and no older versions. Nothing is written unless the export finishes.\n\n' +
    'A warning names each secret that you can list but not read. If a secret fails verification, the others are ' +
    'exported, and the exit status is 8. One-time secrets and the secrets of SecretBindings are never opened or exported.',
  arguments: { '[path]': 'the folder or secret to export; default: everything' },
  options: {
    '--out <file>': 'write to a file, mode 0600; default: standard output, unless it is a terminal',
    '--force': 'replace the file',
  },
  examples: {
    'letterlock secret export team-a --out team-a.json': 'export a folder',
    'letterlock secret export team-a | letterlock secret import - --path team-b': 'copy a folder without a file',
  },
  async run(context, { arguments: [input], options }) {
    const { output, signal } = context;
    const selection = parseSelection(input);
    refuseContentInJson(context, 'export', options.out);
    if (options.out === undefined && isatty(1))
      throw createUsageError('Cannot export: standard output is a terminal', 'name a file with --out, or use a pipe');
    using delivery = chooseDelivery(context, { ...options, raw: false, ack: false });
    using connected = await connect(context);
    const listed = (await findSelected(context, connected, selection)).filter(
      ({ state, hasOlderVersions }) => state !== 'DESTROYED' || hasOlderVersions,
    );
    const entries = new Map<string, SecretBytes>();
    const reasons = new Map<string, string>();
    let unverified = 0;
    try {
      await processSecrets(context, { what: 'Exporting', isResumable: false }, listed, async ({ path }) => {
        try {
          using read = await connected.client.readSecret(path, { signal });
          entries.set(path, formatExportEntry(path, read));
        } catch (error) {
          const unreadable = describeUnreadable(error);
          const reason = unreadable ?? describeUnverified(error);
          if (reason === undefined) throw error;
          if (unreadable === undefined) unverified += 1;
          reasons.set(path, reason);
        }
      });
      const skipped = listed
        .filter(({ path }) => reasons.has(path))
        .map(({ path }) => ({ path, reason: reasons.get(path)! }));
      for (const { path, reason } of skipped) output.warnEachTime(`${path} is not exported: ${reason}.`);
      if (entries.size === 0) {
        refuseIfUnverified(unverified);
        throw new CommandError(
          'denied',
          'Cannot export: you can read none of these secrets',
          'ask a reader to share them, or to export them',
        );
      }
      using file = formatExportFile(
        selection.path ?? '',
        listed.flatMap(({ path }) => entries.get(path) ?? []),
      );
      if (delivery.file === undefined && isOutputOpenToOthers())
        output.warn('Other users can read the file on standard output. Run "chmod 600" on it, or use --out.');
      await deliverRereadable(delivery, file.expose());
      if (delivery.file === undefined) output.note(`Exported ${countSecrets(entries.size)}.`);
      else {
        output.result({ file: delivery.file, exported: entries.size, skipped }, [
          ['file', delivery.file],
          ['exported', countSecrets(entries.size)],
          ['skipped', skipped.length === 0 ? undefined : countSecrets(skipped.length)],
        ]);
        output.note('The file is not encrypted. Delete it when you no longer need it.');
      }
      refuseIfUnverified(unverified);
    } finally {
      for (const entry of entries.values()) entry[Symbol.dispose]();
    }
  },
});

/** Checks whether the shell has redirected standard output to a file that the group or other users may read. */
function isOutputOpenToOthers(): boolean {
  const stats = fstatSync(1);
  return stats.isFile() && (stats.mode & 0o044) !== 0;
}
