/** `letterlock seal`: makes every replica erase its keys from memory, and stops the unsealers. @module */
import { ConnectionError } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import { connectAsAdmin, type ConnectedAdmin } from '../../connection/admin-route.ts';
import { formatErrorSentence } from '../../errors/after-success.ts';
import { CommandError } from '../../errors/exit-status.ts';
import { suggest } from '../../errors/suggested-commands.ts';
import { clusterOptions, type ClusterChoice } from '../../kubernetes/kubectl.ts';
import { defineCommand } from '../../program/command.ts';
import type { Context } from '../../program/context.ts';
import { recordHold, waitForHolds } from '../../unsealer/confirm-hold.ts';

const advice = 'stop it, or run "letterlock unsealer hold" with its --state';

/** The `seal` command. It does not ask for confirmation, because admins seal the service in an emergency. */
export const sealCommand = defineCommand({
  description:
    'Use this in an emergency. The replica that receives the request erases its keys from memory at once, and ' +
    'the other replicas follow within about a second. The service then serves no secrets until a quorum of ' +
    'admins runs "letterlock unseal". The command does not ask for confirmation.\n\n' +
    'If the service has unsealers, the command waits a few seconds until each of them has stored the seal, and ' +
    "warns about any that has not. With kubectl, it also writes the seal into the state of the chart's unsealer, " +
    'which need not be running. The exit status is 0 once the service is sealed, even after such a warning.',
  options: clusterOptions,
  examples: { 'letterlock seal --key alice.key': 'seal the service as the admin alice' },
  async run(context, { options }) {
    using connected = await connectAsAdmin(context, options);
    const { epoch } = await context
      .progress('Sealing', connected.client.seal({ signal: context.signal }))
      .catch(async (error: unknown) => {
        if (mayBeSealed(error)) await holdWithoutSeal(context, connected, options);
        throw error;
      });
    const unsealers = await context.progress(
      'Sealed; waiting for the unsealers',
      waitForHolds(connected.client, {
        signal: context.signal,
        record: () => recordInCluster(context, connected, options, epoch),
      }),
    );
    context.output.result({ state: 'sealed', epoch, ...(unsealers?.length ? { unsealers } : {}) }, [
      ['state', 'sealed'],
      [
        'unsealer',
        unsealers?.map(({ id, name = id, holds }) => `${name} ${holds ? 'holds' : 'has NOT confirmed the seal'}`),
      ],
      ['next', `a quorum of admins must run: ${suggest('unseal')}`],
    ]);
    if (unsealers === undefined)
      context.output.warn(`Could not ask the sealed server whether it has unsealers. If you run one, ${advice}.`);
    for (const { id, name = id } of unsealers?.filter(({ holds }) => !holds) ?? []) {
      context.output.warn(
        `The unsealer ${name} has not confirmed the seal. The servers refuse it, but it could unseal them if the store is replaced with an earlier copy first. To prevent that, ${advice}.`,
      );
    }
  },
});

/** Checks whether the servers may be sealed although the request failed, possibly without a record in the store. */
function mayBeSealed(error: unknown): boolean {
  if (isProblemError(error)) return ['unavailable', 'internal', 'sealed'].includes(error.code);
  return error instanceof ConnectionError && error.outcome === 'unknown';
}

/** Stops the chart's unsealer after a failed seal, because the servers may be unable to report the seal to it. */
async function holdWithoutSeal(context: Context, connected: ConnectedAdmin, options: ClusterChoice): Promise<void> {
  const isRecorded = (await recordInCluster(context, connected, options, undefined)) !== undefined;
  context.output.warn(
    isRecorded
      ? `The chart's unsealer now holds until admins have unsealed. If you run another unsealer, ${advice}.`
      : `An unsealer may not learn of this seal. If you run one, ${advice}.`,
  );
}

/** Writes the hold into the ConfigMap of the chart's unsealer if kubectl is in use, and returns that unsealer's id. */
async function recordInCluster(
  context: Context,
  { fingerprint, route }: ConnectedAdmin,
  options: ClusterChoice,
  epoch: number | undefined,
): Promise<string | undefined> {
  try {
    const pin = context.knownServers.installation(fingerprint).cluster;
    const isChosen = route.through !== undefined || (options.kubeconfig ?? options.context) !== undefined;
    if (!isChosen && pin?.isReachable !== true) return undefined;
    const { openChartState } = await import('../../unsealer/choose-state.ts');
    const store = await openChartState(isChosen ? options : pin!);
    return await recordHold(store, fingerprint, {
      why: 'sealed',
      at: context.now(),
      ...(epoch === undefined ? {} : { epoch }),
    });
  } catch (error) {
    const hasNoChartUnsealer = error instanceof CommandError && error.exit === 'gone';
    if (!hasNoChartUnsealer)
      context.output.note(`The seal was not written to the chart's unsealer. ${formatErrorSentence(error)}`);
    return undefined;
  }
}
