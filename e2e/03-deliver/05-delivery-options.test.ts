/**
 * Checks the other delivery options: an agent in init mode, templates, HTTP notifications and environment variables.
 * @module
 */
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import {
  requestLoggerCommand,
  writeUntilAccepted,
  readDeliveredFile,
  formatsBinding,
  jobWithInitAgent,
  pod,
  twoContainerPod,
} from './more-workloads.ts';
import { account, writeOrThrow, shop } from './workloads.ts';

const password = `a b/c"d'e`;
const files = {
  url: 'pg://orders:a%20b%2Fc%22d%27e@db/orders',
  base64: Buffer.from(password).toString('base64'),
  json: `{"password":${JSON.stringify(password)}}`,
  shell: `PASSWORD='a b/c"d'\\''e'`,
  env: `password="a b/c\\"d'e"\n`,
};

/** Returns the container's DB_PASSWORD and DB_URL, separated by a space. */
function readVariables(world: World, container: string): string {
  const script = 'printf "%s %s" "$DB_PASSWORD" "$DB_URL"';
  return world.tryKubectl(['-n', shop, 'exec', 'variables', '-c', container, '--', 'sh', '-c', script]).stdout;
}

export const steps: readonly Step[] = [
  {
    title: 'a Job completes and reads its file when the agent runs in init mode',
    async run(world) {
      writeOrThrow(world, 'writer', 'for the job');
      world.apply([jobWithInitAgent(await world.image('app'), 'migrate-init')]);
      world.kubectl(`-n ${shop} wait --for=condition=Complete job/migrate-init --timeout=80s`, { seconds: 90 });
      const output = world.kubectl(`-n ${shop} logs job/migrate-init -c app`);
      if (output !== 'for the job') throw new Error(`The Job read ${output}`);
    },
  },
  {
    title: 'the agent renders every template filter and the dotenv format',
    async run(world) {
      world.apply([account(shop, 'formats'), formatsBinding]);
      const image = await world.image('app');
      world.apply([pod(image, 'formats', { account: 'formats', command: requestLoggerCommand })]);
      await writeUntilAccepted(world, 'formats', 'db', { password });
      world.kubectl(`-n ${shop} wait --for=condition=Ready pod/formats --timeout=50s`);
      for (const [path, expected] of Object.entries(files)) {
        const found = readDeliveredFile(world, 'formats', path);
        if (found !== expected) throw new Error(`${path} is ${found}`);
      }
    },
  },
  {
    title: 'with onUpdate HTTP, the agent calls the application after its files change, and not at startup',
    async run(world) {
      const calls = (): string => world.kubectl(`-n ${shop} logs formats -c app`);
      if (calls() !== '') throw new Error(`The application was called at startup: ${calls()}`);
      await writeUntilAccepted(world, 'formats', 'db', { password: 'changed' });
      await world.eventually('the application was not called', () => calls().startsWith('POST /reload\n'));
      if (readDeliveredFile(world, 'formats', 'json') !== '{"password":"changed"}')
        throw new Error('The application was called before its files changed');
      world.kubectl(`-n ${shop} delete pod formats --wait=false`);
    },
  },
  {
    title: 'only the annotated container receives a secret as an environment variable',
    async run(world) {
      const annotations = {
        'letterlock.dev/containers': 'app',
        'letterlock.dev/env-DB_PASSWORD': 'formats/db#password',
      };
      const env = [{ name: 'DB_URL', value: 'pg://orders:$(DB_PASSWORD)@db/orders' }];
      world.apply([twoContainerPod(await world.image('app'), 'variables', annotations, { account: 'formats', env })]);
      world.kubectl(`-n ${shop} wait --for=condition=Ready pod/variables --timeout=50s`);
      const found = ['app', 'web'].map((container) => readVariables(world, container));
      // Kubernetes leaves a reference to an undefined variable unexpanded.
      const expected = ['changed pg://orders:changed@db/orders', ' pg://orders:$(DB_PASSWORD)@db/orders'];
      if (found.join('\n') !== expected.join('\n')) throw new Error(`The containers have ${found.join(' and ')}`);
    },
  },
  {
    title: 'environment variables keep their old values after an update, until the container restarts',
    async run(world) {
      await writeUntilAccepted(world, 'formats', 'db', { password: 'again' });
      await world.eventually(
        'the file did not change',
        () => readDeliveredFile(world, 'variables', 'base64') === 'YWdhaW4=',
      );
      if (!readVariables(world, 'app').startsWith('changed '))
        throw new Error('The variables changed in a running container');
      world.terminateContainer(shop, 'variables', 'app');
      await world.eventually('the container did not restart with the new values', () =>
        readVariables(world, 'app').startsWith('again '),
      );
      world.kubectl(`-n ${shop} delete pod variables --wait=false`);
    },
  },
];
