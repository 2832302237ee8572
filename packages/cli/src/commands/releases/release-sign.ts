/** `letterlock release sign`: signs the list of a release's images, without contacting the service. @module */
import { signRelease } from '@letterlock/crypto';
import { limits, releaseVersion, translateProblem } from '@letterlock/protocol';
import { stringify } from 'yaml';
import { readIdentity } from '../../connection/connect.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { checkTarget, writeFileAtomically } from '../../files/write-file.ts';
import { requireOption } from '../../identities/other-identities.ts';
import { defineCommand } from '../../program/command.ts';
import { readDigests } from '../../releases/read-digests.ts';
import { parseReleaseNumber } from '../../releases/release-options.ts';

export const releaseSignCommand = defineCommand({
  description:
    'Signs the digests of the server image and the agent image with the release key that --key names. A release key ' +
    'is an ordinary key from "letterlock key generate", or a key on a smart card. The command prints the signed ' +
    'release, which is the chart value release.images.\n\n' +
    'Once a quorum has approved the key, an upgrade to the release needs no admin. Anyone who holds the release key and ' +
    "can change the server's pods can therefore obtain the keys of the service.\n\n" +
    'Give every digest of each image, beginning with the digest by which it is pulled. "letterlock image digests" ' +
    'prints them in that order, and you can give a file with its output instead.',
  options: {
    '--number <number>': 'the number of the release; give each release a higher number than the one before',
    '--release-version <version>': 'the version of the release, such as 1.4.0; it is only displayed',
    '--server-digest <digest...>': 'all digests of the server image, or a file that lists them',
    '--agent-digest <digest...>': 'all digests of the agent image, or a file that lists them',
    '--former-agent-digest <digest...>':
      'digests of earlier agent images to list too, for pods that were created before releases were signed',
    '--values <file>': 'also write Helm values with the signed release and the digests of both images',
    '--force': 'replace the file that --values names',
  },
  examples: {
    'letterlock release sign --key release.key --number 12 --release-version 1.4.0 --server-digest server.digests --agent-digest agent.digests --values release.yaml':
      'sign a release, and write the values for "helm upgrade"',
  },
  async run(context, { options }) {
    const n = parseReleaseNumber(requireOption(options.number, '--number', 'the number of the release'), '--number');
    const version = translateProblem(
      () =>
        releaseVersion(requireOption(options.releaseVersion, '--release-version', 'the version of the release'), ''),
      () =>
        createUsageError(
          'Cannot use --release-version: a version has at most 64 letters, digits, dots, hyphens, underscores and plus signs',
          'for example: --release-version 1.4.0',
        ),
    );
    const server = requireDigests(options.serverDigest, 'server');
    const currentAgent = requireDigests(options.agentDigest, 'agent');
    const agent = [
      ...new Set([...currentAgent, ...readDigests(options.formerAgentDigest ?? [], '--former-agent-digest')]),
    ];
    if (Math.max(server.length, agent.length) > limits.releaseDigests) {
      throw createUsageError(
        `Cannot sign the release: it can list at most ${limits.releaseDigests} server digests and ${limits.releaseDigests} agent digests`,
        'leave out the platforms on which no node runs',
      );
    }
    if (server.some((digest) => agent.includes(digest))) {
      throw createUsageError(
        'Cannot sign the release: the same digest is given for the server and for the agent',
        'they are different images, so check --server-digest and --agent-digest',
      );
    }
    if (options.values !== undefined) checkTarget(options.values, options.force);
    const { signingKey } = await readIdentity(context);
    const release = signRelease(signingKey, { agent, iat: context.now(), n, server, version });
    if (options.values !== undefined) {
      const values = {
        release: { images: release },
        image: toImageValues(server),
        agent: { image: toImageValues(currentAgent) },
      };
      const text = `# Letterlock release ${n} (${version}), from "letterlock release sign"\n${stringify(values, { lineWidth: 0 })}`;
      writeFileAtomically(options.values, text, { isReplacing: options.force, mode: 0o644 });
    }
    const key = signingKey.thumbprint;
    context.output.result({ release, number: n, version, key, server, agent }, [['', release]]);
    context.output.note(`Signed release ${n} (${version}) with the key ${key}`);
  },
});

function requireDigests(values: readonly string[] | undefined, image: 'server' | 'agent'): readonly string[] {
  const option = `--${image}-digest`;
  requireOption(values?.[0], option, `the digests of the ${image} image`);
  return readDigests(values ?? [], option);
}

function toImageValues([digest, ...platformDigests]: readonly string[]): object {
  return { digest, platformDigests };
}
