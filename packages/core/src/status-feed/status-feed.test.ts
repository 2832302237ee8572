import { describe, expect, test } from '@jest/globals';
import { deliveries } from '../envelopes/delivery-record.ts';
import { liveBinding } from '../policy/testing/fake-bindings.ts';
import { announceWrites, ChangeSubscribers, MemoryStore, type StoreChange } from '../store/index.ts';
import { FakeBarrier } from '../store/testing/fake-barrier.ts';
import { statePrefix } from '../wraps/wrap-record.ts';
import { BindingWorld, readerPod, secretPath } from '../workloads/testing/binding-world.ts';
import { podIdentity, WorkloadsWorld } from '../workloads/testing/workloads-world.ts';
import { StatusFeed, type StatusFeedOptions } from './status-feed.ts';
import { WorkloadLedger } from '../workloads/status/workload-ledger.ts';

function follow(place: Omit<StatusFeedOptions, 'ledger'>) {
  const ledger = new WorkloadLedger(place);
  const reported: string[] = [];
  const feed = new StatusFeed({ ...place, ledger }, { bindingChanged: (key) => reported.push(key), missed() {} });
  const update = async (mustReload = false): Promise<readonly string[]> => {
    const changed = new Set<string>();
    await feed.updateLedger(mustReload, changed);
    return [...changed];
  };
  return { feed, ledger, reported, update };
}

function createWorld() {
  const of = new BindingWorld();
  const { store, changes } = announceWrites(of.store);
  return { world: new BindingWorld({ of, through: store }), place: { store, changes, barrier: of.barrier } };
}

describe('StatusFeed', () => {
  test("applies a pod's enrolment and its removal to the ledger without reading the store", async () => {
    const [{ store, changes }, barrier] = [announceWrites(new MemoryStore()), new FakeBarrier()];
    const world = await WorkloadsWorld.make({ store, barrier });
    const { ledger, update } = follow({ store: {} as never, barrier, changes });
    const { chain } = await world.enrol();
    expect(await update()).toEqual([podIdentity.pod]);
    expect(ledger.getRecords(podIdentity.pod)).toMatchObject({ keyset: world.agent.keyset.jws, chain });
    expect(await update()).toEqual([]);
    await world.workloads.podGone(podIdentity.pod);
    expect(await update()).toEqual([podIdentity.pod]);
    expect(ledger.getRecords(podIdentity.pod)).toMatchObject({ keyset: undefined, chain: undefined });
  });

  test('ignores a late report of a delivery that is older than the one it has read', async () => {
    const { world, place } = createWorld();
    const late: StoreChange[] = [];
    place.changes.subscribe([deliveries.prefix(place.barrier)], { changed: (each) => late.push(each), missed() {} });
    for (const ver of [1, 2]) {
      await world.write(await world.make({ ver }));
      await world.contentFor(readerPod);
    }
    const changes = new ChangeSubscribers();
    const { ledger, update } = follow({ ...place, changes });
    await update(true);
    changes.changed(late[0]!);
    expect(await update()).toEqual([]);
    expect(ledger.getRecords(readerPod.workload.pod).deliveries).toMatchObject([{ ver: 2 }]);
  });

  test('reports a binding only while it is tracked', async () => {
    const { world, place } = createWorld();
    const { feed, reported } = follow(place);
    await feed.track(liveBinding() as never);
    await world.write(await world.make());
    expect(new Set(reported.splice(0))).toEqual(new Set(['shop/orders-db']));
    feed.untrack('shop/orders-db');
    await world.write(await world.make({ ver: 2 }));
    expect(reported).toEqual([]);
  });

  test('reports a revocation when it tracks more one-time secrets than one transaction can check', async () => {
    const { world, place } = createWorld();
    const secrets = [{ name: 'db', opens: 'Once' }] as const;
    world.bindings.put(liveBinding({ secrets }));
    await world.storeOnce(await world.makeOnce());
    const { feed, reported } = follow(place);
    await feed.track(liveBinding({ secrets: Array.from({ length: 130 }, () => secrets[0]) }) as never);
    await feed.checkLiveWraps();
    expect(reported).toEqual([]);
    await world.wraps.purge(secretPath);
    await feed.checkLiveWraps();
    expect(new Set(reported)).toEqual(new Set(['shop/orders-db']));
  });

  test('does not subscribe to the states of one-time secrets, which would slow down every wrap', () => {
    const [changes, barrier] = [new ChangeSubscribers(), new FakeBarrier()];
    follow({ store: new MemoryStore(), barrier, changes });
    expect(changes.prefixes.filter((prefix) => statePrefix(barrier).startsWith(prefix))).toEqual([]);
  });
});
