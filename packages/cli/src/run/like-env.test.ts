import { beforeAll, describe } from '@jest/globals';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { greetingFile, testLikeEnv } from '../testing/like-env.ts';
import { usePeople } from '../testing/people.ts';
import { program } from '../testing/run-cli.ts';

const people = usePeople();

beforeAll(async () => {
  await people.run('admin', 'grant put --who reader --verbs read,write --path team-a');
  await people.run('reader', 'secret write team-a/greeting --to reader', greetingFile);
});

describe('letterlock run in a checkout', () => {
  testLikeEnv(() => ({
    command: program,
    folder: people.home.folder,
    environment: {
      PATH: process.env['PATH']!,
      HOME: people.home.folder,
      XDG_CONFIG_HOME: people.home.path('config'),
      XDG_STATE_HOME: people.home.path('state'),
      XDG_CACHE_HOME: join(tmpdir(), 'letterlock-cli-test-cache'),
      ...people.as('reader').environment,
    },
  }));
});
