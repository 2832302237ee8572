/** Renames bindings that keepers, a published Secret, a workload's annotation or Helm depend on. @module */
import { match, strictEqual } from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Step } from '../run/story.ts';
import { podSpec } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import {
  buildBinding,
  createBinding,
  createPod,
  describeTeamKey,
  getTeamVariables,
  keepers,
  kubectl,
  readFile,
  shop,
  tryKubectl,
  waitForValue,
  writeFirst,
} from './team.ts';

const update = (world: World, binding: string, user: string): string =>
  kubectl(world, `letterlock secret update db --binding ${binding} --from-literal user=${user}`);

/** Installs or updates the keeper, and returns its id. */
function installKeeper(world: World, ...bindings: readonly string[]): string {
  const names = bindings.map((name) => `${shop}/${name}`).join(' ');
  return kubectl(
    world,
    `letterlock keeper install keeper --binding ${names} --namespace ${keepers} --without-template --quiet`,
  ).trim();
}

function waitForKeeper(world: World): void {
  kubectl(world, `-n ${keepers} rollout status deployment/keeper --timeout=120s`);
}

export const steps: readonly Step[] = [
  {
    title: 'with keyHeldBy: Pod, a recipient updates, rolls back and reads, and renames once a keeper serves the name',
    seconds: 420,
    isRow: true,
    async run(world) {
      const keeper = { name: 'keeper', thumbprint: installKeeper(world, 'kept') };
      createBinding(world, 'kept', { keyHeldBy: 'Pod', keepers: [keeper], recipients: [describeTeamKey(world)] });
      waitForKeeper(world);
      const write =
        'letterlock secret write db --binding kept --from-literal password=first --from-literal user=orders';
      await world.eventually('the keeper did not register', () =>
        tryKubectl(world, write).stdout.includes(keeper.thumbprint),
      );
      await createPod(world, 'kept-1', 'kept');
      update(world, 'kept', 'second');
      await waitForValue(world, 'kept-1', 'user', 'second');
      kubectl(world, 'letterlock secret rollback db --binding kept');
      await waitForValue(world, 'kept-1', 'user', 'orders');
      strictEqual(kubectl(world, 'letterlock secret read db --binding kept --value password'), 'first');

      const rename = () => tryKubectl(world, 'letterlock binding rename kept billing');
      match(rename().stderr, /no keeper serves billing yet/);
      installKeeper(world, 'kept', 'billing');
      waitForKeeper(world);
      let renamed = rename();
      await world.eventually(
        'the rename did not finish',
        () => renamed.status === 0 || (renamed = rename()).status === 0,
      );
      match(renamed.stderr, /until you recreate them: kept-1/);
      await createPod(world, 'kept-2', 'kept');
      await waitForValue(world, 'kept-2', 'password', 'first');
      strictEqual(readFile(world, 'kept-1', 'password'), 'first');
    },
  },
  {
    title: 'a published Secret survives the rename of its binding, and then follows the new binding',
    seconds: 300,
    isRow: true,
    async run(world) {
      const secrets = [{ name: 'db', keys: ['password', 'user'], asSecret: { name: 'web-auth', publish: true } }];
      createBinding(world, 'web', { workload: undefined, secrets });
      writeFirst(world, 'web');
      kubectl(world, 'wait --for=condition=Published lsb/web --timeout=60s');
      const readSecret = () =>
        kubectl(
          world,
          'get secret web-auth -o jsonpath={.metadata.uid},{.metadata.ownerReferences[*].name},{.data.user}',
        );
      const [uid] = readSecret().split(',');
      kubectl(world, 'letterlock binding rename web site');
      update(world, 'site', 'second');
      await world.eventually('the Secret did not follow', () => readSecret() === `${uid},site,${btoa('second')}`);
    },
  },
  {
    title: 'a binding that stands in for a Secret is renamed, and new pods get the Secret from the new binding',
    seconds: 300,
    isRow: true,
    async run(world) {
      createBinding(world, 'stand-in', {
        secrets: [{ name: 'db', keys: ['password', 'user'], asSecret: { name: 'stand-in-auth' } }],
      });
      writeFirst(world, 'stand-in');
      const start = async (name: string): Promise<void> => {
        const spec = podSpec(await world.image('app'), 'stand-in') as { containers: object[] };
        const containers = [{ ...spec.containers[0], volumeMounts: [{ name: 'auth', mountPath: '/auth' }] }];
        const volumes = [{ name: 'auth', secret: { secretName: 'stand-in-auth' } }];
        const metadata = { name, annotations: { 'letterlock.dev/inject': 'true' } };
        const pod = { apiVersion: 'v1', kind: 'Pod', metadata, spec: { ...spec, containers, volumes } };
        await world.eventually(
          `${name} was refused`,
          () => tryKubectl(world, 'create -f -', JSON.stringify(pod)).status === 0,
        );
        kubectl(world, `wait --for=condition=Ready pod/${name} --timeout=120s`);
      };
      const read = (pod: string, key: string): string => kubectl(world, `exec ${pod} -c app -- cat /auth/${key}`);
      await start('stand-in-1');
      kubectl(world, 'letterlock binding rename stand-in substitute');
      update(world, 'substitute', 'second');
      await start('stand-in-2');
      strictEqual(`${read('stand-in-2', 'user')} ${read('stand-in-2', 'password')}`, 'second first');
      strictEqual(read('stand-in-1', 'password'), 'first');
    },
  },
  {
    title: 'a rename waits until a Deployment no longer names the old binding, and serves its rollout meanwhile',
    seconds: 300,
    isRow: true,
    async run(world) {
      createBinding(world, 'named');
      writeFirst(world, 'named');
      const deploy = async (binding: string): Promise<void> => {
        const annotations = { 'letterlock.dev/inject': 'true', 'letterlock.dev/binding': binding };
        const template = {
          metadata: { labels: { app: 'named' }, annotations },
          spec: podSpec(await world.image('app'), 'named'),
        };
        const spec = { selector: { matchLabels: { app: 'named' } }, template };
        kubectl(
          world,
          'apply -f -',
          JSON.stringify({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'named' }, spec }),
        );
        kubectl(world, 'rollout status deployment/named --timeout=120s');
      };
      await deploy('named');
      match(tryKubectl(world, 'letterlock binding rename named pinned').stderr, /deployment\/named name named/);
      await deploy('pinned');
      kubectl(world, 'letterlock binding rename named pinned');
      strictEqual(kubectl(world, 'get lsb named --ignore-not-found'), '');
      await waitForValue(world, 'deployment/named', 'password', 'first');
    },
  },
  {
    title: 'a binding that Helm manages has its values as soon as an upgrade renames it',
    seconds: 300,
    isRow: true,
    async run(world) {
      const chart = join(world.folder, 'team-chart');
      mkdirSync(join(chart, 'templates'), { recursive: true });
      writeFileSync(join(chart, 'Chart.yaml'), 'apiVersion: v2\nname: team\nversion: 1.0.0\n');
      const deploy = (name: string): void => {
        const binding = buildBinding(world, name, { workload: { serviceAccountNames: ['charted'] } });
        writeFileSync(join(chart, 'templates/binding.yaml'), JSON.stringify(binding));
        world.helm(`upgrade --install team ${chart}`, { variables: getTeamVariables(world) });
        kubectl(world, `wait --for=condition=Ready lsb/${name} --timeout=60s`);
      };
      kubectl(world, 'create serviceaccount charted');
      deploy('chart-old');
      writeFirst(world, 'chart-old');
      await createPod(world, 'charted', 'charted');
      await waitForValue(world, 'charted', 'password', 'first');
      match(tryKubectl(world, 'letterlock binding rename chart-old chart-new').stderr, /managed by Helm/);
      deploy('chart-new');
      update(world, 'chart-new', 'second');
      await waitForValue(world, 'charted', 'user', 'second');
      strictEqual(readFile(world, 'charted', 'password'), 'first');
    },
  },
];
