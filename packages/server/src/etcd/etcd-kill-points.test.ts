/**
 * Kills the service at every store call of a wrap open and of a secret write, against a real etcd.
 * @module
 */
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import {
  killEverywhere,
  prepareSecret,
  prepareWrap,
  secretOperations,
  tallyLine,
  wrapOperations,
  type CrashScene,
  type JournalStore,
} from '@letterlock/core/testing';
import { EtcdStore } from './etcd-store.ts';
import { buildMilliseconds, EtcdServer } from './testing/etcd-server.ts';

// Writes can be slow, because other tests share the disk.
jest.setTimeout(180_000);

let server: EtcdServer;
const stores: EtcdStore[] = [];

beforeAll(async () => {
  server = await EtcdServer.start();
}, buildMilliseconds);
afterAll(async () => {
  for (const store of stores) store.close();
  await server.close();
});

function openStore(): EtcdStore {
  const { endpoint, credentials } = server;
  const store = new EtcdStore({ endpoints: [endpoint], credentials, prefix: `kill/${stores.length}/` });
  stores.push(store);
  return store;
}

const rows: readonly { readonly name: string; readonly prepare: (store: JournalStore) => Promise<CrashScene> }[] = [
  ...wrapOperations
    .filter(({ run }) => run === 'open')
    .map((each) => ({ name: each.name, prepare: (store: JournalStore) => prepareWrap(each, store) })),
  ...secretOperations
    .filter(({ before, run }) => run === 'write' && before === 0)
    .map((each) => ({ name: each.name, prepare: (store: JournalStore) => prepareSecret(each, store) })),
];

test.each(rows)('$name: a new process completes it after a kill at any store call', async ({ name, prepare }) => {
  const tally = await killEverywhere(prepare, openStore);
  process.stdout.write(`${tallyLine(`etcd, ${name}`, tally)}\n`);
  expect(tally.kills).toBeGreaterThanOrEqual(2);
  expect(tally).toMatchObject({ missing: 0, changes: tally.records });
});
