/** Runs one trial: the parties do their ordinary work while the server tells one of them one lie. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import { isRecipientScenario } from '../messages.ts';
import { changePod } from '../server/change-pod.ts';
import { createPassword, featureAnnotations, findWrongFiles, needsFeatures, writerAnnotations } from '../tenant.ts';
import type { Trial } from '../trials.ts';
import type { Lane, LocalWorld } from './local-world.ts';
import { Victims } from './victims.ts';

export interface TrialResult {
  readonly title: string;
  readonly wasLieDelivered: boolean;
  /** The rejections and failures that the victim reported. */
  readonly complaints: readonly string[];
  /** Whether the pod got its files. */
  readonly isFinished: boolean;
  readonly wrongFiles: string | undefined;
  readonly obtainedSecrets: readonly string[];
  /** The messages that the victim requested, and the headers that it was sent. */
  readonly observed: readonly string[];
  /** The complaints of all parties, for the report of a failure. */
  readonly log: readonly string[];
}

/** The timeout of a trial. Only a failing trial waits this long. */
const timeoutMilliseconds = Number(process.env['LIAR_TIMEOUT'] ?? 90_000);
/** How long the parties get to act on a harmless lie, which may stall them silently. No result depends on it. */
const harmlessMilliseconds = 1200;
const pollMilliseconds = 100;

export async function runTrial(world: LocalWorld, lane: Lane, name: string, trial: Trial): Promise<TrialResult> {
  const { control } = world;
  const { title, lie, victim, effect, isInPod } = trial;
  const hosts = victim === 'agent' ? [lane.agent, lane.grpc] : [lane[victim]];
  const lies = lie === undefined || isInPod ? [] : [lie];
  await control.call('order', lane.agent, { hosts, lies, repeats: true });
  const victims = new Victims(world, lane, name);
  const state = { isFinished: false, wasLieDelivered: lie === undefined, failure: [] as string[] };
  const playing = play(world, victims, trial, () => (state.wasLieDelivered ||= isInPod)).then(
    () => (state.isFinished = true),
    (error: Error) => victims.signal.aborted || state.failure.push(String(error.stack)),
  );
  // The keeper refuses the liar's own key for any pod, so that refusal does not show that it detected a changed pod.
  const listComplaints = (): readonly string[] =>
    victims.complaints[victim].filter((line) => !isInPod || !line.includes('key_not_logged'));
  let deadline = performance.now() + timeoutMilliseconds;
  const isDecided = (): boolean => {
    if (findWrongFiles(name, victims.fileStates) !== undefined) return true;
    if (effect === 'rejects') return listComplaints().length > 0;
    const hasFailed = listComplaints().length > 0 || (isInPod && victims.complaints.agent.length > 0);
    return state.isFinished || (effect === 'harmless' && hasFailed);
  };
  while (performance.now() < deadline && state.failure.length === 0 && !(state.wasLieDelivered && isDecided())) {
    await sleep(pollMilliseconds);
    if (!state.wasLieDelivered && (await control.getProgress(lane.agent)).delivered.length > 0) {
      state.wasLieDelivered = true;
    }
    if (state.wasLieDelivered && effect === 'harmless' && !isInPod) {
      deadline = Math.min(deadline, performance.now() + harmlessMilliseconds);
    }
  }
  await victims[Symbol.asyncDispose]();
  await playing;
  const obtained = await control.listObtainedSecrets();
  return {
    title,
    wasLieDelivered: state.wasLieDelivered,
    complaints: listComplaints(),
    isFinished: state.isFinished,
    wrongFiles: findWrongFiles(name, victims.fileStates),
    obtainedSecrets: obtained.filter((secret) => secret.startsWith(`genuine-${name}-`)),
    observed: (await control.getProgress(lane.agent)).observed,
    log: [...state.failure, ...Object.values(victims.complaints).flatMap((each) => each.slice(0, 2))],
  };
}

/** Does the ordinary work of the scenario, and returns when the pod has the last version. */
async function play(world: LocalWorld, victims: Victims, trial: Trial, onPodCreated: () => void): Promise<void> {
  const { scenario, lie, isInPod, keyHeldBy = 'Pod' } = trial;
  const { name, signal } = victims;
  const keeperId = world.identities.keeper.id;
  await victims.createBinding({ scenario, keyHeldBy });
  if (scenario !== 'once' && keyHeldBy === 'Pod') victims.startKeeper();
  const isWriterPod = scenario === 'podWrite';
  const annotations = needsFeatures(lie?.name ?? '')
    ? featureAnnotations(name, keeperId)
    : isWriterPod
      ? writerAnnotations(keeperId)
      : {};
  await victims.startPod(annotations, (pod) => (isInPod ? changePod(pod, lie!) : pod));
  onPodCreated();
  if (isInPod && trial.effect === 'rejects') await world.control.call('requestKeys', [victims.describePod()]);
  const repeatUntilDone = async (attempt: () => Promise<boolean>): Promise<void> => {
    while (!(await attempt())) await sleep(3 * pollMilliseconds, undefined, { signal });
  };
  const versions = isRecipientScenario(scenario) ? 2 : ({ restart: 2, update: 3 }[scenario as string] ?? 1);
  for (let serial = 1; serial <= versions; serial += 1) {
    if (isRecipientScenario(scenario) && serial === 2) {
      // A rollback needs two versions. Both have the same password, so that the pod's files never seem outdated.
      if (scenario === 'rollback') await repeatUntilDone(() => victims.write(1));
      await repeatUntilDone(() => victims.useStoredValues(scenario));
    }
    const how = { waitForPods: scenario === 'once', withToken: scenario === 'tokenWrite' };
    await repeatUntilDone(() => (isWriterPod ? victims.writeThroughAgent(serial) : victims.write(serial, how)));
    const password = createPassword(name, serial);
    while (victims.fileStates.at(-1)?.endsWith(password) !== true)
      await sleep(pollMilliseconds / 2, undefined, { signal });
  }
}
