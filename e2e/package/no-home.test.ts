/** The installed programs in a CI job that has no usable home folder and passes its key through a pipe. @module */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { secret, startMainJob } from './main-job.ts';
import { emptyPlace, newParent, nodeOf, stopAll, type Place } from './packages.ts';
import { getBuiltPackages } from './shared-build.ts';

const parent = newParent();

afterAll(async () => {
  await stopAll();
  rmSync(parent, { recursive: true, force: true });
});

test.each([
  {
    name: 'the executable',
    install: () => join(getBuiltPackages(), `letterlock-${process.platform}-${process.arch}`),
  },
  {
    name: 'the npm package',
    install: (place: Place) => {
      place.run('sh', '-c', 'npm install --prefix . "$0"/letterlock-[0-9]*.tgz', getBuiltPackages());
      return join(place.folder, 'node_modules/.bin/letterlock');
    },
  },
])('$name opens a wrap with a warning when HOME is not a folder', async ({ install }) => {
  const place = emptyPlace(parent, [nodeOf(26)]);
  const command = install(place);
  const id = (await startMainJob(place, command))();
  place.variables['HOME'] = '/dev/null';

  const { status, output } = place.try(
    'bash',
    '--norc',
    '-c',
    '"$0" open "$1" --quiet --key <(cat bob.key)',
    command,
    id,
  );

  expect(output).toMatch(new RegExp(`^${secret}(?:letterlock: Warning: .*\\n)+$`));
  expect(output).toContain('This open cannot be resumed');
  expect(status).toBe(0);
});
