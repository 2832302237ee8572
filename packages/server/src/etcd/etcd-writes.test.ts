import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import type { Store } from '@letterlock/core';
import { FaultyStore } from '@letterlock/core/testing';
import { EtcdStore } from './etcd-store.ts';
import { ByteProxy, type ProxyFault } from './testing/byte-proxy.ts';
import { buildMilliseconds, EtcdServer } from './testing/etcd-server.ts';
import { createWorld, writeKinds, type WriteKind } from './testing/write-kinds.ts';
import { countActions, repeatable, runForOutcome, type ReportedOutcome } from './testing/write-outcomes.ts';

// Writes can be slow, because other tests share the disk.
jest.setTimeout(180_000);

/** The number of responses to drop for each kind of write. */
const droppedAnswers = 100;
const otherFaults = 10;
/** The number of responses to delay. It is small because each one costs two timeouts. */
const lateAnswers = 5;
/** The timeout while a response is held, so that the client gives up quickly. */
const shortMilliseconds = 250;
const longMilliseconds = 10_000;

let server: EtcdServer;
let proxy: ByteProxy;
let worlds = 0;
const opened: EtcdStore[] = [];

/** Opens a store and fetches etcd's version first, so that no background call can trigger the injected fault. */
async function openStore(endpoint: string, prefix: string, timeout: number): Promise<EtcdStore> {
  const store = new EtcdStore({ endpoints: [endpoint], credentials: undefined, prefix, timeoutMilliseconds: timeout });
  opened.push(store);
  await Promise.all(store.members.map((member) => member.status()));
  return store;
}

beforeAll(async () => {
  server = await EtcdServer.start({ isSecure: false });
  proxy = await ByteProxy.start(server.port);
}, buildMilliseconds);
afterAll(async () => {
  for (const store of opened) store.close();
  await proxy.close();
  await server.close();
});

interface Tally {
  readonly faults: number;
  /** Maps the number of times that a write was applied to the number of such writes. */
  readonly applied: Readonly<Record<string, number>>;
  readonly misreported: number;
}

/** Repeats one kind of write with a fault each time, and compares the reported outcomes with what was stored. */
async function runWithFaults(
  kind: WriteKind,
  count: number,
  setup: {
    readonly through: Store;
    readonly direct: Store;
    readonly injectFault: () => void;
    readonly after?: () => Promise<void>;
    /** The number of concurrent writes, each to its own object. Defaults to 1. */
    readonly together?: number;
  },
): Promise<Tally> {
  const world = await createWorld(kind, setup.through);
  const outcomes = new Map<string, ReportedOutcome>();
  let faults = 0;
  for (let run = 0; run < count; run += 1) {
    const ready: Awaited<ReturnType<typeof world.prepare>>[] = [];
    for (let each = 0; each < (setup.together ?? 1); each += 1) ready.push(await world.prepare());
    world.store.beforeNextTransaction(() => {
      faults += 1;
      setup.injectFault();
    });
    const answers = await Promise.all(ready.map(({ write }) => runForOutcome(write)));
    for (const [index, { object }] of ready.entries()) outcomes.set(object, answers[index]!);
    await setup.after?.();
  }
  await world.reopen?.();
  await world.audit.resolve(setup.direct, { limit: 4096 });
  const acts = await countActions(world, setup.direct);
  const applied: Record<string, number> = {};
  let misreported = 0;
  for (const [object, what] of outcomes) {
    const times = acts.get(`${kind.act} ${object}`) ?? 0;
    const happened = repeatable.includes(kind.act) ? Math.min(times, 1) : times;
    applied[happened] = (applied[happened] ?? 0) + 1;
    if ((what === 'done' && happened !== 1) || (what === 'refused' && happened !== 0)) misreported += 1;
  }
  return { faults, applied, misreported };
}

function print(title: string, { faults, applied, misreported }: Tally): void {
  const times = Object.keys(applied).join(' or ');
  process.stdout.write(`${title}: ${faults} faults, applied ${times}, misreported ${misreported}\n`);
}

describe.each(writeKinds)('the write $name', (kind) => {
  // A lost or late response came from etcd, so the write was applied. A request that timed out is sent again.
  const proxied = [
    { fault: 'drop_answer', condition: 'when its response is lost', count: droppedAnswers, minApplied: droppedAnswers },
    {
      fault: 'hold_answer',
      condition: 'when its response arrives too late',
      count: lateAnswers,
      minApplied: lateAnswers,
    },
    {
      fault: 'hold_request',
      condition: 'when its request arrives after the timeout',
      count: otherFaults,
      minApplied: otherFaults,
    },
  ] as const satisfies readonly {
    readonly fault: ProxyFault;
    readonly condition: string;
    readonly count: number;
    readonly minApplied: number;
  }[];

  test.each(proxied)(
    'is applied at most once and reported correctly $condition',
    async ({ fault, condition, count, minApplied }) => {
      worlds += 1;
      const prefix = `w${worlds}/`;
      const before = proxy.hits;
      const patient = await openStore(proxy.endpoint, prefix, longMilliseconds);
      const hurried = await openStore(proxy.endpoint, prefix, shortMilliseconds);
      // Connect first, so that only the faulty call has to fit within the short timeout.
      await hurried.range({ key: 'none' }).catch(() => undefined);
      let current = patient;
      const tally = await runWithFaults(kind, count, {
        through: {
          range: (request, options) => current.range(request, options),
          transact: (transaction, options) => current.transact(transaction, options),
        },
        direct: await openStore(server.endpoint, prefix, longMilliseconds),
        injectFault: () => {
          if (fault === 'hold_answer') current = hurried;
          proxy.arm(fault);
        },
        after: async () => {
          current = patient;
          await proxy.release();
        },
      });
      print(`${kind.name}, ${condition}`, tally);
      expect(tally.faults).toBe(count);
      expect(proxy.hits - before).toBe(count);
      expect(Object.keys(tally.applied).filter((times) => Number(times) > 1)).toEqual([]);
      expect(tally.misreported).toBe(0);
      expect(tally.applied[1] ?? 0).toBeGreaterThanOrEqual(minApplied);
    },
  );

  test('is applied at most once and reported correctly when the response to its batch is lost', async () => {
    worlds += 1;
    const prefix = `w${worlds}/`;
    const through = await openStore(proxy.endpoint, prefix, longMilliseconds);
    const direct = await openStore(server.endpoint, prefix, longMilliseconds);
    const injectFault = (): void => proxy.arm('drop_answer');
    const tally = await runWithFaults(kind, otherFaults, { through, direct, injectFault, together: 8 });
    print(`${kind.name}, eight at once, response lost`, tally);
    expect(Object.keys(tally.applied).filter((times) => Number(times) > 1)).toEqual([]);
    expect(tally.misreported).toBe(0);
    expect(tally.applied[1] ?? 0).toBeGreaterThanOrEqual(otherFaults);
  });

  test('is applied once and reported correctly when it is sent twice', async () => {
    worlds += 1;
    const direct = await openStore(server.endpoint, `w${worlds}/`, longMilliseconds);
    let isArmed = false;
    const through = new FaultyStore(direct, ({ transaction }) => {
      if (!isArmed || transaction === undefined) return 'none';
      isArmed = false;
      return 'sent_twice';
    });
    const injectFault = (): void => {
      isArmed = true;
    };
    const tally = await runWithFaults(kind, otherFaults, { through, direct, injectFault });
    print(`${kind.name}, sent twice`, tally);
    expect(tally).toEqual({ faults: otherFaults, applied: { 1: otherFaults }, misreported: 0 });
  });
});

describe('transactions in the same event loop turn', () => {
  const put = (key: string, text: string) => ({ do: 'put', key, value: Buffer.from(text) }) as const;

  test('share one commit, and each get their own result and entries', async () => {
    const store = await openStore(server.endpoint, 'turn/', longMilliseconds);
    const { revision } = await store.transact({ compare: [], then: [put('old', '1')] });
    const answers = await Promise.all(
      [revision, revision + 1].map((is, index) =>
        store.transact({
          compare: [{ key: 'old', field: 'mod', is: '=', revision: is }],
          then: [put(`new${index}`, '1'), { do: 'get', key: `new${index}` }, { do: 'get', key: 'old' }],
          otherwise: [{ do: 'get', key: 'old' }],
        }),
      ),
    );
    const old = { key: 'old', modRevision: revision };
    expect(answers).toMatchObject([
      { succeeded: true, revision: revision + 1, entries: [undefined, old] },
      { succeeded: false, revision: revision + 1, entries: [old] },
    ]);
    expect((await store.range({ key: 'new0' })).entries).toMatchObject([{ modRevision: revision + 1 }]);
    expect((await store.range({ key: 'new1' })).entries).toEqual([]);
  });

  test('have exactly one winner when they create the same key', async () => {
    const store = await openStore(server.endpoint, 'race/', longMilliseconds);
    const claims = Array.from({ length: 20 }, (_, index) =>
      store.transact({
        compare: [{ key: 'one', field: 'create', is: '=', revision: 0 }],
        then: [put('one', String(index)), put(`own${index}`, '1')],
      }),
    );
    const owners = (await Promise.all(claims)).flatMap(({ succeeded }, index) => (succeeded ? [index] : []));
    expect(owners).toHaveLength(1);
    const { entries } = await store.range({ prefix: 'own', limit: 100 });
    expect(entries.map(({ key }) => key)).toEqual([`own${owners[0]}`]);
  });

  test('succeed even if etcd rejects one of the others as too large', async () => {
    const store = await openStore(server.endpoint, 'size/', longMilliseconds);
    const outcomes = await Promise.allSettled([
      store.transact({ compare: [], then: [put('small', '1')] }),
      store.transact({ compare: [], then: [put('huge', 'x'.repeat(2_000_000))] }),
      store.transact({ compare: [], then: [put('other', '1')] }),
    ]);
    expect(outcomes).toMatchObject([
      { status: 'fulfilled' },
      { status: 'rejected', reason: { reason: 'store_request_too_large' } },
      { status: 'fulfilled' },
    ]);
  });
});
