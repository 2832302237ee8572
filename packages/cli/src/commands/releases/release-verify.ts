/** `letterlock release verify` and `inspect`: check and show a signed release, without contacting the service. @module */
import { readRelease, verifyRelease, type Release } from '@letterlock/crypto';
import { translateProblem } from '@letterlock/protocol';
import { CommandError, createUsageError } from '../../errors/exit-status.ts';
import { readTextFile } from '../../files/read-file.ts';
import { requireOption } from '../../identities/other-identities.ts';
import { defineCommand } from '../../program/command.ts';
import type { Context } from '../../program/context.ts';
import { chooseReleasePolicy } from '../../releases/release-options.ts';
import { formatTime } from '../../terminal/time-text.ts';

const maxFileBytes = 1_048_576;
const fileArgument = {
  '<file>': 'a file that contains one signed release, such as Helm values or a pod as YAML; - reads standard input',
};

export const releaseVerifyCommand = defineCommand({
  description:
    'Checks a signed release as servers, unsealers and keepers do, and shows it. The command fails if the release is ' +
    'damaged, is signed by another key, or has too low a number. Use it in a pipeline before "helm upgrade".',
  arguments: fileArgument,
  options: {
    '--release-key <fingerprint...>': 'the fingerprints of the trusted release keys',
    '--min-release <number>': 'the lowest accepted release number; default: 1',
  },
  examples: {
    'letterlock release verify release.yaml --release-key FINGERPRINT': 'verify a release before an upgrade',
  },
  async run(context, { arguments: [path = ''], options }) {
    requireOption(options.releaseKey?.[0], '--release-key', 'the fingerprint of the release key that you trust');
    const policy = chooseReleasePolicy(options)!;
    const verdict = verifyRelease(readReleaseFile(path), policy);
    if (!verdict.isAccepted)
      throw new CommandError(
        'integrity',
        `Cannot trust the release: ${verdict.says}`,
        'do not deploy it, and ask its signer',
      );
    printRelease(context, verdict.release);
  },
});

export const releaseInspectCommand = defineCommand({
  description:
    'Shows the number, the version, the key and the digests of a signed release. The command checks the signature, ' +
    'but accepts any key. "release verify" also checks the key.',
  arguments: fileArgument,
  examples: {
    'helm get values letterlock -n letterlock-system | letterlock release inspect -': 'show the installed release',
  },
  async run(context, { arguments: [path = ''] }) {
    const jws = readReleaseFile(path);
    const release = translateProblem(
      () => readRelease(jws),
      () =>
        new CommandError(
          'integrity',
          'Cannot read the release: it is damaged, or its signature is invalid',
          'get it again from its signer',
        ),
    );
    printRelease(context, release);
  },
});

/** Finds the signed release in a file of any format, by the `typ` in its header. */
function readReleaseFile(path: string): string {
  const words = readTextFile(path, maxFileBytes, 'the release').split(/[^\w.-]+/);
  const [first, ...others] = new Set(
    words.filter((word) => Buffer.from(word.split('.', 1)[0]!, 'base64url').includes('"letterlock-release+jws"')),
  );
  if (first !== undefined && others.length === 0) return first;
  throw createUsageError(
    `Cannot read the release: ${path === '-' ? 'the input' : path} contains ${first === undefined ? 'no signed release' : 'several signed releases'}`,
    'give a file with the output of one "letterlock release sign"',
  );
}

function printRelease({ output }: Context, { n, version, key, iat, server, agent }: Release): void {
  output.result({ number: n, version, key, signedAt: iat, server, agent }, [
    ['number', String(n)],
    ['version', version],
    ['key', key],
    ['signed', formatTime(iat)],
    ['server', server],
    ['agent', agent],
  ]);
}
