/** Tests the checkpoint chain, and the verification of the audit trail, across changes of the instance key. @module */
import { beforeEach, describe, expect, test } from '@jest/globals';
import {
  AuditVerifier,
  checkpointHash,
  generateSigningKey,
  getVerifyingKey,
  signCheckpoint,
  verifyCheckpoint,
  type SigningKey,
} from '@letterlock/crypto';
import { canonicalize, encodeUtf8 } from '@letterlock/protocol';
import { MemoryStore } from '../store/memory-store.ts';
import { FakeBarrier } from '../store/testing/fake-barrier.ts';
import { FixedClock } from '../store/testing/fixed-clock.ts';
import { AuditTrail } from './audit-trail.ts';
import { checkpointPaths } from './checkpoint-paths.ts';
import { Checkpoints } from './checkpoints.ts';
import { listFormerKeys, prepareKeyHandover } from './key-handover.ts';
import { FakeSink } from './testing/fake-sink.ts';
import { openFacts } from './testing/open-facts.ts';

const clock = new FixedClock();
const barrier = new FakeBarrier();
const [oldKey, newKey, thirdKey] = [generateSigningKey(), generateSigningKey(), generateSigningKey()];
const changed = { code: 'internal', reason: 'checkpoint_changed' };
let store: MemoryStore;

function startReplica(key: SigningKey, replica = 'AAAAAAAAAAA') {
  const trail = new AuditTrail({ replica, barrier, clock });
  const sink = new FakeSink();
  const alarms: string[] = [];
  trail.settled.onRecord(({ seq, bytes }) => sink.take({ place: { seq }, text: new TextDecoder().decode(bytes) }));
  const checkpoints = new Checkpoints({ store, trail, clock, sink, rolledBack: () => alarms.push('rollback') });
  checkpoints.use(key);
  const act = async (): Promise<number | undefined> => {
    await trail.record(store, openFacts);
    return checkpoints.write();
  };
  return { checkpoints, alarms, act, lines: () => sink.lines.map(({ text }) => text) };
}

const handOver = async (from: SigningKey, to: SigningKey) =>
  store.transact(await prepareKeyHandover({ store, clock }, { from, to }));
const put = (key: string, text: string) =>
  store.transact({ compare: [], then: [{ do: 'put', key, value: encodeUtf8(text) }] });
const get = async (key: string) => new TextDecoder().decode((await store.range({ key })).entries[0]!.value);
const forge = (key: SigningKey, n: number, more = {}) =>
  signCheckpoint(key, { au: [['CCCCCCCCCCA', 1, key.thumbprint]], n, prev: key.thumbprint, rev: 99, t: 1, ...more });
const toLine = (ckpt: string, key: SigningKey) => canonicalize({ ckpt, key: { ...getVerifyingKey(key).jwk } });

function verify(lines: readonly string[], { thumbprint }: SigningKey) {
  const verifier = new AuditVerifier(thumbprint);
  for (const [line, text] of lines.entries()) verifier.add(text, { file: 'audit', line });
  return verifier.report();
}

/** Writes checkpoint 1 with the old key, hands over with 2 and 3, and writes checkpoint 4 with the new key. */
async function crossHandover() {
  const replica = startReplica(oldKey);
  await replica.act();
  await handOver(oldKey, newKey);
  replica.checkpoints.use(newKey);
  await replica.act();
  return replica;
}

beforeEach(() => {
  store = new MemoryStore();
});

describe('the checkpoint chain', () => {
  test('has a latest checkpoint that the new key signed, with a higher number, as soon as the key is replaced', async () => {
    await startReplica(oldKey).act();
    await handOver(oldKey, newKey);
    expect(verifyCheckpoint(await get(checkpointPaths.head), getVerifyingKey(newKey)).n).toBe(3);
  });

  test('is not handed over if a checkpoint was stored in the meantime', async () => {
    const handover = await prepareKeyHandover({ store, clock }, { from: oldKey, to: newKey });
    await startReplica(oldKey).act();
    expect((await store.transact(handover)).succeeded).toBe(false);
  });

  test('is not handed over if its latest checkpoint is forged', async () => {
    await put(checkpointPaths.head, forge(thirdKey, 2));
    await expect(handOver(oldKey, newKey)).rejects.toMatchObject(changed);
  });

  test('raises no alarm on a replica that still has the old key, and covers its records once it follows', async () => {
    const replica = startReplica(oldKey);
    await replica.act();
    await handOver(oldKey, newKey);
    expect(await replica.act()).toBeUndefined();
    replica.checkpoints.use(newKey);
    expect(await replica.checkpoints.write()).toBe(4);
    expect(replica.alarms).toEqual([]);
    expect(verify(replica.lines(), newKey)).toMatchObject({ findings: [], records: 2, uncovered: 0 });
  });

  test.each([
    { name: 'had only read the chain before', isRunning: true },
    { name: 'starts afterwards', isRunning: false },
  ])('sends both checkpoints of the handover to the sink of a replica that $name', async ({ isRunning }) => {
    const first = startReplica(oldKey);
    await first.act();
    const second = startReplica(oldKey, 'BBBBBBBBBBA');
    if (isRunning) await second.checkpoints.check();
    await handOver(oldKey, newKey);
    second.checkpoints.use(newKey);
    await second.act();
    expect(verify([...first.lines(), ...second.lines()], newKey)).toMatchObject({ findings: [], checkpoints: 4 });
  });

  test.each([
    { name: 'another key signed', copy: () => forge(thirdKey, 2, { next: thirdKey.thumbprint }) },
    { name: 'is an ordinary checkpoint', copy: () => forge(oldKey, 2) },
  ])('raises the alarm for a handover that $name', async ({ copy }) => {
    const replica = startReplica(oldKey);
    await put(checkpointPaths.lastOf(oldKey.thumbprint), copy());
    await put(checkpointPaths.head, forge(thirdKey, 3));
    await expect(replica.checkpoints.check()).rejects.toMatchObject(changed);
    expect(replica.alarms).toEqual(['rollback']);
  });

  test('raises the alarm if the latest checkpoint goes back to one of the old key', async () => {
    const replica = await crossHandover();
    await put(checkpointPaths.head, forge(oldKey, 5));
    await expect(replica.checkpoints.check()).rejects.toMatchObject(changed);
    expect(replica.alarms).toEqual(['rollback']);
  });

  test('accepts each earlier key only for the checkpoints from before its replacement', async () => {
    await crossHandover();
    await handOver(newKey, thirdKey);
    const { chain } = startReplica(thirdKey, 'BBBBBBBBBBA').checkpoints;
    for (const n of [1, 2, 3, 4, 5, 6]) expect(await chain.readClaims(n)).toMatchObject({ n });
    await put(checkpointPaths.at(3), forge(oldKey, 3));
    await expect(chain.readClaims(3)).rejects.toMatchObject(changed);
  });

  test('ignores a predecessor that a stolen key names for later checkpoints', async () => {
    await crossHandover();
    const former = { ...getVerifyingKey(thirdKey).jwk };
    await put(checkpointPaths.firstOf(oldKey.thumbprint), forge(oldKey, 3, { former }));
    expect(await listFormerKeys(store, getVerifyingKey(newKey), {})).toMatchObject([{ through: 2 }]);
  });
});

describe('AuditVerifier', () => {
  test('verifies the whole trail with only the newest fingerprint, after two changes', async () => {
    const replica = await crossHandover();
    await handOver(newKey, thirdKey);
    replica.checkpoints.use(thirdKey);
    await replica.act();
    expect(verify(replica.lines(), thirdKey)).toMatchObject({
      findings: [],
      checkpoints: 7,
      uncovered: 0,
      formerKeys: [
        { fingerprint: oldKey.thumbprint, through: 2 },
        { fingerprint: newKey.thumbprint, through: 5 },
      ],
    });
  });

  test('does not follow the old fingerprint to the new key, and says what to do', async () => {
    const { findings, last } = verify((await crossHandover()).lines(), oldKey);
    expect(last?.n).toBe(2);
    expect(findings[0]?.what).toMatch(
      /replaced after checkpoint 2; verify the trail with the service's new fingerprint/,
    );
  });

  test('rejects history that the old key signed again', async () => {
    const lines = (await crossHandover()).lines();
    const original = await get(checkpointPaths.at(1));
    const { au, n, rev, t } = verifyCheckpoint(original, getVerifyingKey(oldKey));
    const rewritten = signCheckpoint(oldKey, { au, n, rev, t: t + 1 });
    const { findings } = verify(
      lines.map((line) => line.replace(original, rewritten)),
      newKey,
    );
    expect(findings.map(({ kind }) => kind)).toContain('signature');
  });

  test('rejects a checkpoint that the old key appends after the change', async () => {
    const lines = (await crossHandover()).lines();
    const appended = forge(oldKey, 5, { prev: checkpointHash(await get(checkpointPaths.head)) });
    expect(verify([...lines, toLine(appended, oldKey)], newKey)).toMatchObject({
      findings: [{ kind: 'signature' }],
      last: { n: 4 },
    });
  });
});
