/** Upgrades to a new agent image and new values while pods with the old agent are running, then rolls back. @module */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withForwards } from '../run/forward.ts';
import {
  chart,
  helmApply,
  imageValues,
  release,
  waitForWebhookTrust,
  type ServiceValues,
} from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { waitForPassword, readPassword, listRunningPods, write, writerPod } from '../run/workloads.ts';
import { ci, facts, service, shop } from './lifecycle.ts';

/** The time to wait for a new trust bundle. The kubelet updates a mounted ConfigMap within about 90 seconds. */
const trustSeconds = 170;
/** A public address that is unknown inside the cluster. The test never resolves it. */
const outsideOrigin = 'https://secrets.example.com:8443';

const readAgentImage = (world: World, namespace: string, pod: string): string =>
  world.kubectl(`-n ${namespace} get ${pod} -o jsonpath={.spec.initContainers[0].image}`);

const by = (pod: string) => ({ namespace: ci, pod });

/** Throws if any container of the reader or writer from before the upgrade has restarted. */
function demandNoRestart(world: World): void {
  const path = '{.status.initContainerStatuses[0].restartCount}{.status.containerStatuses[0].restartCount}';
  for (const [namespace, pod] of [
    [shop, world.facts.get(facts.reader)!],
    [ci, 'pod/writer'],
  ] as const) {
    const restarts = world.kubectl(`-n ${namespace} get ${pod} -o jsonpath=${path}`);
    if (restarts !== '00') throw new Error(`${pod} was restarted: ${restarts}`);
  }
}

export const steps: readonly Step[] = [
  {
    title: 'rendering the chart twice produces identical output',
    run(world) {
      writeFileSync(join(world.folder, 'values.json'), world.facts.get(facts.values)!);
      const render = (): string =>
        world.helm(`template ${release} ${chart} --namespace ${service} --values values.json`);
      if (render() !== render()) throw new Error('The two renderings differ');
    },
  },
  {
    title: 'Helm upgrades the release with a new agent image, agent log level and public origin',
    seconds: 240,
    async run(world) {
      const values = JSON.parse(world.facts.get(facts.values)!) as ServiceValues;
      const next = await world.image('agent-successor');
      const digest = await world.imageDigest('agent-successor');
      if (values.agent.formerDigests.includes(digest)) throw new Error('Both agent images have the same digest');
      const before = world.kubectl(`-n ${service} get pod letterlock-server-0 -o jsonpath={.metadata.uid}`);
      helmApply(world, 'upgrade', service, {
        ...values,
        publicOrigins: [outsideOrigin],
        agent: {
          image: imageValues(next),
          formerImages: [await world.image('agent')],
          formerDigests: [...values.agent.formerDigests, digest],
          logLevel: 'debug',
        },
      });
      const after = world.kubectl(`-n ${service} get pod letterlock-server-0 -o jsonpath={.metadata.uid}`);
      if (after === before) throw new Error('The server was not replaced');
      await waitForWebhookTrust(world);
    },
  },
  {
    title: 'the service accepts an external client that uses the public origin, and rejects any other origin',
    async run(world) {
      const pods = ['letterlock-server-0'];
      await withForwards(world, { namespace: service, pods, port: 8443 }, ([place = '']) => {
        const runCli = (origin: string, words: string) =>
          world.tryLetterlock(words, { variables: { LETTERLOCK_ADDRESS: origin, LETTERLOCK_DIAL: place } });
        const { fingerprint } = JSON.parse(runCli(outsideOrigin, 'status -o json').stdout) as { fingerprint: string };
        const proved = `grant list --key anna.key --trust ${fingerprint}`;
        const right = runCli(outsideOrigin, proved);
        if (right.status !== 0) throw new Error(`A request to the public origin failed: ${right.stderr}`);
        const wrong = runCli('https://other.example.com:8443', proved);
        if (wrong.status !== 3)
          throw new Error(`With another origin, the command exited with status ${wrong.status}: ${wrong.stderr}`);
      });
    },
  },
  {
    title: 'a pod from before the upgrade retains its file although the new instance has no secrets',
    run(world) {
      const found = readPassword(world, shop, world.facts.get(facts.reader)!);
      if (found !== 'first') throw new Error(`The reader has ${found}`);
      demandNoRestart(world);
    },
  },
  {
    title: 'a pod created after the upgrade gets the new agent and can write',
    async run(world) {
      const next = await world.image('agent-successor');
      world.apply([writerPod(await world.image('app'), ci, 'writer-next', 'deployer')]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer-next --timeout=50s`);
      if (readAgentImage(world, ci, 'pod/writer-next') !== next)
        throw new Error('The new pod does not have the new agent');
      await world.eventually(
        'the new pod could not write',
        () => write(world, { by: by('writer-next'), to: shop, password: 'second' }).stdout.endsWith(' 201'),
        50,
      );
    },
  },
  {
    title: 'pods with the old agent enrol with the new instance, and read and write without restarting',
    seconds: 2 * trustSeconds + 60,
    async run(world) {
      const reader = world.facts.get(facts.reader)!;
      await waitForPassword(world, { namespace: shop, count: 1, password: 'second', seconds: trustSeconds });
      await world.eventually(
        'the writer with the old agent could not write',
        () => write(world, { by: by('writer'), to: shop, password: 'third' }).stdout.endsWith(' 201'),
        trustSeconds,
      );
      await waitForPassword(world, { namespace: shop, count: 1, password: 'third' });
      if (listRunningPods(world, shop)[0] !== reader) throw new Error('The reader was replaced');
      if (readAgentImage(world, shop, reader) !== (await world.image('agent')))
        throw new Error('The reader does not have the old agent');
      demandNoRestart(world);
    },
  },
  {
    title: 'helm test confirms that the admission policies refuse attacks',
    run(world) {
      const output = world.helm(`test ${release} --namespace ${service} --logs --timeout 80s`, { seconds: 90 });
      if (!output.includes('ok - letterlock-shape refuses')) throw new Error(output);
    },
  },
  {
    title: 'after a Helm rollback, new pods get the old agent and can write and read',
    seconds: 240,
    async run(world) {
      world.helm(`rollback ${release} 1 --namespace ${service} --wait --timeout 120s`, { seconds: 130 });
      await waitForWebhookTrust(world);
      world.kubectl(`-n ${ci} delete pod writer writer-next --wait=true`);
      world.kubectl(`-n ${shop} delete pod -l app=orders --wait=true`);
      world.apply([writerPod(await world.image('app'), ci, 'writer', 'deployer')]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=50s`);
      if (readAgentImage(world, ci, 'pod/writer') !== (await world.image('agent')))
        throw new Error('The new pod does not have the old agent');
      await world.eventually('no write succeeded after the rollback', () => {
        const { stdout } = write(world, { by: by('writer'), to: shop, password: 'fourth' });
        return stdout.endsWith(' 201');
      });
      await waitForPassword(world, { namespace: shop, count: 1, password: 'fourth', seconds: 100 });
    },
  },
];
