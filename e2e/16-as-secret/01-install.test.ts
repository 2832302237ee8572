/** Installs the chart, creates both namespaces, and starts the workloads that stay running. @module */
import { namespaceObject } from '../run/installation.ts';
import { startKeeper, scaleKeeper } from '../run/keepers.ts';
import { sharedInstallSteps, sharedNamespace } from '../run/shared-installation.ts';
import type { Step } from '../run/story.ts';
import { account } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import {
  buildKeeperBinding,
  buildRestartingBinding,
  buildRotatingBinding,
  earlyBinding,
  keeperShape,
  lateBinding,
  lateWorkloads,
  refusedWorkloads,
  restartingShapes,
  rotatingShape,
  stuckWorkloads,
} from './running-shapes.ts';
import { buildWorkload } from './shape.ts';
import {
  applyBindings,
  boundNamespace,
  buildConfigMap,
  buildSecret,
  comparedBindings,
  keeper,
  namespaces,
  other,
  realNamespace,
  secretsBesideBindings,
  settings,
  writeSecrets,
  type Binding,
} from './tenants.ts';

function listBindings(world: World): readonly Binding[] {
  return [
    ...comparedBindings,
    earlyBinding,
    lateBinding,
    buildRotatingBinding(1),
    buildRestartingBinding('first'),
    buildKeeperBinding(world, { user: 'admin', password: 'first' }),
  ];
}

export const steps: readonly Step[] = [
  ...sharedInstallSteps,
  {
    title: 'two namespaces get the same ServiceAccounts and ConfigMaps',
    run(world) {
      for (const name of ['person', keeper])
        world.facts.set(name, world.letterlock(`key generate --out ${name}.key --quiet`).trim());
      const accounts = new Set(listBindings(world).flatMap((binding) => binding.accounts));
      // Some pods run as root, as the pods of many charts do.
      const baseline = { 'pod-security.kubernetes.io/enforce': 'baseline' };
      world.apply([
        namespaceObject(realNamespace, baseline),
        namespaceObject(boundNamespace, { ...baseline, 'letterlock.dev/inject': 'enabled' }),
        ...namespaces.flatMap((namespace) => [
          ...[...accounts].map((name) => account(namespace, name)),
          buildConfigMap(namespace, 'settings', settings),
          buildConfigMap(namespace, 'changing', { level: 'info', removed: 'soon' }),
        ]),
        buildSecret(realNamespace, 'other', other),
        buildSecret(realNamespace, 'unequal', { changed: 'first', removed: 'first' }),
        ...Object.entries(secretsBesideBindings).map(([name, values]) => buildSecret(boundNamespace, name, values)),
      ]);
    },
  },
  {
    title: 'workloads that are applied before their binding get no pods, unless another binding selects the pods',
    async run(world) {
      await applyBindings(world, [earlyBinding]);
      const image = await world.image('app');
      world.apply(
        namespaces.flatMap((namespace) =>
          lateWorkloads.map(({ kind, shape }) => buildWorkload(kind, shape, namespace, image)),
        ),
      );
      const events = `-n ${boundNamespace} get events --field-selector reason=FailedCreate --no-headers`;
      await world.eventually('not every workload reported the missing binding', () => {
        const refusals = world.kubectl(events).match(/^.*binding_missing.*$/gm) ?? [];
        return refusedWorkloads.every(({ shape }) => refusals.some((line) => line.includes(`/${shape.name}`)));
      });
      await world.eventually('the workloads with another binding got no pods', () => {
        const pods = world.kubectl(`-n ${boundNamespace} get pods -o name`);
        return stuckWorkloads.every(({ shape }) => pods.includes(`pod/${shape.name}`));
      });
    },
  },
  {
    title: 'one namespace gets real Secrets, and the other gets bindings with the same values and a keeper',
    async run(world) {
      const bindings = listBindings(world);
      await applyBindings(world, bindings);
      await startKeeper(world, keeper, { service: sharedNamespace, binding: `${boundNamespace}/private` });
      scaleKeeper(world, keeper, 1);
      await writeSecrets(world, bindings);
      const image = await world.image('app');
      world.apply([
        ...namespaces.flatMap((namespace) =>
          [rotatingShape, keeperShape].map((shape) => buildWorkload('Deployment', shape, namespace, image)),
        ),
        ...restartingShapes.map((shape) => buildWorkload('Deployment', shape, boundNamespace, image)),
      ]);
    },
  },
];
