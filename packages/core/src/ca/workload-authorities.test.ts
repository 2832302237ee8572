import { beforeEach, describe, expect, test } from '@jest/globals';
import { generateSigningKey, verifyBundle, getVerifyingKey } from '@letterlock/crypto';
import { canonicalBytes, decodeBase64url, encodeUtf8 } from '@letterlock/protocol';
import { AuditTrail, auditPath } from '../audit/audit-trail.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { FakeBarrier } from '../store/testing/fake-barrier.ts';
import { FaultyStore } from '../store/testing/faulty-store.ts';
import { FixedClock } from '../store/testing/fixed-clock.ts';
import { authoritiesPath, decodeAuthorities, encodeAuthorities, type AuthorityState } from './authority-record.ts';
import { createAuthority } from './authority.ts';
import { proveWorkload } from './issue.ts';
import { parseSvid } from './parse-svid.ts';
import { scheduleCaReplacement } from './replacement.ts';
import { agentKey, authority, forge, identity, nowSeconds, trustDomain } from './testing/forge.ts';
import { createInitialState, computeRotationTimes } from './rotation.ts';
import { WorkloadAuthorities } from './workload-authorities.ts';

const instanceKey = generateSigningKey();
const workload = proveWorkload({ identity, containerId: 'containerd://1' });
const key = getVerifyingKey(agentKey);

class World {
  readonly memory = new MemoryStore();
  readonly store = new FaultyStore(this.memory);
  readonly barrier = new FakeBarrier();
  readonly clock = new FixedClock(nowSeconds);
  #replicas = 0;

  /** Opens the CAs as a new replica of the same installation. */
  open(): Promise<WorkloadAuthorities> {
    const { store, barrier, clock } = this;
    this.#replicas += 1;
    const audit = new AuditTrail({ replica: `AAAAAAAAAA${this.#replicas}`, barrier, clock });
    return WorkloadAuthorities.open({ store, barrier, audit, clock, trustDomain, instanceKey });
  }

  async record(): Promise<Uint8Array> {
    const [entry] = (await this.memory.range({ key: authoritiesPath })).entries;
    return entry!.value;
  }

  async put(value: Uint8Array): Promise<void> {
    await this.memory.transact({ compare: [], then: [{ do: 'put', key: authoritiesPath, value }] });
  }

  async audited(replica: string): Promise<readonly string[]> {
    const acts: string[] = [];
    for (let seq = 1; ; seq += 1) {
      const path = auditPath(replica, seq);
      const [entry] = (await this.memory.range({ key: this.barrier.getKey(path) })).entries;
      if (entry === undefined) return acts;
      const { act } = JSON.parse(Buffer.from(this.barrier.decrypt(path, entry.value)).toString()) as {
        readonly act: string;
      };
      acts.push(act);
    }
  }
}

let world: World;
beforeEach(() => {
  world = new World();
});
const claimsOf = (authorities: WorkloadAuthorities) =>
  verifyBundle(authorities.bundle(), getVerifyingKey(instanceKey), { nowSeconds: world.clock.nowSeconds(), minSeq: 0 });

describe('WorkloadAuthorities', () => {
  test('signs a bundle that running agents accept after a restore has brought back older CAs', async () => {
    const before = await world.open();
    const backedUp = await world.record();
    await before.advance({ isRequested: true });
    await world.put(backedUp);
    const seen = claimsOf(before).seq;
    expect(claimsOf(await world.open()).seq).toBeLessThan(seen);
    const value = canonicalBytes({ at: nowSeconds, backup_at: 1, ckpt: 0, id: 'A'.repeat(22), rev: 0, v: 1 });
    await world.memory.transact({ compare: [], then: [{ do: 'put', key: 'sys/restored', value }] });
    expect(claimsOf(await world.open()).seq).toBeGreaterThan(seen);
  });

  test('creates the first CA only once when replicas start concurrently', async () => {
    const [a, b] = await Promise.all([world.open(), world.open()]);
    const c = await world.open();
    expect(new Set([a, b, c].map(({ trusted }) => trusted[0]!.read.key.thumbprint)).size).toBe(1);
    expect(a.trusted).toHaveLength(1);
    expect([await world.audited('AAAAAAAAAA1'), await world.audited('AAAAAAAAAA2')].flat()).toContain(
      'authority.create',
    );
  });

  test('issues a certificate that another replica accepts', async () => {
    const a = await world.open();
    const b = await world.open();
    const { der } = await a.issue(workload, key);
    expect(b.parse(der).identity).toEqual(identity);
    expect(b.parse(der).key.thumbprint).toBe(agentKey.thumbprint);
  });

  test('rejects a certificate from an unknown CA', async () => {
    const a = await world.open();
    const der = await forge();
    expect(() => a.parse(der)).toThrow(expect.objectContaining({ reason: 'cert_chain' }));
  });

  test.each([
    { change: 'it expires', by: () => world.clock.advance(3601), reason: 'cert_expired' },
    { change: 'the clock is set back', by: () => world.clock.step(-7200), reason: 'cert_chain' },
    {
      change: 'its CA is replaced',
      by: async (authorities: WorkloadAuthorities) => {
        const other = await createAuthority({ trustDomain, nowSeconds, lifetimeSeconds: 86_400 });
        const record = encodeAuthorities({ ...createInitialState(other), seq: 2 }).expose();
        await world.put(world.barrier.encrypt(authoritiesPath, record));
        await authorities.refresh();
      },
      reason: 'cert_chain',
    },
  ])('rejects a previously accepted certificate after $change', async ({ by, reason }) => {
    const a = await world.open();
    const { der } = await a.issue(workload, key);
    expect(a.parse(der)).toBe(a.parse(der));
    await by(a);
    expect(() => a.parse(der)).toThrow(expect.objectContaining({ reason }));
  });

  test('refuses to issue for another trust domain', async () => {
    const a = await world.open();
    const foreign = proveWorkload({ identity: { ...identity, td: 'test.example' }, containerId: 'x' });
    expect(() => a.issue(foreign, key)).toThrow(TypeError);
  });

  test('publishes a new CA, switches after two hours, and retires the old CA when its last certificate has expired', async () => {
    const a = await world.open();
    const b = await world.open();
    const first = a.trusted[0]!.read.key.thumbprint;
    expect(await a.advance()).toBeUndefined();

    world.clock.advance(60 * 86_400);
    expect(await a.advance()).toBe('publish');
    expect(a.trusted).toHaveLength(2);
    const { der: last } = await b.issue(workload, key);
    expect(a.parse(last).identity).toEqual(identity);
    world.clock.advance(7199);
    expect(await b.advance()).toBeUndefined();
    expect(b.trusted).toHaveLength(2);
    world.clock.advance(1);
    expect(await b.advance()).toBe('switch');
    await a.refresh();
    const { der: next } = await a.issue(workload, key);
    expect(b.parse(next).identity).toEqual(identity);
    world.clock.advance(11_099);
    expect(await a.advance()).toBeUndefined();
    world.clock.advance(1);
    expect(await a.advance()).toBe('retire');

    const claims = claimsOf(a);
    expect(a.trusted.map(({ read }) => read.key.thumbprint)).not.toContain(first);
    expect(claims.certs).toHaveLength(1);
    expect(claims.past).toHaveLength(1);
    expect(claims.seq).toBe(4);
    expect(await world.audited('AAAAAAAAAA1')).toEqual(['authority.create', 'authority.publish', 'authority.retire']);
    expect(await world.audited('AAAAAAAAAA2')).toEqual(['authority.switch']);
  });

  test('switches immediately when the CA expired while the service was sealed', async () => {
    const a = await world.open();
    world.clock.advance(91 * 86_400);
    const expired = expect.objectContaining({ code: 'unavailable', reason: 'authority_expired' });
    await expect(a.issue(workload, key)).rejects.toEqual(expired);
    expect(await a.advance()).toBe('publish');
    expect(await a.advance()).toBe('switch');
    const { der } = await a.issue(workload, key);
    expect(a.parse(der).identity).toEqual(identity);
    expect(await a.advance()).toBeUndefined();
  });

  test('does not rotate while the clock is in doubt', async () => {
    const a = await world.open();
    world.clock.step(80 * 86_400);
    world.clock.certain = undefined;
    expect(await a.advance()).toBeUndefined();
    expect(a.trusted).toHaveLength(1);
  });

  test.each([
    { name: 'one CA', steps: 0 },
    { name: 'a published successor', steps: 1 },
    { name: 'a retiring predecessor', steps: 2 },
  ])(
    'issues certificates after an outage of a year that began with $name, although the clock is in doubt',
    async ({ steps }) => {
      const a = await world.open();
      for (let step = 0; step < steps; step += 1) {
        await a.advance({ isRequested: true });
        world.clock.advance(2 * 3600);
      }
      world.clock.advance(365 * 86_400);
      world.clock.certain = undefined;
      await expect(a.issue(workload, key)).rejects.toMatchObject({ reason: 'authority_expired' });
      expect([await a.advance(), await a.advance()]).toEqual(['extend', undefined]);
      const { der } = await a.issue(workload, key);
      expect((await world.open()).parse(der).identity).toEqual(identity);
      expect(claimsOf(a).seq).toBe(steps + 2);

      // Once the clock is trusted, rotation resumes, and never reaches a CA that cannot issue.
      world.clock.certain = 'now';
      world.clock.advance(1);
      expect(await a.advance()).toBe(['publish', 'switch', 'retire'][steps]);
      expect((await a.issue(workload, key)).notAfter).toBe(world.clock.nowSeconds() + 3600);
    },
  );

  test('extends an expired CA while the confirmed time still lags behind a short outage', async () => {
    const a = await world.open();
    world.clock.certain = nowSeconds;
    world.clock.advance(91 * 86_400);
    expect(await a.advance()).toBe('extend');
  });

  test.each([
    { name: 'ahead', seconds: 3650 * 86_400, step: 'publish' },
    { name: 'behind', seconds: -3650 * 86_400, step: undefined },
  ])('a replica whose clock is ten years $name invalidates no certificate', async ({ seconds, step }) => {
    const [right, wrong] = [await world.open(), await world.open()];
    const { der } = await right.issue(workload, key);
    const before = right.trusted[0]!;
    world.clock.step(seconds);
    world.clock.certain = undefined;
    expect([await wrong.advance(), await wrong.advance()]).toEqual(['extend', undefined]);
    world.clock.step(-seconds);
    expect(await right.advance()).toBeUndefined();
    expect(right.parse(der).identity).toEqual(identity);
    // An agent that still has the previous bundle accepts the new certificates too.
    const rules = { trustDomain, authorities: [before], nowSeconds };
    expect(parseSvid((await right.issue(workload, key)).der, rules).identity).toEqual(identity);
    // A CA that was extended beyond its lifetime is replaced once the clock is trusted.
    world.clock.certain = 'now';
    expect(await right.advance()).toBe(step);
  });

  test('signs a bundle that is valid at the true time when the clock is behind', async () => {
    const { store, barrier } = world;
    const behind = 30 * 86_400;
    const clock = new FixedClock(nowSeconds - behind);
    const audit = new AuditTrail({ replica: 'AAAAAAAAAA1', barrier, clock });
    let reported = 10 * behind;
    const options = { store, barrier, audit, clock, trustDomain, instanceKey, getSecondsBehind: () => reported };
    const authorities = await WorkloadAuthorities.open(options);
    // The bundle that was signed for a wrong time must not stay in use.
    authorities.bundle();
    reported = behind;
    expect(claimsOf(authorities).exp).toBe(nowSeconds + 7 * 86_400);
  });

  test.each([
    { name: 'one CA', isRotating: false, steps: ['publish', 'switch', 'retire'] },
    { name: 'a published successor', isRotating: true, steps: ['switch', 'retire', 'publish', 'switch', 'retire'] },
  ])('replaces every CA once after a change of admins that finds $name', async ({ isRotating, steps }) => {
    const a = await world.open();
    if (isRotating) await a.advance({ isRequested: true });
    const known = a.trusted.map(({ read }) => read.key.thumbprint);
    const taken: string[] = [];
    for (let round = 0; round < 7; round += 1) {
      await scheduleCaReplacement({ store: world.store, barrier: world.barrier, trustDomain }, 2);
      const { der } = await a.issue(workload, key);
      const step = await a.advance();
      if (step !== undefined) taken.push(step);
      expect(a.parse(der).identity).toEqual(identity);
      world.clock.advance(4 * 3600);
    }
    expect(taken).toEqual(steps);
    expect(known).not.toContain(a.trusted[0]!.read.key.thumbprint);
  });

  test('uses the configured lifetimes', async () => {
    const { store, barrier, clock } = world;
    const audit = new AuditTrail({ replica: 'AAAAAAAAAA1', barrier, clock });
    const times = computeRotationTimes({ leaf: 120, authority: 900, overlap: 30 });
    const a = await WorkloadAuthorities.open({ store, barrier, audit, clock, trustDomain, instanceKey, times });
    expect((await a.issue(workload, key)).notAfter).toBe(nowSeconds + 120);
    expect((await a.issueServer(['x'], key)).notAfter).toBe(nowSeconds + 120);
    expect(a.trusted[0]!.notAfter).toBe(nowSeconds + 900);
  });

  test('starts a rotation on request', async () => {
    const a = await world.open();
    expect(await a.advance({ isRequested: true })).toBe('publish');
    expect(await a.advance({ isRequested: true })).toBeUndefined();
  });

  test('takes a step only once when two replicas try it concurrently', async () => {
    const [a, b] = [await world.open(), await world.open()];
    world.clock.advance(60 * 86_400);
    const steps = await Promise.all([a.advance(), b.advance()]);
    expect(steps.filter((step) => step === 'publish')).toHaveLength(1);
    await a.refresh();
    await b.refresh();
    expect(a.bundle()).not.toBe('');
    expect(claimsOf(a).certs).toEqual(claimsOf(b).certs);
    expect(claimsOf(a).certs).toHaveLength(2);
  });

  test.each(['lost', 'answer_lost', 'sent_twice'] as const)(
    'converges on one state after a store fault (%s)',
    async (fault) => {
      const a = await world.open();
      world.clock.advance(60 * 86_400);
      let isDone = false;
      world.store.choose = ({ transaction }) => {
        if (transaction === undefined || isDone) return 'none';
        isDone = true;
        return fault;
      };
      await a.advance();
      await a.advance();
      const b = await world.open();
      expect(claimsOf(a).certs).toEqual(claimsOf(b).certs);
      expect(a.trusted).toHaveLength(2);
    },
  );

  test('signs a bundle of the CAs, and caches it until half its lifetime or the next rotation step', async () => {
    const a = await world.open();
    const bundle = a.bundle();
    expect(claimsOf(a)).toEqual({
      certs: [expect.any(String)],
      exp: nowSeconds + 7 * 86_400,
      iat: nowSeconds,
      past: [],
      seq: 1,
    });
    expect(decodeBase64url(claimsOf(a).certs[0]!)).toEqual(a.trusted[0]!.der);
    world.clock.advance(3.5 * 86_400 - 1);
    expect(a.bundle()).toBe(bundle);
    world.clock.advance(1);
    expect(claimsOf(a)).toMatchObject({ iat: nowSeconds + 302_400, seq: 1 });
    await a.advance({ isRequested: true });
    expect(claimsOf(a)).toMatchObject({ seq: 2 });
  });

  test('rejects a rolled-back record', async () => {
    const a = await world.open();
    const before = await world.record();
    await a.advance({ isRequested: true });
    await world.put(before);
    await expect(a.refresh()).rejects.toMatchObject({ code: 'internal', reason: 'authorities_older' });
  });

  test('throws when the record disappears from the store', async () => {
    const a = await world.open();
    await world.memory.transact({ compare: [], then: [{ do: 'delete', key: authoritiesPath }] });
    await expect(a.refresh()).rejects.toMatchObject({ code: 'internal', reason: 'authorities_missing' });
  });

  test('rejects an unreadable record', async () => {
    await world.put(world.barrier.encrypt(authoritiesPath, encodeUtf8('nothing of the kind')));
    await expect(world.open()).rejects.toMatchObject({ code: 'internal', reason: 'authorities_unreadable' });
  });

  test('throws `sealed` after disposal', async () => {
    const a = await world.open();
    a[Symbol.dispose]();
    const sealed = expect.objectContaining({ code: 'sealed' });
    expect(() => a.issue(workload, key)).toThrow(sealed);
    expect(() => a.issueServer(['x'], key)).toThrow(sealed);
    expect(() => a.bundle()).toThrow(sealed);
    expect(() => a.trusted).toThrow(sealed);
  });

  test('issues a server certificate for the service', async () => {
    const a = await world.open();
    const { notAfter } = await a.issueServer(['letterlock.letterlock-system.svc'], key);
    expect(notAfter).toBe(nowSeconds + 3600);
  });
});

describe('decodeAuthorities()', () => {
  const state = async (): Promise<AuthorityState> => ({
    seq: 9,
    signing: authority,
    next: { authority: await createAuthority({ trustDomain, nowSeconds }), publishedAt: 5 },
    past: [await createAuthority({ trustDomain, nowSeconds })],
  });

  test('round-trips the CAs, except for the keys of past CAs', async () => {
    const before = await state();
    using encoded = encodeAuthorities(before);
    const after = decodeAuthorities(encoded.expose(), trustDomain);
    expect(after).toMatchObject({ seq: 9, next: { publishedAt: 5 } });
    expect(after.signing.key.thumbprint).toBe(authority.key.thumbprint);
    expect(after.next?.authority).toHaveProperty('key');
    expect(after.past[0]?.der).toEqual(before.past[0]?.der);
    expect(after.past[0]).not.toHaveProperty('key');
  });

  test.each([
    { name: 'another trust domain', change: (bytes: Uint8Array) => bytes, td: 'test.example' },
    {
      name: 'a trailing byte',
      change: (bytes: Uint8Array) => Buffer.concat([bytes, Buffer.from([0])]),
      td: trustDomain,
    },
    { name: 'a truncated record', change: (bytes: Uint8Array) => bytes.subarray(0, -1), td: trustDomain },
    { name: 'a header that is too long', change: () => Buffer.from('ffffffff', 'hex'), td: trustDomain },
  ])('rejects $name', async ({ change, td }) => {
    using encoded = encodeAuthorities(await state());
    const bytes = change(encoded.expose());
    const unreadable = expect.objectContaining({ code: 'internal', reason: 'authorities_unreadable' });
    expect(() => decodeAuthorities(bytes, td)).toThrow(unreadable);
  });

  test('rejects a key that does not match its certificate', async () => {
    const before = await state();
    using encoded = encodeAuthorities({ ...before, signing: { ...authority, key: generateSigningKey() } });
    const unreadable = expect.objectContaining({ reason: 'authorities_unreadable' });
    expect(() => decodeAuthorities(encoded.expose(), trustDomain)).toThrow(unreadable);
  });
});

test('returns intact certificates in the bundle when the barrier returns a Buffer', async () => {
  const opened = await world.open();
  const open = world.barrier.decrypt.bind(world.barrier);
  world.barrier.decrypt = (path, record) => Buffer.from(open(path, record));
  const { certs } = verifyBundle((await world.open()).bundle(), getVerifyingKey(instanceKey), {
    nowSeconds,
    minSeq: 1,
  });
  expect(certs.map((der) => new Uint8Array(decodeBase64url(der)))).toEqual(
    opened.trusted.map(({ der }) => new Uint8Array(der)),
  );
});
