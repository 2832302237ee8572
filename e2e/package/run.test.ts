import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe } from '@jest/globals';
// oxlint-disable-next-line no-restricted-imports -- The packages must pass the same tests as the checkout.
import { greetingFile, testLikeEnv } from '../../packages/cli/src/testing/like-env.ts';
import { startMainJob } from './main-job.ts';
import { emptyPlace, newParent, nodeOf, stopAll, type Place } from './packages.ts';
import { getBuiltPackages } from './shared-build.ts';

const parent = newParent();
let place: Place;
let executable: string;

beforeAll(async () => {
  const built = getBuiltPackages();
  executable = join(built, `letterlock-${process.platform}-${process.arch}`);
  place = emptyPlace(parent, [nodeOf(26)]);
  const archive = readdirSync(built).find((name) => /^letterlock-\d.*\.tgz$/.test(name))!;
  place.run('npm', 'install', '-g', '--prefix', 'all', join(built, archive));
  await startMainJob(place, executable);
  const letterlock = (line: string): string => place.run(executable, ...line.split(' ')).trim();
  const alice = letterlock('key show --key alice.key --quiet');
  letterlock(`grant put --who ${alice} --verbs read,write --path team-a --key anna.key`);
  writeFileSync(join(place.folder, 'greeting.env'), greetingFile);
  place.variables['LETTERLOCK_KEY'] = join(place.folder, 'alice.key');
  letterlock('secret write team-a/greeting --file greeting.env');
});
afterAll(async () => {
  await stopAll();
  rmSync(parent, { recursive: true, force: true });
});

describe('letterlock run in the npm package', () => {
  testLikeEnv(() => ({
    command: join(place.folder, 'all/bin/letterlock'),
    folder: place.folder,
    environment: place.variables,
  }));
});

describe('letterlock run in the executable', () => {
  testLikeEnv(() => ({ command: executable, folder: place.folder, environment: place.variables }));
});
