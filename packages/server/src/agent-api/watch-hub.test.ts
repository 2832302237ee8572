/** Tests what wakes a watch stream. The resync is off, and time stands still unless a test advances it. @module */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { ChangeSubscribers, WatchedRecords, type LiveBinding, type ReadPermission } from '@letterlock/core';
import { FakeBarrier, FakeBindings, FixedClock, liveBinding } from '@letterlock/core/testing';
import { ProblemError, type BindingDelivery, type WatchEvent } from '@letterlock/protocol';
import { WatchHub, type WatchedSession } from './watch-hub.ts';

beforeEach(() => void jest.useFakeTimers({ doNotFake: ['setImmediate', 'nextTick', 'queueMicrotask'] }));
afterEach(() => void jest.useRealTimers());

const barrier = new FakeBarrier();
const tickMilliseconds = 250;
const withKeeper = { keyHeldBy: 'Pod', holders: [{ name: 'keeper', thumbprint: 'keeper' }] } as const;

async function settle(turns = 5): Promise<void> {
  for (let turn = 0; turn < turns; turn += 1) await nextTurn();
}

async function pass(milliseconds: number): Promise<void> {
  for (let left = milliseconds; left > 0; left -= tickMilliseconds) {
    jest.advanceTimersByTime(tickMilliseconds);
    await settle(2);
  }
}

/** Creates a hub with the binding `shop/orders-db`, and fakes for the services that streams read. */
function createHub(binding: Partial<LiveBinding> = {}, resyncMilliseconds = Infinity) {
  const facts = {
    isUnsealed: true,
    revoked: new Set<string>(),
    /** Runs in each evaluation, in place of the read of the enrolment record. */
    beforeEnrolmentRead: async (): Promise<void> => {},
    afterLatestRead: (): void => {},
    wrap: undefined as string | undefined,
    readable: 0,
    plans: [] as readonly string[],
  };
  const [changes, clock, bindings] = [
    new ChangeSubscribers(),
    new FixedClock(),
    new FakeBindings(liveBinding(binding)),
  ];
  const watchedRecords = new WatchedRecords({ barrier, changes });
  const versions = new Map<string, number>();
  /** The pod of each evaluation, and the path of each read of a latest version. */
  const [evaluated, reads]: [string[], string[]] = [[], []];
  const authorities = { seq: 1 };
  const session: WatchedSession = {
    watchedRecords,
    bindings,
    authorities,
    secrets: {
      latest: async ({ action }) => {
        reads.push(action.path);
        const version = versions.get(action.path) ?? 0;
        facts.afterLatestRead();
        return version;
      },
    },
    wraps: { latest: async () => facts.wrap },
    keepers: {
      awaitWrite: async () => undefined,
      findPlans: async () => ({ plans: facts.plans, isCurrent: facts.plans.length > 0 }),
      findReadableVersion: async () => facts.readable,
    },
  };
  const hub = new WatchHub({ session, clock, resyncMilliseconds, isUnsealed: () => facts.isUnsealed });
  const announceKey = (key: string): void => changes.changed({ key, value: undefined, revision: 1 });
  const write = (version: number, path = 'k8s/shop/orders-db/db'): void => {
    versions.set(path, version);
    announceKey(watchedRecords.getLatestKey(path, false));
  };
  const follow = (pod = 'pod', { sa = 'orders', wantsPlans = false } = {}) => {
    const seen = { events: [] as string[], whole: [] as WatchEvent[], outcome: 'open' };
    const stop = new AbortController();
    const following = hub.follow({
      workload: { ns: 'shop', sa, pod },
      notAfter: clock.nowSeconds() + 3600,
      isStillEnrolled: async () => {
        evaluated.push(pod);
        await facts.beforeEnrolmentRead();
        return !facts.revoked.has(pod);
      },
      listSecrets: () =>
        bindings
          .listBindingsOf('shop', sa)
          .filter((each) => each.selectsPod(pod))
          .flatMap((each) =>
            each.secrets.map(({ name }) => {
              const permission = { action: { path: `k8s/shop/${each.name}/${name}` } } as ReadPermission;
              return { binding: each, secret: name, permission };
            }),
          ),
      wantsPlans,
      emit: (event) => {
        const { secret, version, wrap, keys, awaitsKey, plan } = event;
        seen.whole.push(event);
        const words = [secret, version, wrap, ...keys, awaitsKey === true ? 'awaits its key' : ''];
        seen.events.push(plan ?? (secret === '' ? 'end' : words.filter((word) => word !== '').join(' ')));
      },
      signal: stop.signal,
    });
    following.then(
      () => (seen.outcome = 'closed'),
      (error: ProblemError) => (seen.outcome = error.code),
    );
    return Object.assign(seen, { stop });
  };
  const announce = (path: string): void => announceKey(barrier.getKey(path));
  return { hub, facts, changes, clock, bindings, authorities, versions, evaluated, reads, write, announce, follow };
}
type World = ReturnType<typeof createHub>;

const twoSecrets = ['db', 'mail'].map((name) => ({ name, opens: 'Unlimited' }) as const);

describe('a watch stream', () => {
  test('receives each secret once, then an end marker, and then only changes', async () => {
    const { write, follow } = createHub({ secrets: twoSecrets });
    write(3);
    const { events } = follow();
    await settle();
    write(1, 'k8s/shop/orders-db/mail');
    await settle();
    expect(events).toEqual(['db 3', 'mail 0', 'end', 'mail 1']);
  });

  test('receives a version that is written while the stream reads the previous one', async () => {
    const { facts, write, follow } = createHub();
    facts.afterLatestRead = () => {
      facts.afterLatestRead = () => {};
      queueMicrotask(() => write(1));
    };
    const { events } = follow();
    await settle();
    expect(events).toEqual(['db 0', 'end', 'db 1']);
  });

  test('receives the wrap ID of a one-time secret, and again for each new wrap', async () => {
    const { facts, announce, follow } = createHub({ secrets: [{ name: 'token', opens: 'Once' }] });
    const { events } = follow();
    for (const wrap of ['w1', 'w2']) {
      await settle();
      facts.wrap = wrap;
      announce('wrap/at/k8s/shop/orders-db/token');
    }
    await settle();
    expect(events).toEqual(['token 0', 'end', 'token 1 w1', 'token 1 w2']);
  });

  test('receives the Restart action in a separate field that older agents ignore', async () => {
    const { bindings, follow } = createHub();
    const deliveries: readonly BindingDelivery[] = [
      { on_missing: 'Fail', on_update: { action: 'Restart' } },
      { on_missing: 'Fail' },
      { on_update: { action: 'HTTP', port: 8080 } },
    ];
    const { whole } = follow();
    await settle();
    for (const delivery of deliveries) {
      bindings.put(liveBinding({ delivery }));
      await settle();
    }
    expect(whole.slice(2).map(({ delivery, restarts }) => [Buffer.from(delivery).toString(), restarts])).toEqual([
      ['{"on_missing":"Fail"}', true],
      ['{"on_missing":"Fail"}', undefined],
      ['{"on_update":{"action":"HTTP","port":8080}}', undefined],
    ]);
  });

  test('receives the keys that the binding requires when they change', async () => {
    const { bindings, follow } = createHub();
    const { events } = follow();
    await settle();
    bindings.put(liveBinding({ secrets: [{ name: 'db', opens: 'Unlimited', keys: ['password'] }] }));
    await settle();
    expect(events).toEqual(['db 0', 'end', 'db 0 password']);
  });

  test('receives the secrets of a new binding, and their later versions', async () => {
    const { bindings, write, follow } = createHub();
    const { events } = follow();
    await settle();
    bindings.put(liveBinding({ name: 'smtp', secrets: [twoSecrets[1]!] }));
    await settle();
    write(1, 'k8s/shop/smtp/mail');
    await settle();
    expect(events).toEqual(['db 0', 'end', 'mail 0', 'mail 1']);
  });

  test('receives the secrets of a binding that selects the pod after its labels have changed', async () => {
    let isSelected = false;
    const { bindings, follow } = createHub({ selectsPod: () => isSelected });
    const { events } = follow();
    await settle();
    isSelected = true;
    bindings.notify({ podUid: 'pod' });
    await settle();
    expect(events).toEqual(['end', 'db 0']);
  });

  test.each<{ name: string; change: (world: World) => void }>([
    { name: 'its binding is deleted', change: ({ bindings }) => bindings.delete('shop', 'orders-db') },
    { name: 'its secret is removed', change: ({ bindings }) => bindings.put(liveBinding({ secrets: [] })) },
    {
      name: 'its ServiceAccount is removed',
      change: ({ bindings }) => bindings.put(liveBinding({ serviceAccountNames: ['other'] })),
    },
  ])('closes without another event when $name', async ({ change }) => {
    const world = createHub();
    const stream = world.follow();
    await settle();
    world.versions.set('k8s/shop/orders-db/db', 9);
    change(world);
    await settle();
    expect(stream).toMatchObject({ outcome: 'closed', events: ['db 0', 'end'] });
  });

  test.each<{ name: string; change: (world: World) => void; outcome: string }>([
    { name: 'the service is sealed', change: ({ facts }) => (facts.isUnsealed = false), outcome: 'sealed' },
    { name: 'the bindings are stale', change: ({ bindings }) => (bindings.isStale = true), outcome: 'unavailable' },
  ])('closes with $outcome at the next tick or write when $name', async ({ change, outcome }) => {
    for (const wake of [() => pass(tickMilliseconds), async (world: World) => world.write(9)]) {
      const world = createHub();
      const stream = world.follow();
      await settle();
      change(world);
      await wake(world);
      await settle();
      expect(stream).toMatchObject({ outcome, events: ['db 0', 'end'] });
    }
  });

  test.each<{ name: string; change: (world: World) => void }>([
    { name: 'its certificate has expired', change: ({ clock }) => clock.advance(3601) },
    { name: 'the clock was set back', change: ({ clock }) => jest.spyOn(clock, 'nowSeconds').mockReturnValue(1) },
    { name: 'the CAs have changed', change: ({ authorities }) => (authorities.seq += 1) },
  ])('is checked again at the next tick when $name', async ({ change }) => {
    const world = createHub();
    const stream = world.follow();
    await settle();
    world.facts.revoked.add('pod');
    await pass(tickMilliseconds);
    expect(stream.outcome).toBe('open');
    change(world);
    await pass(tickMilliseconds);
    expect(stream.outcome).toBe('bad_proof');
  });

  test('catches up with writes and revocations when the store reports that changes were missed', async () => {
    const { facts, changes, versions, follow } = createHub();
    const [reader, revoked] = [follow('reader'), follow('revoked')];
    await settle();
    versions.set('k8s/shop/orders-db/db', 1);
    facts.revoked.add('revoked');
    changes.missed();
    await settle();
    expect([reader.events.at(-1), revoked.events.at(-1), revoked.outcome]).toEqual(['db 1', 'end', 'bad_proof']);
  });

  test('sends nothing after it was aborted during an evaluation', async () => {
    const { facts, follow } = createHub();
    const stream = follow();
    facts.afterLatestRead = () => stream.stop.abort();
    await settle();
    expect(stream).toMatchObject({ outcome: 'closed', events: [] });
  });
});

describe('a pod that depends on a keeper', () => {
  test.each([
    { name: 'a keeper passes the key', record: 'kslot/pod/orders-db!db', from: 0, to: 2, last: 'db 2' },
    {
      name: 'the only version that it can decrypt is destroyed',
      record: 'secret/v/k8s!shop!orders-db!db/1',
      from: 1,
      to: 0,
      last: 'db 2 awaits its key',
    },
  ])('is notified when $name', async ({ record, from, to, last }) => {
    const { facts, write, announce, follow } = createHub(withKeeper);
    write(2);
    facts.readable = from;
    const { events } = follow();
    await settle();
    facts.readable = to;
    announce(record);
    await settle();
    expect(events.slice(1)).toEqual(['end', last]);
  });

  test.each([
    { name: 'receives each plan once, before the key that came with it', wantsPlans: true, sent: ['first', 'second'] },
    { name: 'receives no plan if its agent has not asked for plans', wantsPlans: false, sent: [] },
  ])('$name', async ({ wantsPlans, sent }) => {
    const { facts, write, announce, follow } = createHub(withKeeper);
    const { events } = follow('pod', { wantsPlans });
    await settle();
    facts.plans = ['first'];
    announce('plan/pod/orders-db/keeper');
    await settle();
    expect(events).toEqual(['db 0', 'end', ...sent.slice(0, 1)]);
    Object.assign(facts, { plans: ['first', 'second'], readable: 1 });
    write(1);
    await settle();
    expect(events).toEqual(['db 0', 'end', ...sent, 'db 1']);
  });

  test('repeats its request at growing intervals while it waits, and stops once it has the key', async () => {
    const { facts, evaluated, write, follow } = createHub(withKeeper);
    write(1);
    follow();
    await settle();
    await pass(8000);
    // The evaluations are at 0, 0.25, 0.75, 1.75, 3.75 and 7.75 s.
    expect(evaluated).toHaveLength(6);
    facts.readable = 1;
    await pass(60_000);
    expect(evaluated).toHaveLength(7);
  });
});

describe('many watch streams', () => {
  async function followMany(world: World, count: number) {
    const streams = Array.from({ length: count }, (_, index) => world.follow(`pod-${index}`));
    await settle();
    world.evaluated.length = 0;
    world.reads.length = 0;
    return streams;
  }

  test('are not evaluated while nothing changes, or when a change concerns other pods', async () => {
    const world = createHub();
    await followMany(world, 3);
    world.write(1, 'k8s/shop/other/db');
    world.bindings.put(liveBinding({ name: 'other', serviceAccountNames: ['other'] }));
    world.bindings.put(liveBinding({ namespace: 'bank' }));
    world.bindings.notify({ podUid: 'pod-1' });
    for (const record of ['wl/other', 'wl/pod-2', 'kslot/other/orders-db!db']) world.announce(record);
    await pass(10_000);
    expect(world.evaluated).toEqual(['pod-1', 'pod-2']);
  });

  test('share one read of a written secret, and are woken 30 in each turn of the event loop', async () => {
    const world = createHub();
    const streams = await followMany(world, 1000);
    world.write(1);
    await settle(1);
    expect(world.evaluated).toHaveLength(30);
    await settle(40);
    expect(streams.filter(({ events }) => events.at(-1) === 'db 1')).toHaveLength(1000);
    expect(world.reads).toHaveLength(1);
  });

  test('do not delay a revocation or a new stream while they wait for their turn', async () => {
    const world = createHub();
    const streams = await followMany(world, 300);
    world.write(1);
    world.facts.revoked.add('pod-299');
    world.announce('wl/pod-299');
    const late = world.follow('late');
    await settle(1);
    expect([streams[299]!.outcome, late.events, streams[298]!.events.at(-1)]).toEqual([
      'bad_proof',
      ['db 1', 'end'],
      'end',
    ]);
  });

  test('receive a write while a burst of new streams is being evaluated', async () => {
    const world = createHub();
    const [earlier] = await followMany(world, 1);
    const slowRead = Promise.withResolvers<void>();
    world.facts.beforeEnrolmentRead = () => slowRead.promise;
    for (let count = 0; count < 100; count += 1) world.follow(`new-${count}`);
    world.facts.beforeEnrolmentRead = async () => {};
    world.write(1);
    await settle();
    expect(earlier!.events.at(-1)).toBe('db 1');
    slowRead.resolve();
  });

  test('all close after a few failed reads when the store is unavailable', async () => {
    const world = createHub();
    const streams = await followMany(world, 300);
    world.facts.beforeEnrolmentRead = () => Promise.reject(new ProblemError('unavailable'));
    world.changes.missed();
    await settle();
    expect(streams.filter(({ outcome }) => outcome === 'unavailable')).toHaveLength(300);
    expect(world.evaluated).toHaveLength(60);
  });

  test('find a change without a notification at the resync, each at its own time', async () => {
    const world = createHub({}, 4000);
    const streams = await followMany(world, 100);
    world.versions.set('k8s/shop/orders-db/db', 1);
    const counts: number[] = [];
    for (const milliseconds of [1750, 2250, 2500]) {
      await pass(milliseconds);
      counts.push(streams.filter(({ events }) => events.at(-1) === 'db 1').length);
    }
    expect([counts[0], counts[1]! > 10 && counts[1]! < 90, counts[2]]).toEqual([0, true, 100]);
  });

  test.each<{ name: string; end: (world: World) => void; outcome: string }>([
    { name: 'the hub is closed', end: ({ hub }) => hub.close(), outcome: 'closed' },
    { name: 'the service is sealed', end: ({ facts }) => (facts.isUnsealed = false), outcome: 'sealed' },
  ])('leave no timer or subscription behind when $name', async ({ end, outcome }) => {
    const world = createHub();
    const streams = await followMany(world, 2);
    end(world);
    await pass(tickMilliseconds);
    expect(streams.map((stream) => stream.outcome)).toEqual([outcome, outcome]);
    expect([jest.getTimerCount(), world.changes.prefixes]).toEqual([0, []]);
  });
});
