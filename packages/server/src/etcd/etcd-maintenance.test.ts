import { beforeEach, describe, expect, test } from '@jest/globals';
import { FixedClock } from '@letterlock/core/testing';
import { castGrpcError } from 'etcd3';
import { EtcdMaintenance } from './etcd-maintenance.ts';
import { MemberChoice } from './member-choice.ts';
import { FakeCluster, FakeMember } from './testing/fake-member.ts';

const mebibyte = 1_048_576;
const week = 604_800;
const turnKey = 'letterlock/maintenance';

let clock: FixedClock;
let cluster: FakeCluster;
let members: readonly FakeMember[];
let choice: MemberChoice;

function newMaintenance(): EtcdMaintenance {
  return new EtcdMaintenance({ members, choice, clock, prefix: 'letterlock/' });
}

function calls(name: string): readonly string[] {
  return members.filter((member) => member.calls.includes(name)).map(({ endpoint }) => endpoint);
}

beforeEach(() => {
  clock = new FixedClock();
  cluster = new FakeCluster();
  members = ['a', 'b', 'c'].map((endpoint) => new FakeMember(endpoint, cluster));
  choice = new MemberChoice(members.length, 0);
});

describe('compaction', () => {
  /** Runs each replica's maintenance once per simulated minute, and returns the revision that each run compacted to. */
  const runMinutes = async (replicas: readonly EtcdMaintenance[], minutes: number): Promise<(number | undefined)[]> => {
    const compacted: (number | undefined)[] = [];
    for (let minute = 0; minute < minutes; minute += 1) {
      cluster.revision += 100;
      for (const replica of replicas) compacted.push((await replica.run()).compactedTo);
      clock.advance(60);
    }
    return compacted;
  };

  test('compacts every five minutes, up to the revision of the previous turn', async () => {
    const compacted = await runMinutes([newMaintenance()], 16);
    // The compaction turns are recorded at revisions 102, 604 and 1105. Defragmentation also writes one record.
    expect(compacted.flatMap((to, minute) => (to === undefined ? [] : [{ minute, to }]))).toEqual([
      { minute: 5, to: 102 },
      { minute: 10, to: 604 },
      { minute: 15, to: 1105 },
    ]);
  });

  test('runs on only one replica per turn', async () => {
    const replicas = [newMaintenance(), newMaintenance(), newMaintenance()];
    const compacted = await runMinutes(replicas, 11);
    expect(compacted.filter((to) => to !== undefined)).toEqual([102, 604]);
  });

  test('continues when the replica that took the last turn has stopped', async () => {
    const others = [newMaintenance(), newMaintenance()];
    await runMinutes([newMaintenance(), ...others], 5);
    const compacted = await runMinutes(others, 2);
    expect(compacted.filter((to) => to !== undefined)).toEqual([102]);
  });

  test('waits five minutes on a replica that starts later', async () => {
    await runMinutes([newMaintenance()], 1);
    clock.advance(86_400);
    const compacted = await runMinutes([newMaintenance()], 6);
    expect(compacted).toEqual([undefined, undefined, undefined, undefined, undefined, 102]);
  });

  test('reports no failure when another replica has already compacted further', async () => {
    const maintenance = newMaintenance();
    await maintenance.run();
    clock.advance(300);
    cluster.compactedTo = 1000;
    expect(await maintenance.run()).toMatchObject({ failed: [] });
  });

  test('ignores a jump of the wall clock', async () => {
    const maintenance = newMaintenance();
    await maintenance.run();
    clock.step(86_400);
    expect((await maintenance.run()).compactedTo).toBeUndefined();
  });

  test('discards all history only while the NOSPACE alarm is active', async () => {
    const maintenance = newMaintenance();
    cluster.revision = 50;
    expect((await maintenance.run()).compactedTo).toBeUndefined();
    cluster.alarms = [{ memberID: '1', alarm: 'Nospace' }];
    expect((await maintenance.run()).compactedTo).toBe(cluster.revision);
  });
});

describe('defragmentation', () => {
  const makeWasteful = (): void => {
    Object.assign(members[1]!, { databaseBytes: 128 * mebibyte, usedBytes: 10 * mebibyte });
  };

  test('does not run on the first start', async () => {
    makeWasteful();
    expect((await newMaintenance().run()).defragmented).toEqual([]);
  });

  test('runs on every member in turn once a week', async () => {
    const maintenance = newMaintenance();
    await maintenance.run();
    clock.advance(week - 1);
    expect((await maintenance.run()).defragmented).toEqual([]);
    clock.advance(1);
    expect((await maintenance.run()).defragmented).toEqual(['a', 'b', 'c']);
    expect((await maintenance.run()).defragmented).toEqual([]);
  });

  test.each([
    { name: 'a file that is mostly free', databaseBytes: 128 * mebibyte, usedBytes: 63 * mebibyte, is: ['b'] },
    { name: 'a file that is half used', databaseBytes: 128 * mebibyte, usedBytes: 64 * mebibyte, is: [] },
    { name: 'a small file', databaseBytes: 63 * mebibyte, usedBytes: mebibyte, is: [] },
  ])('selects $is after an hour for $name', async ({ databaseBytes, usedBytes, is }) => {
    const maintenance = newMaintenance();
    await maintenance.run();
    Object.assign(members[1]!, { databaseBytes, usedBytes });
    clock.advance(3599);
    expect((await maintenance.run()).defragmented).toEqual([]);
    clock.advance(1);
    expect((await maintenance.run()).defragmented).toEqual(is);
  });

  test('runs on only one of several replicas', async () => {
    const replicas = [newMaintenance(), newMaintenance(), newMaintenance()];
    for (const replica of replicas) await replica.run();
    clock.advance(week);
    const reports = await Promise.all(replicas.map((replica) => replica.run()));
    expect(reports.filter(({ defragmented }) => defragmented.length > 0)).toHaveLength(1);
  });

  test('routes calls away from the member being defragmented', async () => {
    const maintenance = newMaintenance();
    await maintenance.run();
    clock.advance(week);
    const current: number[] = [];
    for (const [index, member] of members.entries()) {
      member.defragment = async () => {
        current.push(choice.current === index ? index : -1);
      };
    }
    await maintenance.run();
    expect(current).toEqual([-1, -1, -1]);
  });

  test('skips and reports an unavailable member', async () => {
    const maintenance = newMaintenance();
    await maintenance.run();
    clock.advance(week);
    members[1]!.isUnavailable = true;
    const { defragmented, failed } = await maintenance.run();
    expect(defragmented).toEqual(['a', 'c']);
    expect(failed).toEqual(['b']);
  });

  test('runs when the last turn has a timestamp far in the future', async () => {
    cluster.turns.set(turnKey, { value: Buffer.from(String(clock.nowSeconds() + 2 * week)), revision: 1 });
    expect((await newMaintenance().run()).defragmented).toEqual(['a', 'b', 'c']);
  });

  test('treats an unparsable turn record as missing', async () => {
    cluster.turns.set(turnKey, { value: Buffer.from('x'), revision: 1 });
    expect((await newMaintenance().run()).defragmented).toEqual([]);
    expect(cluster.turns.get(turnKey)?.value.toString()).toBe(String(clock.nowSeconds()));
  });
});

describe('the NOSPACE alarm', () => {
  beforeEach(() => {
    cluster.alarms = [{ memberID: '1', alarm: 'Nospace' }];
  });

  test('is cleared after compaction and defragmentation', async () => {
    const report = await newMaintenance().run();
    expect(report).toMatchObject({ compactedTo: 1, defragmented: ['a', 'b', 'c'], disarmed: 1, alarms: ['Nospace'] });
    expect(cluster.alarms).toEqual([]);
    expect(calls('transact')).toEqual([]);
  });

  test('makes each member compact physically before it is defragmented', async () => {
    cluster.revision = 9;
    await newMaintenance().run();
    const steps = ['compact 9 physically', 'defragment'];
    expect(members.map(({ calls: made }) => made.filter((call) => steps.includes(call)))).toEqual([
      steps,
      steps,
      steps,
    ]);
  });

  test('triggers a repair at most every five minutes', async () => {
    const maintenance = newMaintenance();
    await maintenance.run();
    cluster.alarms = [{ memberID: '1', alarm: 'Nospace' }];
    clock.advance(299);
    expect(await maintenance.run()).toMatchObject({ defragmented: [], disarmed: 0 });
    clock.advance(1);
    expect(await maintenance.run()).toMatchObject({ defragmented: ['a', 'b', 'c'], disarmed: 1 });
  });

  test('stays active when no member could be defragmented', async () => {
    for (const member of members) {
      member.defragment = async () => {
        throw new Error('14 UNAVAILABLE');
      };
    }
    expect(await newMaintenance().run()).toMatchObject({ disarmed: 0, failed: ['a', 'b', 'c'] });
    expect(cluster.alarms).toHaveLength(1);
  });

  test('is not confused with the CORRUPT alarm, which stays active', async () => {
    cluster.alarms = [{ memberID: '1', alarm: 'Corrupt' }];
    expect(await newMaintenance().run()).toMatchObject({ alarms: ['Corrupt'], disarmed: 0 });
    expect(cluster.alarms).toHaveLength(1);
  });
});

test('reports missing maintenance permissions once, and not as a member failure', async () => {
  const maintenance = newMaintenance();
  const denied = Object.assign(new Error('7 PERMISSION_DENIED: etcdserver: permission denied'), { code: 7 });
  for (const member of members) {
    member.compact = member.defragment = async () => {
      throw castGrpcError(denied);
    };
  }
  await maintenance.run();
  clock.advance(week);
  const report = { failed: [], defragmented: [], compactedTo: undefined };
  expect(await maintenance.run()).toMatchObject({ ...report, isNewlyDenied: true });
  expect(await maintenance.run()).toMatchObject({ ...report, isNewlyDenied: false });
});

test('reports a completely unavailable cluster instead of throwing', async () => {
  for (const member of members) member.isUnavailable = true;
  expect(await newMaintenance().run()).toMatchObject({ failed: ['a', 'b', 'c'], databaseBytes: 0 });
});
