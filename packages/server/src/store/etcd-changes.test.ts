import { EventEmitter, once } from 'node:events';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import type { StoreChange } from '@letterlock/core';
import { EtcdStore } from '../etcd/etcd-store.ts';
import { openWatch, type EtcdWatch } from '../etcd/etcd-watch.ts';
import { buildMilliseconds, EtcdServer } from '../etcd/testing/etcd-server.ts';
import { createLog } from '../process/log.ts';
import { EtcdChanges, type WatchRequest } from './etcd-changes.ts';

const log = createLog('silent');
const checkMilliseconds = 450;

describe('EtcdChanges', () => {
  beforeEach(() => void jest.useFakeTimers());
  afterEach(() => void jest.useRealTimers());

  /** Subscribes through fake watches. A watch starts at once, and keeps up unless the test stalls it. */
  async function subscribe() {
    const etcd = { revision: 1, canStart: true, isStalled: false, isReachable: true, missed: 0 };
    const watches: (WatchRequest & { revision: number | undefined; isClosed: boolean })[] = [];
    const changes = new EtcdChanges({
      log,
      readRevision: async () => (etcd.isReachable ? etcd.revision : Promise.reject(new Error('Unreachable'))),
      openWatch(request): EtcdWatch {
        const watch = {
          ...request,
          revision: undefined as number | undefined,
          isClosed: false,
          requestProgress: () => void (etcd.isStalled || (watch.revision = etcd.revision)),
          close: () => void (watch.isClosed = true),
        };
        watches.push(watch);
        const start = (): void => {
          watch.revision = etcd.revision;
          request.started();
        };
        if (etcd.canStart) setTimeout(start, 1);
        return watch;
      },
    });
    const listener = { changed: () => undefined, missed: () => void (etcd.missed += 1) };
    const subscription = changes.subscribe(['a/'], listener);
    await jest.advanceTimersByTimeAsync(10);
    return { etcd, watches, changes, listener, subscription };
  }

  test('asks for one new read when the watch starts, and for none while the watch keeps up', async () => {
    const { etcd, watches } = await subscribe();
    for (; etcd.revision < 20; etcd.revision += 1) await jest.advanceTimersByTimeAsync(checkMilliseconds);
    expect([etcd.missed, watches.length]).toEqual([1, 1]);
  });

  test.each([
    { name: 'stalls', fault: { isStalled: true, revision: 2 } },
    { name: 'seems healthy while the store is unreachable', fault: { isReachable: false } },
  ])('reports missed changes within a second if the watch $name', async ({ fault }) => {
    const { etcd, watches } = await subscribe();
    Object.assign(etcd, fault, { canStart: false, missed: 0 });
    await jest.advanceTimersByTimeAsync(999);
    expect([etcd.missed, watches[0]!.isClosed]).toEqual([1, true]);
  });

  test('makes the subscribers poll each second while no watch starts, and stops when one does', async () => {
    const { etcd, watches } = await subscribe();
    Object.assign(etcd, { canStart: false, missed: 0 });
    watches[0]!.failed(new Error('Lost'));
    await jest.advanceTimersByTimeAsync(10_000);
    expect(etcd.missed).toBeGreaterThan(10);
    etcd.canStart = true;
    await jest.advanceTimersByTimeAsync(6000);
    etcd.missed = 0;
    await jest.advanceTimersByTimeAsync(10_000);
    expect([etcd.missed, watches.filter(({ isClosed }) => !isClosed).length]).toEqual([0, 1]);
  });

  test('watches a new prefix at once, and closes the watch after the last subscriber has left', async () => {
    const { watches, changes, listener, subscription } = await subscribe();
    const second = changes.subscribe(['b/'], listener);
    await jest.advanceTimersByTimeAsync(10);
    expect(watches).toMatchObject([{ isClosed: true }, { prefixes: ['a/', 'b/'], isClosed: false }]);
    for (const each of [subscription, second]) each[Symbol.dispose]();
    await jest.advanceTimersByTimeAsync(checkMilliseconds);
    expect(watches).toMatchObject([{ isClosed: true }, { isClosed: true }]);
  });
});

describe('a watch on a real etcd', () => {
  const resources = new AsyncDisposableStack();
  const value = Buffer.from('value');
  let server: EtcdServer;
  let store: EtcdStore;

  beforeAll(async () => {
    server = resources.adopt(await EtcdServer.start(), (each) => each.close());
    const options = { endpoints: [server.endpoint], credentials: server.credentials, prefix: 'letterlock/' };
    store = resources.adopt(new EtcdStore(options), (each) => each.close());
  }, buildMilliseconds);
  afterAll(() => resources.disposeAsync());

  const put = async (key: string): Promise<number> =>
    (await store.transact({ compare: [], then: [{ do: 'put', key, value }] })).revision;
  const open = (request: WatchRequest): EtcdWatch =>
    openWatch({ ...request, endpoint: server.endpoint, credentials: server.credentials, keyPrefix: 'letterlock/r/' });
  async function until(isMet: () => boolean | Promise<boolean>): Promise<void> {
    while (!(await isMet())) await new Promise((resolve) => setTimeout(resolve, 20));
  }

  test('reports the changes below its prefixes, and confirms revisions at which they did not change', async () => {
    const events = new EventEmitter();
    const seen: StoreChange[] = [];
    const watch = open({
      prefixes: ['a/', 'b/'],
      started: () => void events.emit('started'),
      changed: (change) => void seen.push(change),
      failed: (error) => void events.emit('error', error),
    });
    using closing = new DisposableStack();
    closing.defer(() => watch.close());
    await once(events, 'started');
    const revision = await put('b/1');
    await store.transact({ compare: [], then: [{ do: 'delete', key: 'b/1' }] });
    const last = await put('b0');
    await until(() => (watch.requestProgress(), watch.revision === last));
    expect(seen).toEqual([
      { key: 'b/1', value, revision },
      { key: 'b/1', value: undefined, revision: revision + 1 },
    ]);
  });

  test('reports missed changes after it was lost and the history was compacted, and then works again', async () => {
    const state = { isCutOff: false, seen: [] as string[] };
    const watches: EtcdWatch[] = [];
    const changes = new EtcdChanges({
      log,
      readRevision: async () => (await store.range({ key: 'sys/schema' })).revision,
      openWatch(request) {
        if (state.isCutOff) throw new Error('Cut off');
        watches.push(open(request));
        return watches.at(-1)!;
      },
    });
    resources.defer(() => changes.close());
    changes.subscribe(['c/'], {
      changed: ({ key }) => void state.seen.push(key),
      missed: () => void state.seen.push('missed'),
    });
    await until(() => watches[0]?.revision !== undefined);
    Object.assign(state, { isCutOff: true, seen: [] });
    await server.kill();
    await until(() => state.seen.includes('missed'));
    await server.restart();
    await until(() => put('c/unseen').then(Boolean, () => false));
    await store.members[0]!.compact(await put('other'));
    Object.assign(state, { isCutOff: false, seen: [] });
    await until(() => watches.length > 1 && watches.at(-1)!.revision !== undefined);
    await put('c/seen');
    await until(() => state.seen.includes('c/seen'));
    expect([...new Set(state.seen)]).toEqual(['missed', 'c/seen']);
  });
});
