import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { ITxnRequest } from 'etcd3';
import { EtcdStore } from './etcd-store.ts';
import { buildMilliseconds, EtcdServer } from './testing/etcd-server.ts';

let server: EtcdServer;
beforeAll(async () => {
  server = await EtcdServer.start();
}, buildMilliseconds);
afterAll(() => server.close());

test.each([
  { name: 'are batched when etcd counts nested writes against its quota', counts: true, calls: 1 },
  { name: 'are sent separately when etcd does not count nested writes', counts: false, calls: 3 },
  { name: "are sent separately while etcd's version is unknown", counts: undefined, calls: 3 },
])('writes in the same event loop turn $name', async ({ counts, calls }) => {
  const { endpoint, credentials } = server;
  const store = new EtcdStore({ endpoints: [endpoint], credentials, prefix: 'nested/', timeoutMilliseconds: 10_000 });
  const member = store.members[0]!;
  const made: ITxnRequest[] = [];
  const { transact } = member;
  Object.assign(member, {
    transact: (request: ITxnRequest) => {
      made.push(request);
      return transact(request);
    },
  });
  Object.defineProperty(member, 'countsNestedWrites', { value: counts });
  const keys = ['a', 'b', 'c'];
  try {
    await Promise.all(
      keys.map((key) => store.transact({ compare: [], then: [{ do: 'put', key, value: Buffer.from(key) }] })),
    );
    expect(made).toHaveLength(calls);
    expect((await store.range({ prefix: '', limit: 9 })).entries.map(({ key }) => key)).toEqual(keys);
  } finally {
    store.close();
  }
});

test("requests etcd's version after the first write", async () => {
  const { endpoint, credentials } = server;
  const store = new EtcdStore({ endpoints: [endpoint], credentials, prefix: 'asked/', timeoutMilliseconds: 10_000 });
  const member = store.members[0]!;
  const { status } = member;
  const { promise: asked, resolve } = Promise.withResolvers<void>();
  Object.assign(member, { status: () => status().finally(resolve) });
  await store.transact({ compare: [], then: [{ do: 'put', key: 'a', value: Buffer.from('a') }] });
  await asked;
  expect(member).toMatchObject({ version: expect.stringMatching(/^3\.\d+\.\d+$/), countsNestedWrites: true });
  store.close();
});
