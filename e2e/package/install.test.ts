import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { secret, startMainJob } from './main-job.ts';
import { cloneOf, emptyPlace, newParent, nodeOf, stopAll, type Place } from './packages.ts';
import { bundledProgram, busyProgram } from './sdk-programs.ts';
import { getBuiltPackages } from './shared-build.ts';

const majors = [20, 22, 24, 26];
const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { readonly version: string };
const own = `letterlock-${process.platform}-${process.arch}`;
const esbuild = join(import.meta.dirname, '../../node_modules/.bin/esbuild');
const parent = newParent();
let built: string;

beforeAll(() => {
  built = getBuiltPackages();
});
afterAll(async () => {
  await stopAll();
  rmSync(parent, { recursive: true, force: true });
});

/** Wraps and opens; a second opening is refused. */
async function expectMainJob(place: Place, command: string): Promise<void> {
  const wrap = await startMainJob(place, command);
  const id = wrap();
  expect(place.run(command, 'open', id, '--key', 'bob.key')).toBe(secret);
  expect(place.try(command, 'open', id, '--key', 'bob.key').status).toBe(5);
  await stopAll();
}

describe('the executable', () => {
  test('does the main job where there is no Node, whatever the environment adds to one', async () => {
    const place = emptyPlace(parent, [], []);
    place.variables['NODE_OPTIONS'] = '--no-such-option';
    place.run('/usr/bin/install', join(built, own), 'letterlock');
    await expectMainJob(place, './letterlock');
  });

  test('reads PKCS#12, for which it starts itself', () => {
    const place = emptyPlace(parent);
    place.run('openssl', 'genpkey', '-algorithm', 'EC', '-pkeyopt', 'ec_paramgen_curve:P-256', '-out', 'a.key');
    place.run('openssl', 'req', '-x509', '-key', 'a.key', '-subj', '/CN=a', '-out', 'a.crt');
    writeFileSync(join(place.folder, 'phrase'), 'a phrase');
    place.run(
      'openssl',
      'pkcs12',
      '-export',
      '-inkey',
      'a.key',
      '-in',
      'a.crt',
      '-passout',
      'file:phrase',
      '-out',
      'a.p12',
    );
    const command = join(built, own);
    place.run(command, 'key', 'import', 'a.p12', '--passphrase-file', 'phrase', '--out', 'b.key');
    const idOf = (file: string): string => place.run(command, 'key', 'show', '--key', file, '--quiet');
    expect(idOf('b.key')).toBe(idOf('a.key'));
  });

  test('is there for both processors, with its sum and a list of what is in it', () => {
    const place = emptyPlace(parent);
    const machineOf = (name: string): number => readFileSync(join(built, name)).readUInt16LE(18);
    // @source ELF-64 object file format: EM_X86_64, EM_AARCH64
    expect([machineOf('letterlock-linux-x64'), machineOf('letterlock-linux-arm64')]).toEqual([62, 183]);
    expect(place.run('sh', '-c', `cd '${built}' && sha256sum --check --quiet SHA256SUMS`)).toBe('');
    const bill = JSON.parse(readFileSync(join(built, 'letterlock.sbom.json'), 'utf8')) as {
      readonly components: readonly { readonly name: string }[];
    };
    expect(bill.components.map(({ name }) => name)).toContain('commander');
  });
});

/** Starts a service for trying, and types what it prints into another terminal. */
async function expectFirstWrap(place: Place, commands: string): Promise<void> {
  place.variables['PATH'] = `${join(place.folder, commands)}:${place.variables['PATH']}`;
  const told = await place.start(/The service is the same\./, 'letterlock', 'dev', '--port', '0');
  const [wrap, open, again] = told.split('\n').filter((line) => line.startsWith('  '));
  expect(place.run('bash', '-c', `${wrap}\n${open}\n${again} || test $? = 5`)).toBe('my first secret\n');
  await stopAll();
}

describe('the package of the command', () => {
  test.each(majors)('gives the first wrap on a machine with Node %i and npm', async (major) => {
    const place = emptyPlace(parent, [nodeOf(major)]);
    place.run('npm', 'install', '-g', '--prefix', 'all', join(built, `letterlock-${version}.tgz`));
    const command = './all/bin/letterlock';
    // Where Node is too old, it says what to type.
    const advice = / need 26 or newer; .*: (npm install .+)\n$/.exec(place.try(command, '--version').output)?.[1];
    expect(advice !== undefined).toBe(major < 26);
    if (advice !== undefined) place.run('sh', '-c', advice);
    expect(place.run('node', '--version')).toMatch(`v${major}.`);
    await expectFirstWrap(place, 'all/bin');
  });
});

describe('a git URL', () => {
  // npm 12 takes one only when it is told to.
  const words = ['install', '--allow-git=root', `git+file://${cloneOf(parent)}`];

  test('gives the command', async () => {
    const place = emptyPlace(parent, [nodeOf(26)]);
    place.run('npm', ...words, '-g', '--prefix', 'all');
    await expectFirstWrap(place, 'all/bin');
  });

  test('gives an application the SDK', () => {
    const place = emptyPlace(parent);
    writeFileSync(join(place.folder, 'package.json'), '{}');
    place.run('npm', ...words);
    const script = "import('letterlock').then(({ LetterlockClient }) => console.log(typeof LetterlockClient))";
    expect(place.run('node', '--eval', script)).toBe('function\n');
    writeFileSync(join(place.folder, 'main.mjs'), script);
    place.run(esbuild, 'main.mjs', '--bundle', '--platform=node', '--format=esm', '--outfile=bundle.mjs');
    expect(place.run('node', 'bundle.mjs')).toBe('function\n');
  });
});

describe('the package of the SDK', () => {
  let service: Place;
  let wrap: () => string;
  beforeAll(async () => {
    service = emptyPlace(parent);
    wrap = await startMainJob(service, join(built, own));
    const letterlock = (line: string): string => service.run(join(built, own), ...line.split(' ')).trim();
    const bob = letterlock('key show --key bob.key --quiet');
    letterlock(`grant put --who ${bob} --verbs write,read --path team-a --key anna.key`);
    letterlock('secret write team-a/db/password --file password.txt --key bob.key');
    service.variables['LETTERLOCK_KEY'] = 'bob.key';
  });

  function application(first: readonly string[]): Place {
    const place = emptyPlace(parent, first);
    writeFileSync(join(place.folder, 'package.json'), '{}');
    place.run('npm', 'install', join(built, `letterlock-client-${version}.tgz`));
    copyFileSync(join(service.folder, 'bob.key'), join(place.folder, 'bob.key'));
    Object.assign(place.variables, { ...service.variables, HOME: place.folder, PATH: place.variables['PATH'] });
    return place;
  }

  test.each(majors)('runs the examples of its README on Node %i, by import and by require', (major) => {
    const place = application([nodeOf(major)]);
    const readme = readFileSync(join(place.folder, 'node_modules/@letterlock/client', 'README.md'), 'utf8');
    const [read = '', open = ''] = Array.from(readme.matchAll(/```js\n([^]*?)```/g), ([, code]) => code);
    for (const example of [`${read}console.log(password.length, 'characters');`, open]) {
      const required = example.replaceAll(/^import (.*) from (.*);$/gm, 'const $1 = require($2);');
      writeFileSync(join(place.folder, 'example.mjs'), example);
      writeFileSync(join(place.folder, 'example.cjs'), `(async () => {\n${required}\n})();`);
      for (const file of ['example.mjs', 'example.cjs']) {
        const words = example === open ? [wrap()] : [];
        expect(place.run('node', file, ...words)).toBe(`${secret.length} characters\n`);
      }
    }
    const sealed = `const { encodeBindingSecret } = require('@letterlock/client');
      console.log(encodeBindingSecret({ secrets: [] }, 'db', new Map([['user', 'shop']])).lengthBytes > 0);`;
    expect(place.run('node', '--eval', sealed)).toBe('true\n');
  });

  test.each(majors)('times out and fails over on Node %i while garbage is collected', (major) => {
    const place = application([nodeOf(major)]);
    writeFileSync(join(place.folder, 'busy.mjs'), busyProgram);
    expect(JSON.parse(place.run('node', '--expose-gc', 'busy.mjs'))).toEqual({
      failover: 'succeeded',
      inspection: 'succeeded',
      callTimeout: 'timeout',
      attemptTimeout: 'connect_failed',
      callerTimeout: 'TimeoutError',
    });
  });

  test('works in CommonJS and ES module bundles, also minified, on the oldest and the newest Node', () => {
    const place = application([nodeOf(26)]);
    writeFileSync(join(place.folder, 'handler.mjs'), bundledProgram);
    writeFileSync(join(place.folder, 'library.cjs'), "module.exports = require('@letterlock/client');");
    const bundles = Object.entries({
      'plain.cjs': ['--format=cjs'],
      'plain.mjs': ['--format=esm'],
      'minified.cjs': ['--format=cjs', '--minify'],
      'minified.mjs': ['--format=esm', '--minify'],
    });
    for (const [file, options] of bundles) {
      const words = ['handler.mjs', '--bundle', '--platform=node', '--log-level=warning', `--outfile=${file}`];
      expect(place.try(esbuild, ...words, ...options)).toEqual({ status: 0, output: '' });
    }
    rmSync(join(place.folder, 'node_modules'), { recursive: true });
    for (const [file] of bundles) {
      for (const major of [20, 26]) {
        expect([file, ...place.run(join(nodeOf(major), 'node'), file).split('\n')]).toEqual([
          file,
          secret,
          'LetterlockError ProblemError not_found',
          'TrustError TrustError fingerprint_mismatch',
          'ConnectionError ConnectionError connect_failed',
          'KeyFileError KeyFileError key_not_pem',
          '',
        ]);
      }
    }
  });

  test.each([
    { module: 'nodenext', file: 'example.mts', isAccepted: true },
    { module: 'nodenext', file: 'example.cts', isAccepted: true },
    { module: 'preserve', file: 'example.ts', isAccepted: true },
    { module: 'nodenext', file: 'example.mts', isAccepted: false },
  ])('has types for $file with $module: accepted $isAccepted', ({ module, file, isAccepted }) => {
    const place = application([nodeOf(26)]);
    place.run('npm', 'install', 'typescript');
    const content = isAccepted ? "'text'" : '7';
    const text = `import { LetterlockClient, type Grant, type OpenedWrap } from '@letterlock/client';
      export const open = (client: LetterlockClient, id: string): Promise<OpenedWrap> => client.open(id);
      export const endOf = (grant: Grant): { readonly until?: number } => grant;
      export const wrap = (client: LetterlockClient, to: string): Promise<{ readonly id: string }> =>
        client.wrap({ to, path: 'team-a/db', content: ${content} });`;
    mkdirSync(join(place.folder, 'src'));
    writeFileSync(join(place.folder, 'src', file), text);
    const strict = { strict: true, exactOptionalPropertyTypes: true, skipLibCheck: false };
    const options = { ...strict, noEmit: true, module, target: 'es2022', types: [] };
    const resolution = module === 'preserve' ? { moduleResolution: 'bundler' } : {};
    const configuration = { compilerOptions: { ...options, ...resolution }, include: ['src'] };
    writeFileSync(join(place.folder, 'tsconfig.json'), JSON.stringify(configuration));
    const { status, output } = place.try('node_modules/.bin/tsc');
    expect(output).toMatch(isAccepted ? /^$/ : /'Content'/);
    expect(status === 0).toBe(isAccepted);
  });
});
