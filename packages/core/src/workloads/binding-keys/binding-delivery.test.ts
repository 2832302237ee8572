import { beforeEach, describe, expect, test } from '@jest/globals';
import {
  hash43,
  verifyBindingKey,
  decryptJwe,
  getVerifyingKey,
  getSealingKey,
  randomIdentifier,
  readEnvelope,
  signJws,
} from '@letterlock/crypto';
import {
  canonicalBytes,
  decodeBase64url,
  encodeBase64url,
  lifetimes,
  parseJwe,
  typ,
  type Envelope,
} from '@letterlock/protocol';
import { readStoredEnvelope } from '../../envelopes/stored-envelope.ts';
import { getVersionEnvelopePath } from '../../secrets/secret-record.ts';
import { placePath } from '../../wraps/bound-wrap.ts';
import { envelopePath as wrapEnvelopePath } from '../../wraps/wrap-record.ts';
import { liveBinding } from '../../policy/testing/fake-bindings.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { CrashingStore, killed } from '../../store/testing/crashing-store.ts';
import { readGenerations } from './binding-key-record.ts';
import { BindingKeys } from './binding-keys.ts';
import {
  BindingWorld,
  bnd,
  foreignPod,
  instanceKey,
  createPodParty,
  otherPod,
  readerPod,
  secretPath,
  writerPod,
} from '../testing/binding-world.ts';

const day = 86_400;
let world: BindingWorld;
beforeEach(() => {
  world = new BindingWorld();
});

async function copyStore(): Promise<MemoryStore> {
  const copy = new MemoryStore();
  const then = [...world.store.dump()].map(({ key, value }) => ({ do: 'put', key, value }) as const);
  await copy.transact({ compare: [], then });
  return copy;
}

const notFound = (reason: string): unknown => expect.objectContaining({ code: 'not_found', reason });

/** Forges an envelope as a malicious writer could: its own header and signature, with the victim's slot and payload. */
function transplanted(own: Envelope, victim: Envelope, header: object): Envelope {
  const decoded = JSON.parse(Buffer.from(decodeBase64url(own.hdr)).toString()) as object;
  const hdr = encodeBase64url(canonicalBytes({ ...decoded, ...header }));
  const slots = [victim.slots[0]!];
  const claims = {
    eh: hash43(decodeBase64url(hdr)),
    ph: hash43(victim.payload),
    sh: slots.map((slot) => hash43(slot)),
  };
  const sig = signJws({ typ: typ.envelope, key: writerPod.sig, claims });
  return { hdr, payload: victim.payload, sig, slots, v: 1 };
}

describe('a secret that is written for a binding', () => {
  test('can be read repeatedly by every pod that the binding selects', async () => {
    await world.write(await world.make({ content: 'first' }));
    await expect(world.contentFor(readerPod)).resolves.toBe('first');
    await expect(world.contentFor(otherPod)).resolves.toBe('first');
    await world.write(await world.make({ ver: 2, content: 'second' }));
    await expect(world.contentFor(readerPod)).resolves.toBe('second');
    await expect(world.contentFor(readerPod, 1)).resolves.toBe('first');
  });

  test("is still delivered after the binding's key is rotated", async () => {
    await world.write(await world.make());
    await world.renewKey();
    await expect(world.contentFor(readerPod)).resolves.toBe('content');
  });

  test('stays readable after many key rotations', async () => {
    for (let ver = 1; ver <= 5; ver += 1) {
      await world.write(await world.make({ ver, content: `version ${ver}` }));
      await world.renewKey();
    }
    await expect(world.contentFor(readerPod, 1)).resolves.toBe('version 1');
    await expect(world.contentFor(otherPod)).resolves.toBe('version 5');
  });

  test.each([
    { name: 'fetched the key just before a rotation', newestSeconds: lifetimes.bindingKey, laterSeconds: 1 },
    { name: 'has a week-long key statement from the first release', newestSeconds: day * 60, laterSeconds: 6 * day },
    { name: 'copied the key from the status a day ago', newestSeconds: day, laterSeconds: day - 1 },
  ])('is accepted from a writer that $name', async ({ newestSeconds, laterSeconds }) => {
    const to = [await world.bindingKey()];
    await world.renewKey(newestSeconds);
    world.clock.advance(laterSeconds);
    await world.write(await world.make({ to }));
    await expect(world.contentFor(readerPod)).resolves.toBe('content');
  });

  const writeVersion = async (): Promise<string> => {
    await world.write(await world.make());
    return getVersionEnvelopePath(secretPath, 1);
  };
  const writeOnce = async (): Promise<string> => {
    world.bindings.put(liveBinding({ secrets: [{ name: 'db', opens: 'Once' }] }));
    const made = await world.makeOnce();
    await world.storeOnce(made);
    return wrapEnvelopePath(made.id);
  };
  test.each([
    { name: 'can be decrypted with a later copy of the store', write: writeVersion, isAfter: false },
    { name: 'cannot be decrypted with an earlier copy of the store', write: writeVersion, isAfter: true },
    { name: 'as a one-time secret can be decrypted with a later copy of the store', write: writeOnce, isAfter: false },
    {
      name: 'as a one-time secret cannot be decrypted with an earlier copy of the store',
      write: writeOnce,
      isAfter: true,
    },
  ])('$name', async ({ write, isAfter }) => {
    // A writer may fetch the key before the copy is taken, and encrypt to it afterwards.
    await world.bindingKey();
    const early = isAfter ? await copyStore() : undefined;
    const at = await write();
    const [entry] = (await world.store.range({ key: world.barrier.getKey(at) })).entries;
    const [slot] = readStoredEnvelope(world.barrier.decrypt(at, entry!.value)).slots;
    const { kid } = parseJwe(slot, typ.slot, slot.length).header;
    const generations = await readGenerations({ store: early ?? (await copyStore()), barrier: world.barrier }, bnd);
    const tried = generations.map(({ open }) => decryptJwe(slot, { typ: typ.slot, key: open(), kid: kid! }));
    const opened = (await Promise.allSettled(tried)).filter(({ status }) => status === 'fulfilled');
    expect(opened).toHaveLength(isAfter ? 0 : 1);
  });

  test.each(['before', 'after'] as const)(
    'is readable after a retry if the replica crashes %s any store call',
    async (when) => {
      let kills = 0;
      for (let isThrough = false; !isThrough; kills += isThrough ? 0 : 1) {
        world = new BindingWorld();
        const made = await world.make();
        const through = new CrashingStore(world.store, { call: kills, when });
        const replica = new BindingWorld({ of: world, through });
        isThrough = (await through.run(() => replica.write(made))) !== killed;
        // A writer that got no response sends the same request again.
        if (!isThrough) await world.write(made);
        await expect(world.contentFor(readerPod)).resolves.toBe('content');
      }
      expect(kills).toBeGreaterThan(4);
    },
  );

  test('stays readable if a different generation of the key is corrupt', async () => {
    await world.write(await world.make());
    const key = world.barrier.getKey(`bk/${bnd}/1`);
    await world.store.transact({ compare: [], then: [{ do: 'put', key, value: Buffer.from('damaged') }] });
    await expect(world.contentFor(readerPod)).resolves.toBe('content');
  });

  test.each([
    {
      name: 'can be decrypted if the writer fetched the key before its rotation',
      askedAfterSeconds: lifetimes.bindingKey - 1,
      opens: true,
    },
    {
      name: 'cannot be decrypted if the writer fetched the key after its rotation',
      askedAfterSeconds: lifetimes.bindingKey,
      opens: false,
    },
  ])('in a recorded request, given a copy of the store, $name', async ({ askedAfterSeconds, opens }) => {
    await world.bindingKey();
    const copy = await copyStore();
    world.clock.advance(askedAfterSeconds);
    const statement = await world.keys.getStatement('shop', 'orders-db');
    const { key } = verifyBindingKey(statement, getVerifyingKey(instanceKey), {
      nowSeconds: world.clock.nowSeconds(),
      bnd,
    });
    const made = await world.make({ to: [key] });
    await world.write(made);
    const { barrier, audit, clock } = world;
    const thief = new BindingKeys({ store: copy, barrier, audit, clock, instanceKey });
    const opened = await thief.findOpeningKey(bnd, readEnvelope(made.envelope).slotKids[0]!);
    expect(opened !== undefined).toBe(opens);
    await expect(world.contentFor(readerPod)).resolves.toBe('content');
  });

  test.each([
    {
      name: 'is encrypted to an expired binding key',
      change: async () => {
        const to = [await world.bindingKey()];
        await world.renewKey();
        world.clock.advance(lifetimes.bindingKeyAcceptedMinimum);
        return { to };
      },
      code: 'unknown_recipient',
      reason: 'binding_key_not_current',
    },
    {
      name: "is encrypted to another binding's key",
      change: async () => ({ to: [await world.bindingKey('other')] }),
      code: 'unknown_recipient',
      reason: 'binding_key_not_current',
    },
    {
      name: "is encrypted to a reader's key",
      change: async () => ({ to: [getSealingKey(readerPod.enc)] }),
      code: 'unknown_recipient',
      reason: 'binding_key_not_current',
    },
    {
      name: 'names another binding',
      change: async () => ({ bnd: 'shop/other' }),
      code: 'bad_envelope',
      reason: 'binding_not_of_path',
    },
    {
      name: 'names a recipient in another namespace',
      change: async () => ({ rcp: [foreignPod.selector] }),
      code: 'bad_envelope',
      reason: 'recipient_elsewhere',
    },
    {
      name: 'names a recipient in another trust domain',
      change: async () => ({ rcp: ['spiffe://evil.example/ns/shop/sa/orders'] }),
      code: 'bad_envelope',
      reason: 'recipient_elsewhere',
    },
    {
      name: 'uses the mode e2e',
      change: async () => ({
        mode: 'e2e' as const,
        rcp: [`k:${readerPod.id}`],
        to: [getSealingKey(readerPod.enc)],
      }),
      code: 'bad_envelope',
      reason: 'mode_not_served',
    },
    {
      name: 'was signed by someone other than the caller',
      change: async () => ({ by: readerPod }),
      code: 'bad_envelope',
      reason: 'writer_not_caller',
    },
  ])('is refused if it $name', async ({ change, code, reason }) => {
    await world.bindingKey();
    const made = await world.make(await change());
    await expect(world.write(made)).rejects.toMatchObject({ code, reason });
  });

  test('is refused if the binding has no key', async () => {
    const made = await world.make();
    await world.keys.destroy('shop', 'orders-db');
    await expect(world.write(made)).rejects.toMatchObject({ code: 'unknown_recipient', reason: 'binding_key_absent' });
  });

  test("may list readers' keys after the pods' selectors", async () => {
    const bindingKey = await world.bindingKey();
    const rcp = [readerPod.selector, `k:${otherPod.id}`];
    await world.write(await world.make({ rcp, to: [bindingKey, getSealingKey(otherPod.enc)] }));
    await expect(world.contentFor(readerPod)).resolves.toBe('content');
    const swapped = await world.make({ ver: 2, rcp, to: [bindingKey, bindingKey] });
    await expect(world.write(swapped)).rejects.toMatchObject({ reason: 'recipient_key_not_current' });
  });
});

describe("the checks before a binding's private key is used", () => {
  test.each([
    { name: 'another tenant', pod: foreignPod, reason: 'binding_selects_not' },
    { name: 'a pod of another ServiceAccount', pod: createPodParty({ sa: 'web' }), reason: 'binding_selects_not' },
  ])('refuse $name', async ({ pod, reason }) => {
    await world.write(await world.make());
    await expect(world.contentFor(pod)).rejects.toEqual(notFound(reason));
    expect(world.asked).toBe(0);
  });

  test('refuse a pod that the binding selects but the writer did not name', async () => {
    world.bindings.put(liveBinding({ serviceAccountNames: ['orders', 'web'] }));
    await world.write(await world.make());
    await expect(world.contentFor(createPodParty({ sa: 'web' }))).rejects.toEqual(notFound('not_a_recipient'));
    expect(world.asked).toBe(0);
  });

  test('refuse a pod that the binding no longer selects', async () => {
    await world.write(await world.make());
    world.bindings.put(liveBinding({ selectsPod: (uid) => uid !== readerPod.workload.pod }));
    await expect(world.contentFor(readerPod)).rejects.toEqual(notFound('binding_selects_not'));
    expect(world.asked).toBe(0);
    await expect(world.contentFor(otherPod)).resolves.toBe('content');
  });

  test('refuse a slot for a destroyed binding key', async () => {
    await world.write(await world.make());
    await world.keys.destroy('shop', 'orders-db');
    await world.keys.ensure('shop', 'orders-db');
    await expect(world.contentFor(readerPod)).rejects.toEqual(notFound('binding_key_dead'));
  });

  test("refuse a submitted envelope that contains another envelope's slot", async () => {
    const victim = await world.make({ content: 'the victim’s' });
    const own = await world.make({ ver: 2 });
    expect(() => readEnvelope(transplanted(own.envelope, victim.envelope, {}))).toThrow(
      expect.objectContaining({ code: 'bad_envelope', reason: 'envelope_hash' }),
    );
  });

  // This requires an attacker who can write to the store and has the barrier's key.
  test("refuse a stored envelope that contains another envelope's slot", async () => {
    const victim = await world.make({ content: 'the victim’s' });
    await world.write(await world.make({ ver: 2 }));
    const at = getVersionEnvelopePath(secretPath, 2);
    const own = await world.make({ ver: 2 });
    const forged = world.barrier.encrypt(at, canonicalBytes(transplanted(own.envelope, victim.envelope, {})));
    await world.store.transact({ compare: [], then: [{ do: 'put', key: world.barrier.getKey(at), value: forged }] });
    await expect(world.contentFor(readerPod)).rejects.toMatchObject({ reason: 'slot_of_another_envelope' });
    expect(world.asked).toBe(0);
  });

  test('refuse an envelope that was copied from another version', async () => {
    const [one, two] = [await world.make(), await world.make({ ver: 2 })];
    await world.write(one);
    await world.write(two);
    const at = getVersionEnvelopePath(secretPath, 2);
    const value = world.barrier.encrypt(at, canonicalBytes(one.envelope));
    await world.store.transact({ compare: [], then: [{ do: 'put', key: world.barrier.getKey(at), value }] });
    await expect(world.contentFor(readerPod)).rejects.toMatchObject({ code: 'internal', reason: 'storage_integrity' });
  });
});

describe('a one-time secret that is written for a binding', () => {
  beforeEach(() => world.bindings.put(liveBinding({ secrets: [{ name: 'db', opens: 'Once' }] })));
  const cid = randomIdentifier();

  test('goes to the first selected pod that claims it', async () => {
    const made = await world.makeOnce();
    await world.storeOnce(made);
    await expect(world.openOnce(readerPod, made.id, cid)).resolves.toBe('content');
    await expect(world.openOnce(otherPod, made.id, randomIdentifier())).rejects.toMatchObject({
      code: 'already_claimed',
    });
  });

  test('is found by its path, which points to the most recent write', async () => {
    const permitted = () => world.permit<'secret.read'>({ act: 'secret.read', path: secretPath }, readerPod);
    await expect(world.wraps.latest(permitted())).resolves.toBeUndefined();
    await expect(world.wraps.observe(secretPath)).resolves.toBeUndefined();
    const [first, second] = [await world.makeOnce(), await world.makeOnce()];
    await world.storeOnce(first);
    await expect(world.wraps.latest(permitted())).resolves.toBe(first.id);
    await world.storeOnce(second);
    // Retrying the first write, as after a lost response, must not move the path back to it.
    await world.storeOnce(first);
    await expect(world.wraps.latest(permitted())).resolves.toBe(second.id);
    await expect(world.wraps.observe(secretPath)).resolves.toMatchObject({ state: 'STORED', writer: writerPod.id });
    await world.openOnce(readerPod, second.id, cid);
    await expect(world.wraps.observe(secretPath)).resolves.toMatchObject({ state: 'CLAIMED', openedBy: readerPod.id });
  });

  test("remains findable by its path until its own tombstone is deleted, even if an earlier one's is", async () => {
    const permitted = () => world.permit<'secret.read'>({ act: 'secret.read', path: secretPath }, readerPod);
    const sweep = async () => {
      while (!(await world.wraps.sweep({ limit: 100 })).isPassComplete);
    };
    await world.storeOnce(await world.makeOnce());
    const later = await world.makeOnce({ exp: world.clock.nowSeconds() + 86_400 });
    await world.storeOnce(later);
    world.clock.advance(3601);
    await sweep();
    world.clock.advance(3601);
    await sweep();
    await expect(world.wraps.latest(permitted())).resolves.toBe(later.id);
    world.clock.advance(86_400);
    await sweep();
    world.clock.advance(3601);
    await sweep();
    await expect(world.wraps.latest(permitted())).resolves.toBeUndefined();
  });

  describe('with a ttl in the binding', () => {
    beforeEach(() => world.bindings.put(liveBinding({ secrets: [{ name: 'db', opens: 'Once', ttlSeconds: 600 }] })));
    const expiring = (seconds: number, iat = world.clock.nowSeconds()) => world.makeOnce({ iat, exp: iat + seconds });

    test('is refused with the allowed ttl if the writer asks for longer', async () => {
      await expect(world.storeOnce(await expiring(601))).rejects.toMatchObject({
        code: 'bad_envelope',
        reason: 'expires_after_ttl',
        detail: expect.stringContaining('600 seconds'),
      });
      await expect(world.wraps.observe(secretPath)).resolves.toBeUndefined();
    });

    test("expires by the service's clock, even if the writer's clock is ahead", async () => {
      const made = await expiring(600, world.clock.nowSeconds() + 290);
      await world.storeOnce(made);
      await expect(world.wraps.observe(secretPath)).resolves.toMatchObject({ exp: world.clock.nowSeconds() + 600 });
      world.clock.advance(600);
      await expect(world.openOnce(readerPod, made.id, cid)).rejects.toMatchObject({
        code: 'gone',
        members: { st: 'EXPIRED' },
      });
    });

    test('may expire earlier than the ttl', async () => {
      await world.storeOnce(await expiring(60));
      await expect(world.wraps.observe(secretPath)).resolves.toMatchObject({ exp: world.clock.nowSeconds() + 60 });
    });
  });

  test('is reported as corrupt if its path record was copied from another path', async () => {
    await world.storeOnce(await world.makeOnce());
    const [from, to] = [placePath(secretPath), placePath('k8s/shop/orders-db/other')];
    const [entry] = (await world.store.range({ key: world.barrier.getKey(from) })).entries;
    const value = world.barrier.encrypt(to, world.barrier.decrypt(from, entry!.value));
    await world.store.transact({ compare: [], then: [{ do: 'put', key: world.barrier.getKey(to), value }] });
    await expect(world.wraps.observe('k8s/shop/orders-db/other')).rejects.toMatchObject({
      reason: 'storage_integrity',
    });
  });

  test("reveals when and by which key it was opened only to the binding's other pods", async () => {
    const made = await world.makeOnce();
    await world.storeOnce(made);
    await world.openOnce(readerPod, made.id, cid);
    const at = world.clock.nowSeconds();
    await expect(world.openOnce(otherPod, made.id, randomIdentifier())).rejects.toMatchObject({
      code: 'already_claimed',
      members: { st: 'CLAIMED', at },
    });
    const permitted = world.permit<'wrap.acknowledge'>({ act: 'wrap.acknowledge', id: made.id }, readerPod);
    await world.wraps.acknowledge(permitted, { cid });
    await expect(world.openOnce(otherPod, made.id, randomIdentifier())).rejects.toMatchObject({
      code: 'gone',
      members: { st: 'OPENED', at, kid: readerPod.id },
    });
    await expect(world.openOnce(foreignPod, made.id, randomIdentifier())).rejects.toMatchObject({
      code: 'not_found',
      members: {},
    });
  });

  test('can be acknowledged by the pod that opened it, even after the binding is deleted', async () => {
    const made = await world.makeOnce();
    await world.storeOnce(made);
    await world.openOnce(readerPod, made.id, cid);
    world.bindings.clear();
    const acknowledge = (pod: typeof readerPod) =>
      world.wraps.acknowledge(world.permit<'wrap.acknowledge'>({ act: 'wrap.acknowledge', id: made.id }, pod), { cid });
    await expect(acknowledge(otherPod)).rejects.toMatchObject({ code: 'not_found' });
    await expect(acknowledge(readerPod)).resolves.toHaveProperty('rcpt');
  });

  test.each([
    { name: 'another tenant', pod: foreignPod },
    { name: 'the writer', pod: writerPod },
  ])('is not found for $name', async ({ pod }) => {
    const made = await world.makeOnce();
    await world.storeOnce(made);
    await expect(world.openOnce(pod, made.id, cid)).rejects.toMatchObject({ code: 'not_found' });
    expect(world.asked).toBe(0);
    await expect(world.openOnce(readerPod, made.id, cid)).resolves.toBe('content');
  });

  test('stays unclaimed if its slot cannot be decrypted', async () => {
    const made = await world.makeOnce();
    await world.storeOnce(made);
    await world.keys.destroy('shop', 'orders-db');
    await expect(world.openOnce(readerPod, made.id, cid)).rejects.toEqual(notFound('binding_key_dead'));
    const status = await world.wraps.status(
      world.permit<'wrap.status'>({ act: 'wrap.status', id: made.id }, writerPod),
    );
    expect(JSON.parse(Buffer.from(status.rcpt.split('.')[1]!, 'base64url').toString())).toMatchObject({ st: 'STORED' });
  });

  test('stays unclaimed if its slot belongs to a different header', async () => {
    const [made, other] = [await world.makeOnce(), await world.makeOnce()];
    await world.storeOnce(made);
    const at = wrapEnvelopePath(made.id);
    const value = world.barrier.encrypt(at, canonicalBytes(transplanted(made.envelope, other.envelope, {})));
    await world.store.transact({ compare: [], then: [{ do: 'put', key: world.barrier.getKey(at), value }] });
    await expect(world.openOnce(readerPod, made.id, cid)).rejects.toMatchObject({ reason: 'slot_of_another_envelope' });
    expect(world.asked).toBe(0);
  });
});
