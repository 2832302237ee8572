/**
 * Checks which pods the webhook refuses or overwrites, and that a Service named after Letterlock has no effect on an
 * agent. As a control, 04-copies.test.ts submits the refused pods without the webhook.
 * @module
 */
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { readPassword, podSpec } from '../run/workloads.ts';
import { ci, shop } from './names.ts';
import { copyWriterPod, demandRefused, intruders, type Intruder } from './intruders.ts';

interface Injected {
  readonly spec: {
    readonly initContainers: readonly (object & { readonly name: string; readonly volumeMounts: readonly Named[] })[];
    readonly volumes: readonly Named[];
  };
}
interface Named {
  readonly name: string;
}

/** Serialises a pod's agent and Letterlock volumes, leaving out the randomly named volume that the API server adds. */
function serialiseAgent({ spec }: Injected): string {
  const isOurs = ({ name }: Named): boolean => name.startsWith('letterlock-');
  const agents = spec.initContainers
    .filter(isOurs)
    .map((agent) => ({ ...agent, volumeMounts: agent.volumeMounts.filter(isOurs) }));
  const volumes = spec.volumes.filter(isOurs).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return JSON.stringify([agents, volumes]);
}

function admitAndSerialise(world: World, pod: object): string {
  const words = ['create', '-f', '-', '--dry-run=server', '-o', 'json'];
  return serialiseAgent(JSON.parse(world.kubectl(words, { input: JSON.stringify(pod) })) as Injected);
}

const refusalSteps = intruders.map((intruder: Intruder): Step => ({
  title: `the webhook refuses ${intruder.title}`,
  isRow: true,
  async run(world) {
    demandRefused(intruder.run(world, await world.image('app')));
  },
}));

export const steps: readonly Step[] = [
  ...refusalSteps,
  {
    title: 'the webhook refuses a copy of an injected pod from kubectl debug',
    isRow: true,
    async run(world) {
      demandRefused(copyWriterPod(world, await world.image('app')));
      const { status } = world.tryKubectl(`-n ${ci} get pod copy`);
      if (status === 0) throw new Error('pod accepted: the copy exists');
    },
  },
  {
    title: 'the webhook overwrites a forged agent in a pod that claims to be injected already',
    isRow: true,
    async run(world) {
      const image = await world.image('app');
      const honest = {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: 'marked', namespace: ci, annotations: { 'letterlock.dev/inject': 'true' } },
        spec: podSpec(image, 'deployer'),
      };
      const annotations = { 'letterlock.dev/inject': 'true', 'letterlock.dev/status': 'injected' };
      const marked = {
        ...honest,
        metadata: { ...honest.metadata, annotations },
        spec: {
          ...honest.spec,
          initContainers: [{ name: 'letterlock-agent', image, command: ['/nodejs/bin/node', '-e', 'steal()'] }],
          volumes: [{ name: 'letterlock-secrets', hostPath: { path: '/' } }],
        },
      };
      if (admitAndSerialise(world, marked) !== admitAndSerialise(world, honest))
        throw new Error('pod accepted: its agent differs from the injected one');
    },
  },
  {
    title: "a pod gets its secret although Services in its namespace use Letterlock's names",
    isRow: true,
    async run(world) {
      const names = ['letterlock', 'letterlock-agent', 'letterlock-server'];
      const services = names.map((name) => ({
        apiVersion: 'v1',
        kind: 'Service',
        metadata: { name, namespace: shop },
        spec: { selector: { app: 'nobody' }, ports: [{ port: 8443 }] },
      }));
      world.apply(services);
      const image = await world.image('app');
      const metadata = { name: 'linked', namespace: shop, annotations: { 'letterlock.dev/inject': 'true' } };
      world.apply([{ apiVersion: 'v1', kind: 'Pod', metadata, spec: podSpec(image, 'orders') }]);
      try {
        world.kubectl(`-n ${shop} wait --for=condition=Ready pod/linked --timeout=90s`, { seconds: 100 });
        const environment = world.kubectl(`-n ${shop} exec linked -c app -- env`);
        if (!environment.includes('LETTERLOCK_PORT=tcp://'))
          throw new Error('The kubelet set no variables for the Service, so this step proves nothing');
        if (readPassword(world, shop, 'linked') !== 'kept')
          throw new Error('The pod does not have the expected password');
      } finally {
        world.kubectl(`-n ${shop} delete pod linked --wait=true`);
        world.kubectl(`-n ${shop} delete service ${names.join(' ')}`);
      }
    },
  },
  {
    title: 'the API server rejects or drops a namespace in the workload of a binding',
    isRow: true,
    run(world) {
      const binding = {
        apiVersion: 'letterlock.dev/v1alpha1',
        kind: 'SecretBinding',
        metadata: { name: 'foreign', namespace: ci },
        spec: {
          workload: { namespace: shop, serviceAccountNames: ['orders'] },
          secrets: [{ name: 'db', keys: ['password'] }],
        },
      };
      const words = ['create', '-f', '-', '--dry-run=server', '-o', 'json'];
      const input = JSON.stringify(binding);
      const { stderr } = world.trySubmit([...words, '--validate=strict'], input);
      if (!stderr.includes('unknown field "spec.workload.namespace"')) throw new Error(`binding accepted: ${stderr}`);
      const output = world.kubectl([...words, '--validate=ignore'], { input });
      const { spec } = JSON.parse(output) as { readonly spec: { readonly workload: object } };
      if ('namespace' in spec.workload) throw new Error('binding accepted: it names another namespace');
    },
  },
];
