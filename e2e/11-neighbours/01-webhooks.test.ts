/**
 * Runs third-party webhooks that change every container, including the agent. The service accepts additions that the
 * agent never reads. It refuses other changes, and an event names the likely cause.
 * @module
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { installSteps } from '../run/install-steps.ts';
import { helmApply, namespaceObject } from '../run/installation.ts';
import { LogWatcher } from '../run/server-log.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import {
  account,
  bindingObject,
  writeOrThrow,
  waitForPassword,
  readPassword,
  podSpec,
  readerWorkload,
  writerPod,
} from '../run/workloads.ts';
import { ci, configurations, demandExplained, platform, service, shop, startNeighbours } from './neighbours.ts';

const password = 'beside-neighbours';

/** Creates a pod with a label that makes one of the third-party webhooks instrument it. */
async function createInstrumentedPod(world: World, name: string, by: string, annotations: object = {}): Promise<void> {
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
    title: 'third-party webhooks are registered to run after the injector, and a secret is written',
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
      writeOrThrow(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password });
    },
  },
  {
    title: 'a pod gets its files although the EKS identity webhook adds variables and a volume to its agent',
    isRow: true,
    async run(world) {
      world.apply([readerWorkload(await world.image('app'), shop, { replicas: 1 })]);
      await waitForPassword(world, { namespace: shop, count: 1, password, seconds: 90 });
      const path = '{.items[0].spec.initContainers[?(@.name=="letterlock-agent")]}';
      const agent = world.kubectl(['-n', shop, 'get', 'pods', '-l', 'app=orders', '-o', `jsonpath=${path}`]);
      for (const added of ['AWS_ROLE_ARN', 'aws-iam-token']) {
        if (!agent.includes(added)) throw new Error(`The agent has no ${added}, so this step proves nothing`);
      }
    },
  },
  {
    title:
      'an agent that OpenTelemetry gives NODE_OPTIONS is refused, and the annotation that the event suggests fixes it',
    isRow: true,
    async run(world) {
      await createInstrumentedPod(world, 'instrumented', 'opentelemetry');
      const annotation = 'instrumentation.opentelemetry.io/container-names';
      await demandExplained(world, 'instrumented', 'Refused', [
        'variable NODE_OPTIONS',
        'the OpenTelemetry operator',
        annotation,
      ]);
      await createInstrumentedPod(world, 'instrumented-by-name', 'opentelemetry', { [annotation]: 'app' });
      await world.eventually(
        'the pod with the suggested annotation did not get its files',
        () => readPassword(world, shop, 'instrumented-by-name') === password,
      );
    },
  },
  {
    title: "an agent that Dynatrace gives LD_PRELOAD is refused, and the server's log and an event say why",
    isRow: true,
    async run(world) {
      const lines = new LogWatcher(world, service);
      await createInstrumentedPod(world, 'preloaded', 'dynatrace');
      await lines.waitForRefusal('agent_container');
      await demandExplained(world, 'preloaded', 'Refused', ['variable LD_PRELOAD', 'the Dynatrace operator']);
    },
  },
  {
    // https://learn.microsoft.com/en-us/azure/aks/faq, and the conflicts of https://github.com/Azure/AKS/issues/4002
    title: 'a Helm upgrade succeeds after AKS adds its namespace selectors to every webhook that has not opted out',
    isRow: true,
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
