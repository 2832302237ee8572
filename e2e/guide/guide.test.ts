/** Runs the `sh` blocks of the documentation pages that need no cluster. @module */
import { beforeAll, describe, expect, test } from '@jest/globals';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { buildScript } from './build-script.ts';
import { readBlocks, type Block } from './read-blocks.ts';

const root = join(import.meta.dirname, '..', '..');
/** These pages share one shell, service and folder, so that the test notices if one of them breaks a later one. */
const tutorialPages = [
  'docs/tutorials/send-a-one-time-secret.md',
  'docs/tutorials/share-versioned-secrets.md',
  'docs/how-to/use-curl.md',
  'docs/how-to/recover-from-lost-keys.md',
];
/** The block that stops the service for readers who do not continue. The test skips it. */
const stopScript = 'kill %1\n';
const durableSetup = {
  page: 'docs/how-to/run-without-kubernetes.md',
  headings: ['Start etcd', 'Start and initialise'],
};
/**
 * The pages that start their own service. `after` names another page, or sections of it, that must run first. All pages
 * use the default ports, so their tests cannot run concurrently.
 */
const pages: readonly {
  readonly page: string;
  readonly after?: { readonly page: string; readonly headings?: readonly string[] };
}[] = [
  { page: 'README.md' },
  { page: 'docs/how-to/smart-cards.md' },
  { page: 'docs/how-to/audit-log.md' },
  { page: 'docs/how-to/run-without-kubernetes.md' },
  { page: 'docs/how-to/backup-and-restore.md', after: durableSetup },
  { page: 'docs/how-to/operate-a-single-server.md', after: { page: 'docs/tutorials/run-a-team-server.md' } },
];
/** The timeout for building etcd. The first build takes a minute or two, and later runs use the cached result. */
const etcdMilliseconds = 420_000;
/** The timeout for one page. A long page starts about eighty processes, possibly on a busy machine. */
const pageMilliseconds = 300_000;

/** The number of output lines that a failure report shows. */
const shownLines = 30;

/** The timeout for installing SoftHSM and OpenSC. Later runs use the cached result. */
const cardsMilliseconds = 300_000;

let etcdFolder = '';
let cardsFolder = '';
beforeAll(() => {
  const fetched = spawnSync(join(root, 'tools/smart-cards/install.sh'), {
    encoding: 'utf8',
    timeout: cardsMilliseconds,
  });
  if (fetched.status !== 0) throw new Error(`Cannot install the smart card tools: ${fetched.stderr}`);
  cardsFolder = fetched.stdout.trim();
}, cardsMilliseconds);
beforeAll(() => {
  const built = spawnSync(join(root, 'tools/etcd/build.sh'), ['--with-tools'], {
    encoding: 'utf8',
    timeout: etcdMilliseconds,
  });
  if (built.status !== 0) throw new Error(`Cannot build etcd: ${built.stderr}`);
  etcdFolder = dirname(built.stdout.trim());
}, etcdMilliseconds);

/** Runs a Bash script in the given home folder, with this checkout's programs on the PATH. */
function runInHome(home: string, script: string): SpawnSyncReturns<string> {
  return spawnSync('bash', ['-c', script], {
    cwd: home,
    encoding: 'utf8',
    env: {
      PATH: `${join(root, 'packages/cli/bin')}:${etcdFolder}:${join(cardsFolder, 'bin')}:${process.env['PATH'] ?? ''}`,
      HOME: home,
      // The first tutorial calls mktemp, and its folder must be removed after the test.
      TMPDIR: home,
      LETTERLOCK_TRANSCRIPT: process.env['LETTERLOCK_TRANSCRIPT'] ?? '',
      // All pages share one compile cache, so that commands start faster.
      XDG_CACHE_HOME: join(tmpdir(), 'letterlock-cli-test-cache'),
      // No page tests a power failure, and fsync is slow on a shared disk.
      ETCD_UNSAFE_NO_FSYNC: 'true',
      SOFTHSM2_MODULE: join(cardsFolder, 'libsofthsm2.so'),
    },
    timeout: pageMilliseconds,
  });
}

function expectToRun(blocks: readonly Block[]): void {
  const home = mkdtempSync(join(tmpdir(), 'letterlock-guide-'));
  try {
    const run = runInHome(home, buildScript(blocks));
    // The last lines of the output explain a failure.
    const lastLines = `${run.stdout}\n${run.stderr}`.split('\n').slice(-shownLines);
    expect({ status: run.status, lastLines: run.status === 0 ? [] : lastLines }).toEqual({
      status: 0,
      lastLines: [],
    });
  } finally {
    // A process that the page started may still write files while it exits.
    rmSync(home, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 });
  }
}

describe('documentation', () => {
  test(
    `the commands of ${tutorialPages.join(', ')} work in one shell, in this order`,
    () => {
      const blocks = tutorialPages.flatMap((page) => {
        const pageBlocks = readBlocks(page);
        expect(pageBlocks.length).toBeGreaterThan(1);
        return pageBlocks;
      });
      expectToRun(blocks.filter(({ script }) => script !== stopScript));
    },
    pageMilliseconds + 10_000,
  );

  test.each(pages)(
    'the commands of $page work and print the shown output',
    ({ page, after }) => {
      const pageBlocks = readBlocks(page);
      expect(pageBlocks.length).toBeGreaterThan(1);
      const before =
        after === undefined
          ? []
          : readBlocks(after.page).filter((each) => after.headings?.includes(each.heading) ?? true);
      expect(before.length > 0).toBe(after !== undefined);
      expectToRun([...before, ...pageBlocks]);
    },
    pageMilliseconds + 10_000,
  );

  test('a second "letterlock dev" uses free ports when the default ports are taken', () => {
    const home = mkdtempSync(join(tmpdir(), 'letterlock-guide-'));
    try {
      const { stdout } = runInHome(
        home,
        `mkdir one two
for name in one two; do
  HOME=$PWD/$name letterlock dev 2> $name.txt &
  until grep -qs 'The service is the same' $name.txt; do kill -0 $! || break; sleep 0.2; done
  grep -o 'https*://[a-z0-9.]*:[0-9]*' $name.txt
done
kill %1 %2; wait`,
      );
      const [api, metrics, ...others] = stdout.trim().split('\n');
      expect([api, metrics]).toEqual(['https://localhost:8443', 'http://127.0.0.1:9090']);
      expect(others).toEqual([
        expect.stringMatching(/^https:\/\/localhost:\d+$/),
        expect.stringMatching(/^http:\/\/127.0.0.1:\d+$/),
      ]);
    } finally {
      rmSync(home, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 });
    }
  }, 60_000);
});
