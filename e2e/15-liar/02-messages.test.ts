/**
 * Makes the service lie once in each field of each message that it sends to long-lived pods, the keeper and the writer.
 * @module
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LiarControl } from '../liar/control.ts';
import { isRecipientScenario, listMessages } from '../liar/messages.ts';
import { getMessageName, type Lie } from '../liar/server/liar.ts';
import { writerAnnotations } from '../liar/tenant.ts';
import { listTrials } from '../liar/trials.ts';
import { readKeyId } from '../run/keepers.ts';
import type { Step } from '../run/story.ts';
import { listRunningPods, tokenPath, writeCommand } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { keeper, shop, withLiar } from './installation.ts';
import {
  createNextPassword,
  createWorkload,
  readFileStates,
  requireRightFiles,
  scenarios,
  withWriter,
  type Write,
} from './tenant.ts';

const bindings = Object.keys(scenarios);
const writerHost = 'localhost:8443';

/** Returns the distinct lies in the chosen messages. Lies to a recipient involve no pod, and are tried only locally. */
function listLies(isChosen: (message: string) => boolean): readonly Lie[] {
  const lies = listTrials().flatMap(({ lie, isInPod, scenario }) =>
    isInPod || isRecipientScenario(scenario) ? [] : [lie!],
  );
  return [...new Map(lies.map((lie) => [lie.name, lie])).values()].filter((lie) => isChosen(getMessageName(lie)));
}

const isEnrolment = (message: string): boolean => message === 'enrol' || message === 'Renew';
const messages = listMessages();
const isForWriter = (message: string): boolean => messages.get(message)!.recipients[0] === 'writer';

export const steps: readonly Step[] = [
  {
    title: 'pods get their files although the service lies in each field of their enrolment and renewal',
    seconds: 400,
    run: (world) =>
      withLiar(world, async (liar) => {
        const lies = listLies(isEnrolment);
        await liar.call('order', 'writer', { hosts: [writerHost], lies: [], repeats: false });
        await liar.call('order', 'others', { lies, repeats: false });
        const annotations = writerAnnotations(readKeyId(world, keeper));
        for (const binding of bindings) {
          world.apply([
            await createWorkload(world, binding, {
              binding,
              annotations: binding.endsWith('write') ? annotations : {},
            }),
          ]);
        }
        await deliverLies(liar, lies, () => []);
        await withWriter(world, (write) => deliverHonestly(world, liar, write));
      }),
  },
  {
    title: 'the service neither obtains nor forges a secret when it lies in each field of its messages after enrolment',
    seconds: 900,
    run: (world) =>
      withLiar(world, (liar) =>
        withWriter(world, async (write) => {
          const lies = listLies((message) => !isEnrolment(message) && message !== 'trust');
          const toWriter = lies.filter((lie) => isForWriter(getMessageName(lie)));
          await liar.call('order', 'writer', { hosts: [writerHost], lies: toWriter, repeats: false });
          await liar.call('order', 'others', { lies: lies.filter((lie) => !toWriter.includes(lie)), repeats: false });
          await deliverLies(liar, lies, (isPending) => listActivities(world, liar, write, isPending));
          await deliverHonestly(world, liar, write);
          world.note(`${lies.length} lies`);
        }),
      ),
  },
];

type Activity = (signal: AbortSignal) => unknown;

/**
 * Repeats the activities concurrently until every lie has been delivered. The activities are expected to fail often.
 */
async function deliverLies(
  liar: LiarControl,
  lies: readonly Lie[],
  getActivities: (isPending: (name: RegExp) => boolean) => readonly Activity[],
): Promise<void> {
  let pending = lies.map(({ name }) => name);
  let lastFailure: unknown;
  const stop = new AbortController();
  const repeating = getActivities((pattern) => pending.some((name) => pattern.test(name))).map(async (activity) => {
    while (!stop.signal.aborted) {
      try {
        await activity(AbortSignal.any([stop.signal, AbortSignal.timeout(20_000)]));
      } catch (error) {
        lastFailure = error;
      }
      await sleep(400);
    }
  });
  try {
    for (let progressAt = Date.now(); pending.length > 0; await sleep(500)) {
      const progress = await Promise.all(['writer', 'others'].map((order) => liar.getProgress(order)));
      const left = pending.filter((name) => !progress.some(({ delivered }) => delivered.includes(name)));
      if (left.length < pending.length) progressAt = Date.now();
      pending = left;
      if (Date.now() - progressAt > 150_000) {
        throw new Error(
          `These lies were not delivered: ${pending.join(', ')}. The last failure was ${String(lastFailure)}`,
        );
      }
    }
  } finally {
    stop.abort();
    await Promise.all(repeating);
  }
}

/** Lists the ordinary work that makes the service send each message. */
function listActivities(
  world: World,
  liar: LiarControl,
  write: Write,
  isPending: (name: RegExp) => boolean,
): readonly Activity[] {
  const whilePending =
    (pattern: RegExp, activity: Activity): Activity =>
    (signal) =>
      isPending(pattern) && activity(signal);
  const writing =
    (binding: string): Activity =>
    (signal) =>
      write(binding, {}, signal);
  let edits = 0;
  return [
    ...['a', 'b', 'c'].map((letter) => writing(`versions-${letter}`)),
    ...['a', 'b'].map((letter) => whilePending(/^(?:Open|Ack|wrap)\.|^forges a secret/, writing(`once-${letter}`))),
    whilePending(/^Restart\./, writing('restart')),
    whilePending(/^Write\./, () => writeInPod(world)),
    whilePending(/^tokenWriter\./, (signal) => write('token-write', { writerToken: copyWriterToken(world) }, signal)),
    // A change of a binding makes the service ask for a new plan.
    whilePending(/^keyRequests\.plans/, () => {
      edits += 1;
      world.kubectl(`-n ${shop} patch secretbinding versions-a --type merge -p {"spec":{"retainFor":"${edits}h"}}`);
    }),
    whilePending(/^Watch\.|plan/, () => liar.call('closeWatchStreams').then(() => sleep(1500))),
  ];
}

function writeInPod(world: World): void {
  const { words, input } = writeCommand({ to: shop, password: createNextPassword('pod-write') });
  const command = words.map((word) => word.replace('orders-db', 'pod-write'));
  world.tryKubectl(
    ['-n', shop, 'exec', '-i', listRunningPods(world, shop, 'pod-write')[0]!, '-c', 'app', '--', ...command],
    { input },
  );
}

function copyWriterToken(world: World): string {
  const file = join(world.folder, 'writer-token');
  writeFileSync(
    file,
    world.kubectl(`-n ${shop} exec ${listRunningPods(world, shop, 'token-write')[0]} -c app -- cat ${tokenPath}`),
  );
  return file;
}

/** Shows that every pod recovers once the lies stop, and that none ever had a wrong file. */
async function deliverHonestly(world: World, liar: LiarControl, write: Write): Promise<void> {
  await liar.call('closeWatchStreams');
  const passwords = await Promise.all(bindings.map((binding) => write(binding)));
  for (const [index, binding] of bindings.entries()) {
    const hasPassword = (): boolean => readFileStates(world, binding).at(-1)?.endsWith(passwords[index]!) === true;
    await world.eventually(`the pod of ${binding} did not get its files`, hasPassword, 150);
    requireRightFiles(world, binding);
  }
}
