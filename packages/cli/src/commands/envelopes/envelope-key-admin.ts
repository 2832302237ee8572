/** `letterlock envelope rotate-key` and `retire-key`: manage the generations of the envelope key. @module */
import type { CurrentEnvelopeKey, EnvelopeKeyGeneration } from '@letterlock/client';
import { connect } from '../../connection/connect.ts';
import { findEnvelopesUsing } from '../../envelopes/envelopes-in-cluster.ts';
import { fetchEnvelopeKey } from '../../envelopes/public-key.ts';
import { createUsageError } from '../../errors/exit-status.ts';
import { clusterOptions, createKubectl, hasKubeconfig, type ClusterChoice } from '../../kubernetes/kubectl.ts';
import { defineCommand } from '../../program/command.ts';
import type { Context } from '../../program/context.ts';
import { confirm } from '../../terminal/prompt.ts';
import { formatTime } from '../../terminal/time-text.ts';

const maxNamedEnvelopes = 20;

export const envelopeRotateKeyCommand = defineCommand({
  description:
    'Adds a generation of the envelope key. "letterlock envelope key" returns the new generation from now on. Older ' +
    'generations still open their envelopes until you retire them with "letterlock envelope retire-key". One admin ' +
    'is enough.',
  options: clusterOptions,
  examples: { 'letterlock envelope rotate-key --key admin.key': 'add a generation' },
  async run(context, { options }) {
    using connected = await connect(context, undefined, { cluster: options });
    // This fails with a clear message if the service has no envelope key to rotate.
    await fetchEnvelopeKey(context, connected);
    await context.progress('Rotating', connected.client.operate('envelope_key.rotate', {}, { signal: context.signal }));
    const { generation, keyId, createdAt, older } = await fetchEnvelopeKey(context, connected);
    context.output.result({ generation, keyId, createdAt, older: older.map((each) => ({ ...each })) }, [
      ['current', describeGeneration({ generation, keyId, createdAt })],
      ['older', older.map((each) => describeGeneration(each))],
    ]);
    context.output.note(
      'Next, replace each public key file with "letterlock envelope key", and each envelope with "letterlock envelope create SECRET --binding NAMESPACE/NAME --from-version latest".',
    );
  },
});

export const envelopeRetireKeyCommand = defineCommand({
  description:
    'Destroys older generations of the envelope key. Values that are already stored do not change, but the service ' +
    'can no longer store an envelope that is encrypted to a retired generation, for example after you restore a ' +
    'backup that has neither. Backups that were taken earlier still contain the key. One admin is enough.\n\n' +
    'The command first lists the SecretEnvelopes in the cluster that use these generations, if kubectl may list them.',
  options: {
    '--generation <number...>': 'the generations to destroy; default: all except the current one',
    '--dry-run': 'only show what would be destroyed, and which envelopes use it',
    '-y, --yes': 'do not ask for confirmation; required without a terminal',
    ...clusterOptions,
  },
  examples: {
    'letterlock envelope retire-key --dry-run --key admin.key': 'list the envelopes that still use an older generation',
    'letterlock envelope retire-key --generation 1 --key admin.key': 'destroy generation 1',
  },
  async run(context, { options }) {
    const { output, terminal, signal } = context;
    using connected = await connect(context, undefined, { cluster: options });
    const chosen = chooseGenerations(await fetchEnvelopeKey(context, connected), options.generation);
    const kids = chosen.map(({ keyId }) => keyId);
    const lines = chosen.map((each) => describeGeneration(each));
    const envelopes = kids.length === 0 ? [] : await warnOfEnvelopes(context, options, kids);
    if (kids.length === 0) output.note('The envelope key has no older generation.');
    else if (!options.dryRun) {
      const question = [
        'This destroys these keys, and cannot be undone:',
        ...lines.map((line) => `  ${line}`),
        'Retire?',
      ];
      if (!options.yes && !(await confirm(terminal, question, 'add --yes')))
        throw createUsageError('Nothing was retired');
      await context.progress('Retiring', connected.client.operate('envelope_key.retire', { kids }, { signal }));
    }
    output.result({ generations: chosen.map((each) => ({ ...each })), isDryRun: options.dryRun, envelopes }, [
      [options.dryRun ? 'would retire' : 'retired', lines],
    ]);
  },
});

function describeGeneration({ generation, keyId, createdAt }: EnvelopeKeyGeneration): string {
  return `generation ${generation}, ${keyId}, created ${formatTime(createdAt)}`;
}

function chooseGenerations(
  { generation: current, older }: CurrentEnvelopeKey,
  numbers: readonly string[] | undefined,
): readonly EnvelopeKeyGeneration[] {
  if (numbers === undefined) return older;
  if (numbers.includes(String(current))) {
    const message = `Cannot retire generation ${current}: it is the current one`;
    throw createUsageError(message, 'first run "letterlock envelope rotate-key"');
  }
  const known = older.map(({ generation }) => String(generation));
  if (numbers.every((number) => known.includes(number)))
    return older.filter(({ generation }) => numbers.includes(String(generation)));
  throw createUsageError(
    'Cannot use --generation: it names a generation that does not exist or was already retired',
    known.length === 0 ? 'there is nothing to retire' : `choose from ${known.join(', ')}`,
  );
}

/** Warns about the envelopes that use the keys, and returns their names, or undefined if they cannot be listed. */
async function warnOfEnvelopes(
  context: Context,
  cluster: ClusterChoice,
  keyIds: readonly string[],
): Promise<readonly string[] | undefined> {
  const found =
    hasKubeconfig(cluster, context.environment) || context.isKubectlPlugin
      ? await context.progress('Listing the envelopes', findEnvelopesUsing(createKubectl(cluster), keyIds))
      : { failure: 'There is no kubeconfig for kubectl' };
  if ('failure' in found) {
    context.output.warn(`Could not check whether SecretEnvelopes still use these keys. ${found.failure}.`);
    return undefined;
  }
  const { names } = found;
  if (names.length === 0) context.output.note("No SecretEnvelope in kubectl's cluster uses these keys.");
  else {
    const more = names.length > maxNamedEnvelopes ? ` and ${names.length - maxNamedEnvelopes} more` : '';
    context.output.warn(
      `These SecretEnvelopes still use the keys: ${names.slice(0, maxNamedEnvelopes).join(', ')}${more}. ` +
        'Their stored values remain, but the service could not store them from the envelope again. ' +
        'Their writers can replace them with "letterlock envelope create SECRET --binding NAMESPACE/NAME --from-version latest".',
    );
  }
  return names;
}
