/** Tests which versions the sweeper deletes and counts, and the quota that depends on that count. @module */
import { beforeEach, describe, expect, test } from '@jest/globals';
import { canonicalBytes } from '@letterlock/protocol';
import { announceWrites, ChangeSubscribers } from '../store/index.ts';
import { JournalStore } from '../store/testing/journal-store.ts';
import { getVersionEnvelopePath, versions } from './secret-record.ts';
import { path, reader, readReceipt, SecretsWorld, writer } from './testing/secrets-world.ts';

let journal: JournalStore;
let world: SecretsWorld;

function newWorld(liveVersions?: number): SecretsWorld {
  return new SecretsWorld({
    store: (memory) => {
      journal = new JournalStore(memory);
      return journal;
    },
    ...(liveVersions === undefined ? {} : { liveVersions }),
  });
}
async function hasEnvelope(ver: number): Promise<boolean> {
  const key = world.barrier.getKey(getVersionEnvelopePath(path, ver));
  return (await world.memory.range({ key })).entries.length > 0;
}
async function sweepAll(limit = 100): Promise<{ readonly expired: number; readonly damaged: number; pages: number }> {
  const sum = { expired: 0, damaged: 0, pages: 0 };
  for (;;) {
    const { expired, damaged, isPassComplete } = await world.secrets.sweep({ limit });
    sum.expired += expired;
    sum.damaged += damaged;
    sum.pages += 1;
    if (isPassComplete) return sum;
  }
}

beforeEach(() => {
  world = newWorld();
});

describe('SecretSweeper', () => {
  test("deletes a version's envelope from the second of its expiry, and audits that in the same transaction", async () => {
    const exp = world.clock.nowSeconds() + 60;
    await world.write(await world.make(1, { exp }));
    await world.write(await world.make(2));
    world.clock.advance(59);
    expect(await sweepAll()).toMatchObject({ expired: 0 });
    world.clock.advance(1);
    journal.journal.length = 0;
    expect(await sweepAll()).toMatchObject({ expired: 1 });
    expect([await hasEnvelope(1), await hasEnvelope(2)]).toEqual([false, true]);
    const audit = `${world.barrier.getKey('au')}/`;
    expect(journal.journal).toEqual([
      {
        puts: [versions.getKey(world.barrier, { path, ver: 1 }), expect.stringContaining(audit)],
        deletes: [world.barrier.getKey(getVersionEnvelopePath(path, 1))],
      },
    ]);
    const record = (await world.recordsOf()).at(-1);
    expect(record).toMatchObject({ act: 'secret.expire', who: 'service', obj: `secret/${path}#1`, outcome: 'ok' });
    expect(await sweepAll()).toMatchObject({ expired: 0 });
  });

  test('deletes nothing and reports no expiry to readers while the clock is in doubt', async () => {
    await world.write(await world.make(1, { exp: world.clock.nowSeconds() + 60 }));
    world.clock.step(86_400);
    world.clock.certain = undefined;
    expect(await sweepAll()).toMatchObject({ expired: 0 });
    await expect(world.read()).rejects.toMatchObject({ code: 'unavailable', reason: 'clock_in_doubt' });
    world.clock.step(-86_400);
    world.clock.certain = 'now';
    await world.read();
  });

  test("retains the version's record, so that readers get a receipt for the expiry", async () => {
    const exp = world.clock.nowSeconds() + 60;
    const made = await world.make(1, { exp });
    await world.write(made);
    world.clock.advance(100);
    await sweepAll();
    const refusal = await world.read().catch((error: unknown) => error as { members: { rcpt: string } });
    expect(refusal).toMatchObject({ code: 'gone', members: { st: 'EXPIRED', at: exp } });
    const { rcpt } = (refusal as { members: { rcpt: string } }).members;
    expect(readReceipt(rcpt)).toMatchObject({ st: 'EXPIRED', at: exp, eh: made.read.eh });
    expect((await world.versions()).items).toEqual([{ ver: 1, st: 'EXPIRED', at: exp, exp, wrt: writer.id }]);
    expect((await world.destroy(1)).st).toBe('DESTROYED');
  });

  test('continues across pages and past corrupt records', async () => {
    const exp = world.clock.nowSeconds() + 60;
    for (let ver = 1; ver <= 5; ver += 1) await world.write(await world.make(ver, { exp }));
    const put = {
      do: 'put',
      key: versions.getKey(world.barrier, { path, ver: 3 }),
      value: new Uint8Array(40),
    } as const;
    await world.memory.transact({ compare: [], then: [put] });
    world.clock.advance(60);
    expect(await sweepAll(2)).toEqual({ expired: 4, damaged: 1, pages: 3 });
  });

  test('skips a version that was changed after it was listed', async () => {
    const exp = world.clock.nowSeconds() + 60;
    await world.write(await world.make(1, { exp }));
    world.clock.advance(60);
    const transact = journal.transact.bind(journal);
    let isFirst = true;
    journal.transact = async (transaction, options) => {
      if (isFirst) {
        isFirst = false;
        await world.destroy(1, writer, world.replica('BBBBBBBBBBB', world.memory));
      }
      return transact(transaction, options);
    };
    expect(await sweepAll()).toMatchObject({ expired: 0 });
    expect((await world.versions()).items).toMatchObject([{ ver: 1, st: 'DESTROYED' }]);
  });
});

describe('the quota of live versions', () => {
  beforeEach(async () => {
    world = newWorld(2);
    await world.writeAll([1, 2]);
  });

  test('refuses a version beyond the limit, and says when to retry', async () => {
    const refused = world.write(await world.make(3));
    await expect(refused).rejects.toMatchObject({
      code: 'rate',
      reason: 'live_secrets_quota',
      members: { limit: 'secret_versions' },
      retryAfterSeconds: 60,
    });
    const record = (await world.recordsOf()).at(-1);
    expect(record).toMatchObject({ act: 'secret.write', outcome: 'refused', reason: 'live_secrets_quota' });
    expect((await world.versions()).items).toHaveLength(2);
  });

  test('refuses a version that exceeds the byte limit, also after a pass has recounted the bytes', async () => {
    const [first, second] = [await world.make(1), await world.make(2)];
    const bytes = [first, second].map(({ envelope }) => canonicalBytes(envelope).length);
    world = new SecretsWorld({ liveBytes: bytes[0]! + bytes[1]! - 1 });
    await world.write(first);
    await sweepAll();
    await expect(world.write(second)).rejects.toMatchObject({ code: 'rate', reason: 'live_secrets_quota' });
    await world.destroy(1);
    await expect(world.write(second)).resolves.toMatchObject({ created: true });
  });

  test('does not affect the response to a retry or to an outdated version', async () => {
    const before = newWorld(1);
    world = before;
    const made = await world.make(1);
    await world.write(made);
    expect((await world.write(made)).created).toBe(false);
    await expect(world.write(await world.make(1, { content: 'other' }))).rejects.toMatchObject({ code: 'conflict' });
  });

  test('has room again after a destruction, and after an expiry that the sweeper found', async () => {
    await world.destroy(1);
    await world.write(await world.make(3, { exp: world.clock.nowSeconds() + 60 }));
    await expect(world.write(await world.make(4))).rejects.toMatchObject({ code: 'rate' });
    world.clock.advance(60);
    await sweepAll();
    await world.write(await world.make(4));
    expect(world.secrets.live).toBe(2);
  });

  test('applies to each writer separately', async () => {
    await world.write(await world.make(3, { by: reader, to: [writer] }), reader);
    expect(world.secrets.live).toBe(3);
  });

  test('does not count a write that failed', async () => {
    world = newWorld(1);
    world.store.choose = ({ transaction }) => (transaction === undefined ? 'none' : 'lost');
    await expect(world.write(await world.make(1))).rejects.toMatchObject({ code: 'unavailable' });
    world.store.choose = () => 'none';
    expect(world.secrets.live).toBe(0);
    await world.write(await world.make(1));
  });

  test('counts existing versions after a restart and one pass', async () => {
    const secrets = world.replica('BBBBBBBBBBB', world.memory);
    expect(secrets.live).toBe(0);
    await secrets.sweep({ limit: 100 });
    expect(secrets.live).toBe(2);
    await expect(world.write(await world.make(3), writer, secrets)).rejects.toMatchObject({ code: 'rate' });
  });
});

describe('a sweeper that follows the changes in the store', () => {
  /** Stores two versions, of which the second expires after 100 seconds, and scans them once. */
  async function start() {
    const changes = new ChangeSubscribers();
    world = new SecretsWorld({
      store: (memory) => {
        const announced = announceWrites(memory);
        announced.changes.subscribe([''], changes);
        return announced.store;
      },
    });
    const subscription = world.secrets.sweepOnChanges(changes);
    await world.write(await world.make(1));
    await world.write(await world.make(2, { exp: world.clock.nowSeconds() + 100 }));
    const sweep = (limit = 10) => world.secrets.sweep({ limit });
    await sweep();
    return { changes, subscription, sweep };
  }

  test('reads nothing until a version expires, and then deletes its envelope', async () => {
    const { sweep } = await start();
    world.clock.advance(99);
    expect(await sweep()).toMatchObject({ visited: 0, isPassComplete: true });
    expect(world.secrets.live).toBe(2);
    world.clock.advance(1);
    expect(await sweep()).toMatchObject({ expired: 1 });
  });

  test('scans once more after a version was written during a scan', async () => {
    const { changes, sweep } = await start();
    changes.missed();
    expect(await sweep(1)).toMatchObject({ visited: 1, isPassComplete: false });
    await world.write(await world.make(3));
    await sweep();
    expect(await sweep()).toMatchObject({ visited: 3 });
    expect(await sweep()).toMatchObject({ visited: 0 });
  });

  test('finds an unreported damaged record after five minutes, and then in every scan', async () => {
    const { sweep } = await start();
    world.clock.advance(100);
    for (let scan = 0; scan < 2; scan += 1) await sweep();
    const key = versions.getKey(world.barrier, { path, ver: 1 });
    await world.memory.transact({ compare: [], then: [{ do: 'put', key, value: new Uint8Array(64) }] });
    world.clock.advance(299);
    expect(await sweep()).toMatchObject({ damaged: 0 });
    world.clock.advance(1);
    expect([await sweep(), await sweep()]).toMatchObject([{ damaged: 1 }, { damaged: 1 }]);
  });

  test('scans at every call once it has stopped following', async () => {
    const { subscription, sweep } = await start();
    subscription[Symbol.dispose]();
    expect(await sweep()).toMatchObject({ visited: 2 });
  });
});
