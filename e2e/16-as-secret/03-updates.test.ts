/** Changes secrets and a ConfigMap under running pods, with and without a keeper. @module */
import { once } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { requireSameViewsOnce } from './observe.ts';
import type { View } from './probe.ts';
import {
  buildKeeperBinding,
  buildRestartingBinding,
  buildRotatingBinding,
  keeperShape,
  restartingShapes,
  rotatingShape,
} from './running-shapes.ts';
import { shapeLabel } from './shape.ts';
import {
  applyBindings,
  boundNamespace,
  buildConfigMap,
  encodeValues,
  namespaces,
  secretsBesideBindings,
  writeSecrets,
} from './tenants.ts';

const lastVersion = 4;

/**
 * Reads two files in turn as fast as it can, and prints each value that differs from the previous one. It tries a file
 * twice, because a reader can follow `..data` just before the old directory is removed, as it can with the kubelet.
 */
const watchScript = `
  while [ "$last" != ${lastVersion} ]; do
    for file in first second; do
      value=missing
      { read -r value < /t/plain/$file; [ "$value" != missing ] || read -r value < /t/plain/$file; } 2>/dev/null
      [ "$value" = "$last" ] || echo "$value"
      last=$value
    done
  done`;

const readFile = (view: View, path: string): string | undefined => view.entries.get(path)?.content;

function readLog(world: World, deployment: string): string {
  return world.tryKubectl(`-n ${boundNamespace} logs deployment/${deployment} -c app`).stdout;
}

/** Writes several versions while a process in the pod reads the files, and returns the values that the process saw. */
async function watchRotations(world: World): Promise<readonly string[]> {
  const words = `-n ${boundNamespace} exec deployment/rotating -c app -- timeout 60 sh -c`.split(' ');
  const watcher = world.startKubectl([...words, watchScript]);
  try {
    let output = '';
    watcher.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
    const closed = once(watcher, 'close');
    await world.eventually('the reader did not start', () => output !== '');
    await writeSecrets(world, [2, 3, lastVersion].map(buildRotatingBinding));
    await closed;
    return output.slice(0, -1).split('\n');
  } finally {
    watcher.kill();
  }
}

export const steps: readonly Step[] = [
  {
    title: 'with keyHeldBy: Pod, variables and a mixed volume are the same as with a real Secret',
    run: (world) =>
      requireSameViewsOnce(world, keeperShape, 'The pod had no password', (view) => view.variables.has('PASSWORD')),
  },
  {
    title: 'a changed ConfigMap reaches a mixed volume, and the application is not notified',
    async run(world) {
      const hasLevel = (level: string) => (view: View) => readFile(view, '/t/mixed/level') === level;
      await requireSameViewsOnce(world, rotatingShape, 'The ConfigMap was not mounted', hasLevel('info'));
      world.apply(namespaces.map((name) => buildConfigMap(name, 'changing', { level: 'debug', added: 'now' })));
      // The kubelet updates a pod's volumes as soon as the pod changes, instead of at its next periodic sync.
      for (const name of namespaces) world.kubectl(`-n ${name} annotate pods -l ${shapeLabel}=rotating changed=true`);
      await requireSameViewsOnce(world, rotatingShape, 'The ConfigMap did not change', hasLevel('debug'));
      const requests = readLog(world, 'rotating');
      if (requests !== '') throw new Error(`The application was notified although no secret changed: ${requests}`);
    },
  },
  {
    title: 'a reader never sees a missing file, a partial file or an older version during rotations',
    async run(world) {
      const values = await watchRotations(world);
      const isRising = values.every((value, index) => Number(value) > Number(values[index - 1] ?? 0));
      if (!isRising || values[0] !== '1' || values.at(-1) !== `${lastVersion}`)
        throw new Error(`The reader saw ${JSON.stringify(values)}`);
    },
  },
  {
    title: 'with onUpdate HTTP, the application is notified after its mounted files have changed',
    isRow: true,
    async run(world) {
      await world.eventually('the application was not notified of the last version', () =>
        readLog(world, 'rotating').endsWith(`POST /reload ${lastVersion}\n`),
      );
      if (readLog(world, 'rotating').includes('POST /reload 1\n'))
        throw new Error('The application was notified before its files changed');
    },
  },
  {
    title: 'a binding with keyHeldBy: Pod gains a key, and its secret and one that restarts pods get a new version',
    async run(world) {
      const changed = [
        buildKeeperBinding(world, { user: 'admin', password: 'second', added: 'new key' }),
        buildRestartingBinding('second'),
      ];
      await world.eventually('not every pod logged the first value', () =>
        restartingShapes.every(({ name }) => readLog(world, name) === 'first\n'),
      );
      await applyBindings(world, [...changed, buildRotatingBinding(lastVersion)]);
      await writeSecrets(world, changed);
    },
  },
  {
    title: 'a rotation reaches mounted volumes, but neither subPath mounts nor variables, as with a real Secret',
    isRow: true,
    run: (world) =>
      requireSameViewsOnce(
        world,
        rotatingShape,
        'The rotation did not reach only the volumes',
        (view) =>
          ['/t/plain/first', '/t/mixed/first'].every((path) => readFile(view, path) === `${lastVersion}`) &&
          readFile(view, '/t/single') === '1' &&
          view.variables.get('FIRST') === '1',
      ),
  },
  ...restartingShapes.map(({ name, title }): Step => ({
    title: `with onUpdate Restart, a pod that ${title} restarts with the new value`,
    isRow: true,
    run: (world) => world.eventually('the pod did not log the new value', () => readLog(world, name) === 'second\n'),
  })),
  {
    title: "with keyHeldBy: Pod, a key that the binding gained reaches a running pod's files and a new pod's variables",
    isRow: true,
    seconds: 240,
    async run(world) {
      await requireSameViewsOnce(world, keeperShape, 'The new key did not become a file', (view) =>
        ['/t/plain/added', '/t/mixed/added'].every((path) => readFile(view, path) === 'new key'),
      );
      for (const name of namespaces) world.kubectl(`-n ${name} delete pods -l ${shapeLabel}=private --wait=false`);
      await requireSameViewsOnce(world, keeperShape, 'The new key did not become a variable', (view) =>
        view.variables.has('DB_added'),
      );
    },
  },
  {
    title: 'the namespace with bindings has no Secret objects except the unchanged ones that the story created',
    isRow: true,
    run(world) {
      const { items } = world.read(`-n ${boundNamespace} secrets`) as {
        readonly items: readonly { readonly metadata: { readonly name: string }; readonly data: object }[];
      };
      const found = Object.fromEntries(items.map(({ metadata, data }) => [metadata.name, data]));
      const created = Object.entries(secretsBesideBindings).map(([name, values]) => [name, encodeValues(values)]);
      if (!isDeepStrictEqual(found, Object.fromEntries(created)))
        throw new Error(`A Secret was created or changed; the namespace has ${Object.keys(found).join(', ')}`);
    },
  },
];
