/** `letterlock release status`: shows an admin which server images replicas unseal. @module */
import type { ReleasesResponse } from '@letterlock/protocol';
import { connect } from '../../connection/connect.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import { defineCommand } from '../../program/command.ts';
import type { Row } from '../../terminal/output.ts';
import { formatTime } from '../../terminal/time-text.ts';

export const releaseStatusCommand = defineCommand({
  description:
    'Shows the release keys that a quorum has approved, the lowest accepted release number, the allowlist of server ' +
    'images, and the release of the server that responds. Do not copy a key from this output into the configuration ' +
    'of a keeper or an unsealer, because a compromised service could show its own key.',
  options: clusterOptions,
  examples: { 'letterlock release status --key alice.key': 'show which releases the service accepts' },
  async run(context, { options }) {
    using connected = await connect(context, undefined, { cluster: options });
    const status = await context.progress('Reading', connected.client.releases({ signal: context.signal }));
    const { keys, min, images, running } = status;
    context.output.result({ ...status }, [
      [
        'release key',
        keys.length === 0 ? 'none is approved' : keys.map(({ id, at }) => `${id}, approved ${formatTime(at)}`),
      ],
      ['lowest number', String(min)],
      ['allowlist', images.length === 0 ? 'empty' : images],
      ...formatRunningRows(running),
    ]);
  },
});

function formatRunningRows(running: ReleasesResponse['running']): readonly Row[] {
  if (running === undefined) return [];
  const { image, release, refusal } = running;
  return [
    ['running image', image],
    ['running release', release === undefined ? `none is accepted: ${refusal}` : `${release.n} (${release.version})`],
  ];
}
