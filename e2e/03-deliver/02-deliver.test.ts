/**
 * Writes a secret from a pod, and checks that a Deployment and a Job receive it, also after updates, restarts and the
 * replacement of a pod.
 * @module
 */
import { ownClusterStep } from '../run/own-cluster-step.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { writeOrThrow, deployment, readPassword, podSpec, shop, ci, writerPod } from './workloads.ts';

function listOrdersPods(world: World): string[] {
  const words = `-n ${shop} get pods -l app=orders --field-selector=status.phase=Running -o name`;
  return world.kubectl(words).trim().split('\n');
}

async function waitForPassword(world: World, password: string): Promise<void> {
  await world.eventually(`not every pod had the password "${password}"`, () => {
    const pods = listOrdersPods(world);
    return pods.length === 3 && pods.every((pod) => readPassword(world, pod) === password);
  });
}

/** Returns the container ID of a pod's agent, or undefined if the agent is not running. */
function findRunningAgent(world: World, pod: string): string | undefined {
  const path = '{.status.initContainerStatuses[0]}';
  const { containerID, state } = JSON.parse(world.kubectl(`-n ${shop} get ${pod} -o jsonpath=${path}`)) as {
    readonly containerID?: string;
    readonly state: { readonly running?: object };
  };
  return state.running === undefined ? undefined : containerID;
}

export const steps: readonly Step[] = [
  {
    title: 'the webhook adds exactly one init container, the agent, to each annotated pod',
    async run(world) {
      const image = await world.image('app');
      world.apply([deployment(image, 3)]);
      await world.eventually('the three pods did not each have one agent', () => {
        const path = '{.items[*].spec.initContainers[*].name}';
        const names = world.kubectl(`-n ${shop} get pods -l app=orders -o jsonpath=${path}`);
        return names === 'letterlock-agent letterlock-agent letterlock-agent';
      });
    },
  },
  {
    title: 'pods wait with a NotWritten event until the secret is written',
    async run(world) {
      await world.eventually('there was no NotWritten event', () =>
        world.kubectl(`-n ${shop} get events -o jsonpath={.items[*].reason}`).includes('NotWritten'),
      );
      const ready = world.kubectl(`-n ${shop} get deployment orders -o jsonpath={.status.readyReplicas}`);
      if (ready !== '') throw new Error(`${ready} replicas are ready`);
    },
  },
  {
    title: "a writer pod writes a secret with curl through the agent's socket, using its certificate and token",
    async run(world) {
      const image = await world.image('app');
      world.apply([
        writerPod(image, 'writer', 'deployer'),
        writerPod(image, 'sibling', 'deployer'),
        writerPod(image, 'stranger', 'stranger'),
      ]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer pod/sibling pod/stranger --timeout=50s`);
      writeOrThrow(world, 'writer', 'first');
    },
  },
  {
    title: 'all three pods receive the file with mode 0440, and uid 1000 can read it',
    async run(world) {
      world.kubectl(`-n ${shop} wait --for=condition=Available deployment/orders --timeout=50s`);
      await waitForPassword(world, 'first');
      const script = 'id -u; stat -L -c %a /run/letterlock/db/password';
      const pod = listOrdersPods(world)[0]!;
      const output = world.kubectl(['-n', shop, 'exec', pod, '-c', 'app', '--', 'sh', '-c', script]);
      if (output !== '1000\n440\n') throw new Error(`Expected uid 1000 and mode 440, got ${output}`);
    },
  },
  {
    title: 'running pods receive a new version of the secret',
    async run(world) {
      writeOrThrow(world, 'writer', 'second');
      await waitForPassword(world, 'second');
    },
  },
  {
    title: 'a Job receives the secret and completes',
    async run(world) {
      const spec = podSpec(await world.image('app'), 'orders', ['sh', '-c', 'cat /run/letterlock/db/password']);
      const template = {
        metadata: { annotations: { 'letterlock.dev/inject': 'true' } },
        spec: { ...spec, restartPolicy: 'Never' },
      };
      const metadata = { name: 'migrate', namespace: shop };
      world.apply([{ apiVersion: 'batch/v1', kind: 'Job', metadata, spec: { backoffLimit: 0, template } }]);
      world.kubectl(`-n ${shop} wait --for=condition=Complete job/migrate --timeout=50s`);
      const output = world.kubectl(`-n ${shop} logs job/migrate -c app`);
      if (output !== 'second') throw new Error(`The Job read ${output}`);
    },
  },
  {
    title: 'an application container still has the file after it restarts',
    async run(world) {
      const pod = listOrdersPods(world)[0]!;
      world.terminateContainer(shop, pod, 'app');
      const path = '{.status.containerStatuses[0].restartCount}{.status.containerStatuses[0].ready}';
      await world.eventually(
        'the container did not restart',
        () => world.kubectl(`-n ${shop} get ${pod} -o jsonpath=${path}`) === '1true',
      );
      if (readPassword(world, pod) !== 'second') throw new Error('The file is gone');
    },
  },
  ownClusterStep({
    title: 'the files remain while the agent is in CrashLoopBackOff, and no event reports them as missing',
    seconds: 210,
    async run(world) {
      const pod = listOrdersPods(world)[0]!;
      const recipient = `-n ${shop} get lsr ${pod.replace('pod/', '')} -o jsonpath={.status.message}`;
      let killed = '';
      // A busy kubelet may report the first back-off for only a moment. Every further crash doubles the back-off, so
      // kill each new agent until the report has been seen.
      const killUntilReported = (): boolean => {
        if (world.kubectl(recipient) === 'The agent does not run: CrashLoopBackOff') return true;
        const running = findRunningAgent(world, pod);
        if (running !== undefined && running !== killed) {
          world.killContainer(running);
          killed = running;
        }
        return false;
      };
      await world.eventually('the recipient did not report that the agent is down', killUntilReported, 180);
      if (readPassword(world, pod) !== 'second') throw new Error('The file is gone');
      const events = `-n ${shop} get events --field-selector=involvedObject.name=${pod.replace('pod/', '')}`;
      const reasons = world.kubectl(`${events} -o jsonpath={.items[*].reason}`);
      if (reasons.includes('FilesNotMade')) throw new Error(reasons);
    },
  }),
  {
    title: 'a pod that replaces a deleted one receives the secret',
    async run(world) {
      world.kubectl(`-n ${shop} delete ${listOrdersPods(world)[0]!} --wait=true`);
      world.kubectl(`-n ${shop} rollout status deployment/orders --timeout=50s`);
      await waitForPassword(world, 'second');
    },
  },
];
