/**
 * Checks that only the first pod receives a one-time secret, and that logs, events and conditions report what happened
 * to it.
 * @module
 */
import { ownClusterStep } from '../run/own-cluster-step.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import {
  readAgentLog,
  writeUntilAccepted,
  readDeliveredFile,
  joinBinding,
  onceBinding,
  pod,
} from './more-workloads.ts';
import { asPerson } from './person.ts';
import { account, shop } from './workloads.ts';

interface PodStatus {
  readonly status: {
    readonly initContainerStatuses?: readonly {
      readonly containerID?: string;
      readonly restartCount: number;
      readonly started?: boolean;
    }[];
  };
}

const readAgentStatus = (world: World, name: string) =>
  (world.read(`-n ${shop} pod ${name}`) as PodStatus).status.initContainerStatuses?.[0];
const readPopulated = (world: World, name = 'licence', member = 'reason'): string => {
  const condition = '.status.conditions[?(@.type=="Populated")]';
  return world.kubectl([
    '-n',
    shop,
    'get',
    'lsb',
    name,
    '-o',
    `jsonpath={${condition}.status} {${condition}.${member}}`,
  ]);
};
const writeCommand = `letterlock secret write token --binding ${shop}/join`;

/**
 * Writes the secret with the CLI from outside the cluster, and checks the exit status.
 * @returns Standard output followed by standard error.
 */
async function writeAsPerson(world: World, values: string, status = 0): Promise<string> {
  const outcome = await asPerson(world, `${writeCommand.replace('letterlock ', '')} --generate ${values}`);
  const output = `${outcome.stdout}${outcome.stderr}`;
  if (outcome.status === status) return output;
  throw new Error(`The write exited with status ${outcome.status}, expected ${status}: ${output}`);
}

export const steps: readonly Step[] = [
  {
    title: 'the first pod receives a one-time secret, and its agent acknowledges it',
    async run(world) {
      world.apply([account(shop, 'single'), onceBinding]);
      world.apply([pod(await world.image('app'), 'single-1', { account: 'single' })]);
      await writeUntilAccepted(world, 'licence', 'token', { value: 'only for the first' });
      world.kubectl(`-n ${shop} wait --for=condition=Ready pod/single-1 --timeout=50s`);
      if (readDeliveredFile(world, 'single-1', 'token/value') !== 'only for the first')
        throw new Error('The file is missing or has the wrong content');
      const output = readAgentLog(world, 'single-1').map(({ msg }) => msg);
      if (!output.includes('Acknowledged a one-time secret'))
        throw new Error('The agent did not acknowledge the secret');
    },
  },
  {
    title: 'the binding stays Populated after its only pod has opened the one-time secret',
    run: (world) => world.eventually('the binding was not Populated', () => readPopulated(world) === 'True Written'),
  },
  {
    title: 'a second pod does not start, and its agent logs when and by which key the one-time secret was opened',
    async run(world) {
      world.apply([pod(await world.image('app'), 'single-2', { account: 'single' })]);
      await world.eventually('the second agent did not log that the secret was already opened', () =>
        readAgentLog(world, 'single-2').some(
          ({ because, state, by, at, proven }) =>
            because === 'OnceManyPods' &&
            state === 'OPENED' &&
            proven === true &&
            typeof at === 'number' &&
            /^[A-Za-z0-9_-]{43}$/.test(String(by)),
        ),
      );
      if (readAgentStatus(world, 'single-2')?.started === true) throw new Error('The second pod has started');
    },
  },
  {
    title: 'an event of the second pod and a condition of the binding report OnceManyPods',
    async run(world) {
      const events = `-n ${shop} get events --field-selector=involvedObject.name=single-2 -o jsonpath={.items[*].reason}`;
      await world.eventually('there was no OnceManyPods event', () => world.kubectl(events).includes('OnceManyPods'));
      await world.eventually(
        'the Populated condition did not report OnceManyPods',
        () => readPopulated(world) === 'False OnceManyPods',
      );
    },
  },
  {
    title: 'a pod that waits for a one-time secret can be deleted',
    run: (world) => void world.kubectl(`-n ${shop} delete pod single-2 --wait=true --timeout=50s`),
  },
  ownClusterStep({
    title: 'a restarted agent restores a one-time secret from its volume instead of opening it again',
    async run(world) {
      const { containerID = '' } = readAgentStatus(world, 'single-1') ?? {};
      try {
        world.runInContainer(containerID, ['/nodejs/bin/node', '-e', 'process.kill(1, "SIGTERM")']);
      } catch {
        // The command runs in the container that it stops, so it may be killed too.
      }
      await world.eventually('the agent did not restart', () => {
        const agent = readAgentStatus(world, 'single-1');
        return (agent?.restartCount ?? 0) > 0 && agent?.started === true;
      });
      await world.eventually('the agent did not restore the secret and enrol', () => {
        const output = readAgentLog(world, 'single-1').map(({ msg }) => msg);
        return (
          output.includes('Restored a one-time secret that was opened before the agent restarted') &&
          output.includes('Enrolled')
        );
      });
      if (readDeliveredFile(world, 'single-1', 'token/value') !== 'only for the first')
        throw new Error('The file is gone');
      const refused = readAgentLog(world, 'single-1').filter(({ because }) => because === 'OnceManyPods');
      if (refused.length > 0) throw new Error('The agent requested the secret a second time');
    },
  }),
  {
    title: 'a running pod receives the next version of a one-time secret',
    async run(world) {
      await writeUntilAccepted(world, 'licence', 'token', { value: 'another' });
      await world.eventually(
        'the file did not change',
        () => readDeliveredFile(world, 'single-1', 'token/value') === 'another',
      );
      world.kubectl(`-n ${shop} delete pod single-1 --wait=false`);
    },
  },
  {
    title: 'the CLI writes a one-time secret with a key that the binding lists, and prints when it expires',
    async run(world) {
      world.letterlock('key generate --out person.key --force');
      const thumbprint = world.letterlock('key show --key person.key --quiet').trim();
      world.facts.set('person', thumbprint);
      world.apply([account(shop, 'joiner'), joinBinding(thumbprint, ['value'])]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready lsb/join --timeout=30s`);
      const output = await writeAsPerson(world, 'value:32');
      if (!/expires +.* UTC \(in 1 min\)/.test(output)) throw new Error(`The CLI printed ${output}`);
      await world.eventually('the binding was not Populated', () => readPopulated(world, 'join') === 'True Written');
    },
  },
  {
    title: 'an unopened one-time secret expires after its ttl, and a later pod gets an event with the write command',
    seconds: 240,
    async run(world) {
      const expired = `False No pod opened token in time, and it has expired: ${writeCommand}`;
      await world.eventually(
        'the binding did not report that the secret expired',
        () => readPopulated(world, 'join', 'message') === expired,
        150,
      );
      world.apply([pod(await world.image('app'), 'joiner-1', { account: 'joiner' })]);
      const events = `-n ${shop} get events --field-selector=involvedObject.name=joiner-1 -o jsonpath={.items[*].message}`;
      await world.eventually('no event contained the write command', () =>
        world.kubectl(events).includes(writeCommand),
      );
      if (readAgentStatus(world, 'joiner-1')?.started === true) throw new Error('The pod has started');
    },
  },
  {
    title: 'a waiting pod opens an expired one-time secret once the CLI writes it again',
    async run(world) {
      await writeAsPerson(world, 'value:32');
      world.kubectl(`-n ${shop} wait --for=condition=Ready pod/joiner-1 --timeout=60s`, { seconds: 70 });
      if (readDeliveredFile(world, 'joiner-1', 'token/value')?.length !== 32)
        throw new Error('The file is missing or has the wrong content');
    },
  },
  {
    title:
      'a key that is added to the binding after a write is reported as KeysMissing, and required in the next write',
    async run(world) {
      world.apply([joinBinding(world.facts.get('person')!, ['value', 'user'])]);
      const lacking = `False token was written without user, which the binding requires: ${writeCommand}`;
      await world.eventually(
        'the Populated condition did not name the missing key',
        () => readPopulated(world, 'join', 'message') === lacking,
      );
      if (readPopulated(world, 'join') !== 'False KeysMissing')
        throw new Error(`The Populated condition is ${readPopulated(world, 'join')}`);
      const refused = await writeAsPerson(world, 'value:32', 2);
      if (!refused.includes('demands exactly the keys value, user, got no user'))
        throw new Error(`The CLI printed ${refused}`);
      await writeAsPerson(world, 'value:32 user:16');
      await world.eventually(
        'the file of the new key was not delivered',
        () => readDeliveredFile(world, 'joiner-1', 'token/user')?.length === 16,
      );
      await world.eventually('the binding was not Populated', () => readPopulated(world, 'join') === 'True Written');
      world.kubectl(`-n ${shop} delete pod joiner-1 --wait=false`);
    },
  },
];
