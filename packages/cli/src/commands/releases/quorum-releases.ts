/** `letterlock quorum release-key` and `min-release`: decide which signed releases replicas unseal. @module */
import { quorumOptions, signWithQuorum } from '../../admin/operations.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { defineCommand } from '../../program/command.ts';
import { parseReleaseNumber, readReleaseKeys } from '../../releases/release-options.ts';

const inTurn =
  'The change needs a quorum of admins. Each of them runs the same command in turn, and passes the signature file ' +
  'to the next.';

export const quorumReleaseKeyCommand = defineCommand({
  description:
    'A running replica unseals a new one whose image is in a release that an approved key signed. Anyone who holds ' +
    "an approved key and can change the server's pods can therefore obtain the keys of the service. Withdrawing a key " +
    'stops no running replica. Unsealers, keepers and admins pin release keys themselves, and this command does not ' +
    `change their pins.\n\n${inTurn}`,
  arguments: {
    '<action>': 'approve or withdraw',
    '<fingerprint>': 'the fingerprint of the release key, which its holder prints with "letterlock key show"',
  },
  options: quorumOptions,
  examples: {
    'letterlock quorum release-key approve FINGERPRINT --file release-key.signed --key alice.key':
      'sign as the first admin; the next admin runs the same command with the file and their own key',
  },
  async run(context, { arguments: [action, fingerprint = ''], options }) {
    if (action !== 'approve' && action !== 'withdraw')
      throw createUsageError(
        'Cannot change the release keys: the action is not known',
        'choose from: approve, withdraw',
      );
    const [id = ''] = readReleaseKeys([fingerprint], 'the fingerprint');
    const rows = [[action === 'approve' ? 'approved' : 'withdrawn', id]] as const;
    await signWithQuorum(context, options, { name: `release_key.${action}`, args: { id }, rows });
  },
});

export const quorumMinReleaseCommand = defineCommand({
  description:
    'Replicas then refuse to unseal a signed release with a lower number, so nobody can roll back to a release with a ' +
    'known flaw. The number can never be lowered. Upgrade first, because the service refuses a number above that of ' +
    'its own release. Running unsealers learn the number from the service.\n\n' +
    'Images on the allowlist have no number, and that list begins with the first image ' +
    `that you installed. The command therefore also empties the allowlist.\n\n${inTurn}`,
  arguments: { '<number>': 'the lowest release number to accept' },
  options: { '--keep-images': 'leave the allowlist unchanged, so that its images stay accepted', ...quorumOptions },
  examples: {
    'letterlock quorum min-release 12 --file min-release.signed --key alice.key':
      'sign as the first admin; the next admin runs the same command with the file and their own key',
  },
  async run(context, { arguments: [text = ''], options }) {
    const n = parseReleaseNumber(text, 'the number');
    const args = options.keepImages ? { keep_images: true, n } : { n };
    const rows = [
      ['lowest number', String(n)],
      ['allowlist', options.keepImages ? 'unchanged' : 'emptied'],
    ] as const;
    await signWithQuorum(context, options, { name: 'min_release.raise', args, rows });
  },
});
