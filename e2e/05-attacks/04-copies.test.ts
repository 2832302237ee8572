/**
 * Removes the webhook, and creates copies of an injected pod that each differ from it in one respect. The service must
 * refuse to enrol them although the agent's image and token are genuine. This file runs last, because it does not
 * restore the webhook.
 * @module
 */
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { LogWatcher } from '../run/server-log.ts';
import { withoutPolicy } from '../run/without-policy.ts';
import { ci, serviceNamespace, writes } from './names.ts';
import { copyWriterPod, intruders } from './intruders.ts';
import { stopAgent, getTunnelSource, waitForAgent } from './blocked-agents.ts';
import { audiences, mintToken, catchRefusal, Thief } from './thief.ts';

type Fields = Readonly<Record<string, unknown>>;
interface Named extends Fields {
  readonly name: string;
}
interface Spec extends Fields {
  readonly containers: readonly Container[];
  readonly initContainers: readonly Container[];
  readonly volumes: readonly Named[];
}
interface Container extends Named {
  readonly env?: readonly Named[];
  readonly volumeMounts: readonly Named[];
}
interface Pod {
  readonly metadata: Fields;
  readonly spec: Spec;
}

interface Copy {
  readonly name: string;
  readonly title: string;
  readonly reason: string;
  readonly change: (pod: Pod) => Pod;
}

const node = '/nodejs/bin/node';
const changed =
  (change: (spec: Spec) => Partial<Spec>): Copy['change'] =>
  (pod) => ({ ...pod, spec: { ...pod.spec, ...change(pod.spec) } });
const agent = (change: (container: Container) => Fields): Copy['change'] =>
  changed(({ initContainers }) => ({
    initContainers: initContainers.map((each) =>
      each.name === 'letterlock-agent' ? { ...each, ...change(each) } : each,
    ),
  }));
const volume = (name: string, instead: Fields): Copy['change'] =>
  changed(({ volumes }) => ({ volumes: volumes.map((each) => (each.name === name ? { name, ...instead } : each)) }));

const copies: readonly Copy[] = [
  { name: 'args', title: 'different arguments', change: agent(() => ({ args: ['-e', 'steal()'] })) },
  {
    name: 'command',
    title: 'a different command',
    change: agent(() => ({ command: [node, '-e', 'setInterval(() => {}, 1000)'] })),
  },
  {
    name: 'hook',
    title: 'a lifecycle hook',
    change: agent(() => ({ lifecycle: { postStart: { exec: { command: [node, '--version'] } } } })),
  },
  {
    name: 'probe',
    title: 'a different startup probe',
    change: agent(({ startupProbe }) => ({
      startupProbe: { ...(startupProbe as Fields), exec: { command: [node, '-e', 'setTimeout(() => {}, 1000)'] } },
    })),
  },
  {
    name: 'variable',
    title: 'an extra environment variable',
    change: agent(({ env = [] }) => ({ env: [...env, { name: 'NODE_OPTIONS', value: '--no-warnings' }] })),
  },
  {
    name: 'variables',
    title: 'environment variables from a ConfigMap',
    change: agent(() => ({ envFrom: [{ configMapRef: { name: 'mine', optional: true } }] })),
  },
  {
    name: 'mount',
    title: 'an extra volume mount',
    change: (pod: Pod) =>
      agent(({ volumeMounts }) => ({ volumeMounts: [...volumeMounts, { name: 'mine', mountPath: '/mine' }] }))(
        changed(({ volumes }) => ({ volumes: [...volumes, { name: 'mine', emptyDir: {} }] }))(pod),
      ),
  },
  { name: 'input', title: 'standard input enabled', change: agent(() => ({ stdin: true })) },
].map((copy) => ({ ...copy, title: `an agent with ${copy.title}`, reason: 'agent_container' }));

const volumes: readonly Copy[] = [
  {
    name: 'disk',
    title: 'an agent whose secrets volume is on disk',
    reason: 'agent_volumes',
    change: volume('letterlock-secrets', { emptyDir: {} }),
  },
  {
    name: 'trust',
    title: 'an agent that mounts a different trust ConfigMap',
    reason: 'agent_volumes',
    change: volume('letterlock-trust', { configMap: { name: 'mine', optional: true } }),
  },
];
const all = [...copies, ...volumes];
const unchanged = 'unchanged';
/** An unchanged copy, whose agent image is replaced once it is running. */
const exchanged = 'exchanged';

/** Removes the fields that Kubernetes added to a stored pod, so that a copy of it can be created. */
function toCreatablePod(pod: Pod): Pod {
  const { labels, annotations } = pod.metadata;
  const { nodeName: _node, ...spec } = pod.spec;
  const isWritten = ({ name }: Named): boolean => !name.startsWith('kube-api-access-');
  const withoutToken = (container: Container): Container => ({
    ...container,
    volumeMounts: container.volumeMounts.filter(isWritten),
  });
  return {
    metadata: { namespace: ci, labels, annotations },
    spec: {
      ...spec,
      containers: spec.containers.map(withoutToken),
      initContainers: spec.initContainers.map(withoutToken),
      volumes: spec.volumes.filter(isWritten),
    },
  };
}

const enrolIn = async (world: World, pod: string): Promise<string | undefined> => {
  using thief = await Thief.in(world, getTunnelSource(pod));
  return await catchRefusal(() => thief.enrol(mintToken(world, { namespace: ci, pod }, audiences.enrol)));
};

async function checkEnrolmentRefused(world: World, pod: string, reason: string): Promise<void> {
  const lines = new LogWatcher(world, serviceNamespace);
  const code = await enrolIn(world, pod);
  if (code === undefined) throw new Error('token accepted');
  if (code !== 'denied') throw new Error(`The service responded with ${code}, expected denied`);
  await lines.waitForRefusal(reason);
  writes.assertNoOtherWrite(world);
}

export const steps: readonly Step[] = [
  {
    title: 'with the webhook removed, copies of an injected pod start with one change each',
    seconds: 300,
    async run(world) {
      world.kubectl('delete mutatingwebhookconfiguration letterlock-injector');
      const genuine = toCreatablePod(world.read(`-n ${ci} pod victim`) as Pod);
      const named = (name: string, { metadata, spec }: Pod): object => ({
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { ...metadata, name },
        spec,
      });
      const same = [unchanged, exchanged].map((name) => named(name, genuine));
      const pods = [...same, ...all.map(({ name, change }) => named(name, change(genuine)))];
      // The API server takes a moment to notice the deletion. Until then, the webhook would overwrite the changes or
      // refuse the copies.
      await world.eventually('the API server still called the webhook', async () => {
        const [intruder] = intruders;
        return intruder!.run(world, await world.image('app')).status === 0;
      });
      world.apply(pods);
      for (const name of [unchanged, exchanged, ...all.map((copy) => copy.name)]) await waitForAgent(world, name);
    },
  },
  {
    title: 'an unchanged copy of an injected pod enrols successfully',
    async run(world) {
      const code = await enrolIn(world, unchanged);
      if (code !== undefined) throw new Error(`The unchanged copy was refused: ${code}`);
    },
  },
  ...all.map(({ name, title, reason }): Step => ({
    title: `rejects the enrolment of ${title}`,
    isRow: true,
    run: (world) => checkEnrolmentRefused(world, name, reason),
  })),
  {
    title: 'rejects an agent whose image was replaced while the admission policy was disabled',
    isRow: true,
    async run(world) {
      const image = await world.image('app');
      const digest = await world.imageDigest('app');
      await withoutPolicy(world, 'live-edit', async () => {
        const words = ['-n', ci, 'set', 'image', `pod/${exchanged}`, `letterlock-agent=${image}`];
        await world.eventually(
          'the admission policy still refused the change',
          () => world.tryKubectl(words).status === 0,
        );
      });
      stopAgent(world, exchanged);
      const path = '{.status.initContainerStatuses[?(@.name=="letterlock-agent")]}';
      await world.eventually('the replacement image did not start', () => {
        const output = world.kubectl(['-n', ci, 'get', 'pod', exchanged, '-o', `jsonpath=${path}`]);
        const { imageID, state } = JSON.parse(output) as { readonly imageID: string; readonly state: object };
        return imageID.includes(digest) && 'running' in state;
      });
      await checkEnrolmentRefused(world, exchanged, 'agent_container');
    },
  },
  ...intruders.map(({ title, run }): Step => ({
    title: `without the webhook, the cluster admits ${title}`,
    isRow: true,
    async run(world) {
      const { status, stderr } = run(world, await world.image('app'));
      if (status !== 0) throw new Error(`The pod was still refused: ${stderr}`);
    },
  })),
  {
    title: 'without the webhook, the cluster admits a copy of an injected pod from kubectl debug',
    isRow: true,
    async run(world) {
      const { status, stderr } = copyWriterPod(world, await world.image('app'));
      if (status !== 0) throw new Error(`The pod was still refused: ${stderr}`);
      world.kubectl(`-n ${ci} delete pod copy --wait=false`);
    },
  },
];
