/** Other people's webhooks change every container, the agent's too: it is let in with what nothing in it reads, and else people are told who it was. @module */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { installSteps } from '../run/install-steps.ts';
import { helmApply, namespaceObject } from '../run/installation.ts';
import { NewLines } from '../run/server-log.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import {
  account,
  bindingObject,
  demandWrite,
  everyPodHas,
  passwordIn,
  podSpec,
  readers,
  writerPod,
} from '../run/workloads.ts';
import { ci, configurations, demandExplained, platform, service, shop, startNeighbours } from './neighbours.ts';

const password = 'beside-neighbours';

/** A pod that one of the neighbours instruments. */
async function instrumented(world: World, name: string, by: string, annotations: object = {}): Promise<void> {
  const metadata = {
    name,
    namespace: shop,
    labels: { instrumented: by },
    annotations: { 'letterlock.dev/inject': 'true', ...annotations },
  };
  world.apply([{ apiVersion: 'v1', kind: 'Pod', metadata, spec: podSpec(await world.image('app'), 'orders') }]);
}

export const steps: readonly Step[] = [
  ...installSteps(service),
  {
    title: 'other webhooks are asked after the injector, and somebody writes',
    seconds: 180,
    async run(world) {
      world.apply([shop, ci, platform].map((name) => namespaceObject(name)));
      world.apply([
        account(shop, 'orders'),
        account(ci, 'deployer'),
        bindingObject(shop, { namespace: ci, name: 'deployer' }),
        writerPod(await world.image('app'), ci, 'writer', 'deployer'),
      ]);
      await startNeighbours(world);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=60s`, { seconds: 70 });
      demandWrite(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password });
    },
  },
  {
    title: 'a pod gets its files although EKS’ identity webhook adds variables and a volume to its agent',
    isRow: true,
    seconds: 120,
    async run(world) {
      world.apply([readers(await world.image('app'), shop, { replicas: 1 })]);
      await everyPodHas(world, { namespace: shop, count: 1, password, seconds: 90 });
      const path = '{.items[0].spec.initContainers[?(@.name=="letterlock-agent")]}';
      const agent = world.kubectl(['-n', shop, 'get', 'pods', '-l', 'app=orders', '-o', `jsonpath=${path}`]);
      for (const added of ['AWS_ROLE_ARN', 'aws-iam-token']) {
        if (!agent.includes(added)) throw new Error(`The agent has no ${added}: nothing was tried`);
      }
    },
  },
  {
    title: 'an agent that was given NODE_OPTIONS gets nothing, and an event names who did it and what helps',
    isRow: true,
    seconds: 120,
    async run(world) {
      await instrumented(world, 'instrumented', 'opentelemetry');
      const annotation = 'instrumentation.opentelemetry.io/container-names';
      await demandExplained(world, 'instrumented', 'Refused', [
        'variable NODE_OPTIONS',
        'the OpenTelemetry operator',
        annotation,
      ]);
      await instrumented(world, 'instrumented-by-name', 'opentelemetry', { [annotation]: 'app' });
      await world.eventually(
        'the annotation did not help',
        () => passwordIn(world, shop, 'instrumented-by-name') === password,
      );
    },
  },
  {
    title: 'an agent that runs with a library of somebody else is refused, and the log says why',
    isRow: true,
    seconds: 120,
    async run(world) {
      const lines = new NewLines(world, service);
      await instrumented(world, 'preloaded', 'dynatrace');
      await lines.demandRefusal('agent_container');
      await demandExplained(world, 'preloaded', 'Refused', ['variable LD_PRELOAD', 'the Dynatrace operator']);
    },
  },
  {
    // https://learn.microsoft.com/en-us/azure/aks/faq, and the conflicts of https://github.com/Azure/AKS/issues/4002
    title: 'Helm upgrades after AKS has written its selectors into every webhook that does not decline them',
    isRow: true,
    seconds: 180,
    async run(world) {
      const names = ['letterlock-injector', ...configurations.map(({ name }) => name)].join(' ');
      const { items } = world.read(`mutatingwebhookconfigurations ${names}`) as {
        readonly items: readonly Configuration[];
      };
      const enforced = items.filter(
        ({ metadata }) => metadata.annotations?.['admissions.enforcer/disabled'] !== 'true',
      );
      const exception = { key: 'kubernetes.azure.com/managedby', operator: 'NotIn', values: ['aks'] };
      for (const { metadata, webhooks } of enforced) {
        const patch = webhooks.map(({ namespaceSelector }, index) => ({
          op: 'replace',
          path: `/webhooks/${index}/namespaceSelector`,
          value: { ...namespaceSelector, matchExpressions: [...(namespaceSelector.matchExpressions ?? []), exception] },
        }));
        const words = ['patch', 'mutatingwebhookconfiguration', metadata.name, '--type=json'];
        world.kubectl([...words, '--field-manager=admissionsenforcer', '-p', JSON.stringify(patch)]);
      }
      helmApply(
        world,
        'upgrade',
        service,
        JSON.parse(readFileSync(join(world.folder, 'values.json'), 'utf8')) as object,
      );
    },
  },
];

interface Configuration {
  readonly metadata: { readonly name: string; readonly annotations?: Readonly<Record<string, string>> };
  readonly webhooks: readonly { readonly namespaceSelector: { readonly matchExpressions?: readonly object[] } }[];
}
