import { describe, expect, test } from '@jest/globals';
import { decryptRecord } from '@letterlock/crypto';
import { encodeBase64url, integer, object } from '@letterlock/protocol';
import { putRecord, readRecord } from '../../store/index.ts';
import { CrashingStore, killed } from '../../store/testing/crashing-store.ts';
import type { KeyringBarrier } from '../records/keyring-barrier.ts';
import { FakeAttestor } from '../testing/fake-attestor.ts';
import {
  anna,
  authorise,
  ben,
  callPeer,
  carla,
  checkNextShare,
  copyEntries,
  dora,
  listIds,
  overwrite,
  permitHolder,
  QuorumWorld,
  readQuorumStatus,
  replaceBen,
  robot,
  submit,
  unsealWith,
} from '../testing/quorum-world.ts';
import type { SealWorld } from '../testing/seal-world.ts';

const oldAdmins = listIds(anna, ben, carla);
const newAdmins = listIds(anna, carla, dora);
const listAdmins = (replica: SealWorld) => [...replica.installation.admins().keys()];
const getBarrier = (replica: SealWorld) => replica.installation.unsealed!.barrier as KeyringBarrier;
const refusal = (code: string, reason: string) => ({ code, reason });

async function write(replica: SealWorld, path: string, n: number) {
  await replica.store.transact({ compare: [], then: [putRecord(replica.installation.unsealed!.barrier, path, { n })] });
}

async function read({ store, installation }: SealWorld, path: string) {
  return (await readRecord(store, installation.unsealed!.barrier, path, object({ n: integer() }))).value?.n;
}

describe('a change of the admins', () => {
  test('lets the new admins unseal and read earlier records, and refuses the removed admin', async () => {
    const { world, first } = await QuorumWorld.create();
    await write(first, 'test/before', 1);
    const { sik } = first.installation.configuration!;
    await world.propose(first);
    await world.complete([first]);
    const restarted = await world.start();
    await expect(restarted.unsealJws(ben)).rejects.toMatchObject({ code: 'denied' });
    await unsealWith(restarted, [dora, carla]);
    expect(await read(restarted, 'test/before')).toBe(1);
    expect(restarted.installation.configuration).toMatchObject({ gen: 2, k: 2, sik });
    await expect(restarted.installation.requireAcknowledgedShares()).resolves.toBeUndefined();
    expect((await readQuorumStatus(restarted)).admins.map(({ name }) => name)).toEqual(['anna', 'carla', 'dora']);
  });

  test('changes the threshold', async () => {
    const { world, first } = await QuorumWorld.create();
    await world.propose(first, { k: 3 });
    await world.complete([first]);
    const restarted = await world.start();
    await unsealWith(restarted, [anna, carla]);
    expect(restarted.installation.state).toBe('sealed');
    await unsealWith(restarted, [dora]);
    expect(restarted.installation.state).toBe('unsealed');
  });

  test('stores nothing from which the old keys yield the new ones', async () => {
    const { world, first } = await QuorumWorld.create();
    const old = await world.startUnsealed([anna, ben]);
    await world.propose(first);
    const pending = await copyEntries(world.store);
    await world.complete([first]);
    await write(first, 'test/after', 2);
    const barrier = getBarrier(old);
    const { kek, keyring } = getBarrier(first);
    const readable = Buffer.from(barrier.decrypt('sys/change', pending.get('sys/change')!));
    const stored = Buffer.from((JSON.parse(readable.toString()) as { keyring: string }).keyring, 'base64url');
    for (const key of [kek!.expose(), keyring.termKey(2)!.expose()]) {
      expect(readable.includes(encodeBase64url(key)) || stored.includes(Buffer.from(key))).toBe(false);
    }
    const oldKek = barrier.kek;
    expect(() =>
      decryptRecord({ termKeyOf: () => oldKek, path: 'sys/keyring', record: stored, generation: 2 }),
    ).toThrow(expect.objectContaining({ reason: 'storage_integrity' }));
    await expect(read(old, 'test/after')).rejects.toMatchObject(refusal('unavailable', 'key_not_received'));
  });

  test('audits each step', async () => {
    const { world, first } = await QuorumWorld.create();
    await world.propose(first);
    await world.complete([first]);
    await first.installation.quorum.finishRotation(2);
    const acts = (await first.auditRecords()).map(({ act }) => act.replace('quorum.', ''));
    expect(acts).toEqual([
      'init',
      'change',
      'audit.arguments',
      'check',
      'check',
      'check',
      'commit',
      'retire',
      'finish',
    ]);
  });

  test('reports the rotation of the other keys as due only once the previous record key is retired', async () => {
    const { world, first } = await QuorumWorld.create();
    const { quorum } = first.installation;
    await world.propose(first);
    for (const admin of [anna, carla, dora]) await checkNextShare(first, admin);
    await world.tick(first);
    await quorum.finishRotation(2);
    expect([await quorum.findRotation(), (await readQuorumStatus(first)).rotating]).toEqual([undefined, true]);
    await world.tick(first);
    await quorum.finishRotation(1);
    expect(await quorum.findRotation()).toMatchObject({ gen: 2 });
    await quorum.finishRotation(2);
    expect(await readQuorumStatus(first)).not.toHaveProperty('rotating');
  });

  test('replaces the instance key and the session if asked to', async () => {
    const { world, first } = await QuorumWorld.create();
    const before = first.installation.unsealed!.instanceKey;
    await world.propose(first, { rotate_instance_key: true });
    const { sik } = (await readQuorumStatus(first)).change!;
    await world.complete([first]);
    expect(sik).not.toEqual(before.jwk);
    expect([first.ended, first.opened.at(-1)!.instanceKey.jwk]).toEqual([1, sik]);
    expect((await world.startUnsealed([anna, dora])).installation.unsealed!.instanceKey.jwk).toEqual(sik);
  });
});

describe('the approval of a change', () => {
  test('does nothing with too few signatures', async () => {
    const { world, first } = await QuorumWorld.create();
    expect(await world.propose(first, {}, [anna])).toBe(false);
    expect(await readQuorumStatus(first)).not.toHaveProperty('change');
  });

  test('refuses the same admin twice', async () => {
    const { world, first } = await QuorumWorld.create();
    await expect(world.propose(first, {}, [anna, anna])).rejects.toMatchObject({ reason: 'operation_signer_repeated' });
  });

  test('refuses the signature of a removed admin, also if it was verified before the removal', async () => {
    const { world, first } = await QuorumWorld.create();
    const back = { admins: oldAdmins, certificates: [encodeBase64url(ben.der)], gen: 2 };
    const early = await authorise(first, world.sign('quorum.change', { ...replaceBen, ...back }, [anna, ben]));
    await world.propose(first);
    await world.complete([first]);
    await expect(world.propose(first, back, [anna, ben])).rejects.toMatchObject(refusal('bad_proof', 'key_unknown'));
    await expect(early!()).rejects.toMatchObject({ code: 'bad_proof' });
  });

  test('refuses signatures that were enough before the threshold was raised', async () => {
    const { world, first } = await QuorumWorld.create();
    const early = await authorise(first, world.sign('quorum.change', { ...replaceBen, gen: 2 }, [anna, carla]));
    await world.propose(first, { k: 3 });
    await world.complete([first]);
    await expect(early!()).rejects.toMatchObject({ code: 'bad_proof' });
  });

  test('refuses the signature of a new admin until the change is committed', async () => {
    const { world, first } = await QuorumWorld.create();
    await world.propose(first);
    const { id: change } = (await readQuorumStatus(first)).change!;
    await expect(submit(first, world.sign('quorum.cancel', { change }, [anna, dora]))).rejects.toMatchObject({
      code: 'bad_proof',
    });
    expect(await first.installation.quorum.directory.find(dora.certificate.id)).toMatchObject({ isAdmin: false });
    expect(await first.installation.quorum.directory.find(robot.certificate.id)).toBeUndefined();
  });

  test('accepts only one of two concurrent changes', async () => {
    const { world, first } = await QuorumWorld.create();
    const second = await world.startUnsealed([anna, ben]);
    const outcomes = await Promise.allSettled([world.propose(first), world.propose(second, { k: 3 })]);
    const refused = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? [outcome.reason as unknown] : []));
    expect(refused).toMatchObject([refusal('conflict', 'change_pending')]);
    await world.complete([first, second]);
    const k = outcomes[0].status === 'fulfilled' ? 2 : 3;
    expect([first, second].map(({ installation }) => installation.unsealed && installation.configuration!.k)).toEqual([
      k,
      k,
    ]);
  });

  test('ignores a replay while the change is pending, after it was cancelled, and after it was committed', async () => {
    const { world, first } = await QuorumWorld.create();
    const signed = world.sign('quorum.change', replaceBen, [anna, carla]);
    await submit(first, signed);
    const { id: change } = (await readQuorumStatus(first)).change!;
    await submit(first, signed);
    expect((await readQuorumStatus(first)).change).toMatchObject({ id: change });
    await submit(first, world.sign('quorum.cancel', { change }, [anna, carla]));
    await submit(first, signed);
    expect(await readQuorumStatus(first)).not.toHaveProperty('change');
    const again = world.sign('quorum.change', replaceBen, [anna, carla]);
    await submit(first, again);
    await world.complete([first]);
    await submit(first, again);
    expect(await readQuorumStatus(first)).not.toHaveProperty('change');
  });

  test('refuses a change that was signed for earlier admins but never submitted', async () => {
    const { world, first } = await QuorumWorld.create();
    const stale = world.sign('quorum.change', { ...replaceBen, k: 1 }, [anna, carla]);
    await world.propose(first);
    await world.complete([first]);
    await expect(submit(first, stale)).rejects.toMatchObject(refusal('conflict', 'change_generation'));
  });

  test.each([
    ['an unreachable threshold', { k: 4 }, 'change_threshold'],
    ['an added admin without a certificate', { certificates: [] }, 'change_admins'],
    ['a certificate of someone who is not added', { admins: oldAdmins }, 'change_admins'],
    ['the same admin listed twice', { admins: [...newAdmins, dora.certificate.id] }, 'change_admins'],
    ['a single admin', { admins: listIds(dora), k: 1 }, 'change_single_holder'],
    ['an unsealer that was never approved', { unsealers: listIds(robot) }, 'change_unsealers'],
  ])('refuses and audits %s', async (_, changes, reason) => {
    const { world, first } = await QuorumWorld.create();
    await expect(world.propose(first, changes)).rejects.toMatchObject(refusal('bad_request', reason));
    expect((await first.auditRecords()).at(-1)).toMatchObject({ act: 'quorum.change', outcome: 'refused', reason });
  });

  test('accepts a single admin if the quorum says so', async () => {
    const { world, first } = await QuorumWorld.create();
    await world.propose(first, { admins: listIds(dora), k: 1, accept_single_holder: true });
    await world.complete([first], [dora]);
    expect((await world.startUnsealed([dora])).installation.state).toBe('unsealed');
  });

  test('refuses to rotate an instance key that the configuration pins', async () => {
    const { world, first } = await QuorumWorld.create();
    const pinnedInstanceKey = first.installation.unsealed!.instanceKey.thumbprint;
    const pinned = await world.startUnsealed([anna, ben], { pinnedInstanceKey });
    await expect(world.propose(pinned, { rotate_instance_key: true })).rejects.toMatchObject({
      reason: 'change_pinned',
    });
  });

  test('refuses to cancel a change that is not the pending one', async () => {
    const { world, first } = await QuorumWorld.create();
    await world.propose(first);
    const cancel = world.sign('quorum.cancel', { change: 'A'.repeat(22) }, [anna, ben]);
    await expect(submit(first, cancel)).rejects.toMatchObject(refusal('not_found', 'change_unknown'));
  });
});

describe('a pending change', () => {
  test('leaves the old admins in force while a new admin never checks, and can be replaced', async () => {
    const { world, first } = await QuorumWorld.create();
    await world.propose(first);
    await world.complete([first], [anna, carla, carla]);
    const { id: replaces, checked } = (await readQuorumStatus(first)).change!;
    expect(checked).toEqual(listIds(anna, carla));
    expect(listAdmins(await world.startUnsealed([anna, ben]))).toEqual(oldAdmins);
    await world.propose(first, { admins: listIds(anna, carla), certificates: [], replaces });
    await world.complete([first], [anna, carla]);
    expect(listAdmins(first)).toEqual(listIds(anna, carla));
  });

  test('counts no check without the share, from an outsider, or for another change', async () => {
    const { world, first } = await QuorumWorld.create();
    await world.propose(first);
    const { id } = (await readQuorumStatus(first)).change!;
    const check = (admin: typeof anna, change: string) =>
      first.installation.quorum.check(permitHolder('quorum.check', admin), { ack: 'A'.repeat(43), change });
    await expect(check(dora, id)).rejects.toMatchObject({ reason: 'share_acknowledgement' });
    await expect(check(ben, id)).rejects.toMatchObject({ code: 'denied' });
    await expect(check(dora, 'A'.repeat(22))).rejects.toMatchObject({ code: 'not_found' });
    expect((await readQuorumStatus(first, ben)).change).not.toHaveProperty('share');
  });

  test('is reported as not held, and is never committed, after every replica has restarted', async () => {
    const { world, first } = await QuorumWorld.create();
    await world.propose(first);
    const restarted = await world.startUnsealed([anna, ben]);
    await world.complete([restarted]);
    expect(await readQuorumStatus(restarted)).toMatchObject({ gen: 1, change: { held: false } });
  });

  test('cannot be destroyed by a seal from the admin whom it removes', async () => {
    const { world, first } = await QuorumWorld.create();
    const lagging = await world.startUnsealed([anna, ben]);
    await world.propose(first);
    await expect(first.seal(ben)).rejects.toMatchObject(refusal('denied', 'admin_removed'));
    for (const admin of [anna, carla, dora]) await checkNextShare(first, admin);
    await world.tick(first);
    await expect(lagging.seal(ben)).rejects.toMatchObject(refusal('denied', 'admin_removed'));
    await world.tick(first);
    expect([first.installation.state, listAdmins(first)]).toEqual(['unsealed', newAdmins]);
  });

  test('retains the keys of a replacement that was approved while the earlier keys were being fetched', async () => {
    const { world, first } = await QuorumWorld.create();
    const second = await world.startUnsealed([anna, ben]);
    await world.propose(first);
    const { id: replaces } = (await readQuorumStatus(first)).change!;
    await second.installation.quorum.advance([
      async (request) => {
        const response = await callPeer(second, first)(request);
        await world.propose(second, { k: 3, replaces });
        return response;
      },
    ]);
    expect((await readQuorumStatus(second)).change).toMatchObject({ k: 3, held: true });
  });

  test('survives the loss of the replica that started it', async () => {
    const { world, first } = await QuorumWorld.create();
    const second = await world.startUnsealed([anna, ben]);
    await world.propose(first);
    await world.tick(first, second);
    await world.complete([second]);
    expect(listAdmins(second)).toEqual(newAdmins);
  });

  test.each(['cancelled', 'sealed'])('has its keys erased when it is %s', async (event) => {
    const { world, first } = await QuorumWorld.create();
    await world.propose(first);
    const next = getBarrier(first).next!;
    const bytes = next.kek.expose();
    if (event === 'sealed') await first.seal();
    else await submit(first, world.sign('quorum.cancel', { change: next.change }, [anna, ben]));
    await world.tick(first);
    expect(bytes.every((byte) => byte === 0)).toBe(true);
  });

  test('sends its keys only to a process that is already unsealed', async () => {
    const { world, first } = await QuorumWorld.create();
    const attestor = new FakeAttestor({ instance: 'second', start: 'start' });
    await world.startUnsealed([anna, ben], { attestor });
    await world.propose(first);
    const { id: change } = (await readQuorumStatus(first)).change!;
    // One caller has never been unsealed, and the other uses the identity of the unsealed replica.
    for (const claimed of [new FakeAttestor({ instance: 'third', start: 'start' }), attestor]) {
      const caller = await world.start();
      const request = { benc: { ...caller.boot.enc.jwk }, change, token: await claimed.present(caller.boot.boot) };
      await expect(callPeer(caller, first)(request)).rejects.toMatchObject(refusal('denied', 'peer_not_unsealed'));
    }
  });
});

describe('the other replicas', () => {
  test.each(['attested', 'off'] as const)(
    'switch keys without closing their sessions when peer unseal is %s',
    async (peerUnseal) => {
      const { world, first } = await QuorumWorld.create({ peerUnseal });
      const second = await world.startUnsealed([anna, ben]);
      await world.propose(first);
      await world.tick(first, second);
      for (const admin of [anna, carla, dora]) await checkNextShare(second, admin);
      await world.tick(first);
      // The second replica has not noticed the commit yet.
      await write(first, 'test/new', 1);
      await write(second, 'test/old', 2);
      expect([await read(second, 'test/new'), await read(first, 'test/old')]).toEqual([1, 2]);
      await world.tick(first, second);
      await write(second, 'test/later', 3);
      expect([first.ended, second.ended, listAdmins(second)]).toEqual([0, 0, newAdmins]);
    },
  );

  test('are given time to fetch the keys before the commit, and to switch before the old key is retired', async () => {
    const { world, first } = await QuorumWorld.create();
    const second = await world.startUnsealed([anna, ben]);
    const advance = () => first.installation.quorum.advance([callPeer(first, second)]);
    await world.propose(first);
    for (const admin of [anna, carla, dora]) await checkNextShare(first, admin);
    await advance();
    expect(listAdmins(first)).toEqual(oldAdmins);
    await world.tick(second, first);
    await advance();
    expect([listAdmins(first), await first.installation.quorum.findRotation()]).toEqual([newAdmins, undefined]);
  });

  test('cannot write with the old key after missing the change, then seal, and are unsealed by a peer', async () => {
    const { world, first } = await QuorumWorld.create();
    const missed = await world.startUnsealed([anna, ben]);
    await world.propose(first);
    await world.complete([first]);
    await expect(write(missed, 'test/after', 1)).rejects.toMatchObject(refusal('unavailable', 'key_retired'));
    const { permitted, operation } = await missed.permitted('peer_unseal.set', { mode: 'off' }, ben);
    await expect(missed.installation.setPeerUnseal(permitted, 'off', operation)).rejects.toMatchObject({
      code: 'unavailable',
    });
    await missed.installation.followEpoch();
    expect([missed.installation.state, listAdmins(missed)]).toEqual(['sealed', newAdmins]);
    await missed.installation.unsealByPeer(callPeer(missed, first));
    await write(missed, 'test/after', 2);
    expect(await read(first, 'test/after')).toBe(2);
  });

  test('apply no operation that was verified against the previous admins, even before the old key is retired', async () => {
    const { world, first } = await QuorumWorld.create();
    const lagging = await world.startUnsealed([anna, ben]);
    await world.propose(first);
    for (const admin of [anna, carla, dora]) await checkNextShare(first, admin);
    await world.tick(first);
    const { permitted, operation } = await lagging.permitted('peer_unseal.set', { mode: 'off' }, ben);
    const once = { ...operation, adminsUnchanged: lagging.installation.requireAdminsUnchanged() };
    await expect(lagging.installation.setPeerUnseal(permitted, 'off', once)).rejects.toMatchObject({
      code: 'unavailable',
    });
  });

  test('learn the new admins while they are sealed', async () => {
    const { world, first } = await QuorumWorld.create();
    const sealed = await world.start();
    await unsealWith(sealed, [ben]);
    await world.propose(first);
    await world.complete([first]);
    await sealed.installation.followEpoch();
    await unsealWith(sealed, [dora, anna]);
    expect(sealed.installation.state).toBe('unsealed');
  });

  test.each(['before', 'after'])('seal if they missed a seal %s the commit', async (when) => {
    const { world, first } = await QuorumWorld.create();
    const [missed, third] = [await world.startUnsealed([anna, ben]), await world.startUnsealed([anna, ben])];
    await world.propose(first);
    await world.tick(first, missed);
    if (when === 'before') {
      // A real seal erases the pending keys too. The third replica is given them anyway, so that it can commit.
      await overwrite(world.store, 'sys/epoch', (await copyEntries(world.store)).get('sys/epoch'));
      await third.installation.followEpoch();
      await unsealWith(third, [anna, ben]);
      getBarrier(third).holdNext(getBarrier(first).next);
      await world.complete([third]);
    } else {
      await world.complete([first]);
      await first.seal();
    }
    await missed.installation.followEpoch();
    expect([missed.installation.state, listAdmins(missed)]).toEqual(['sealed', newAdmins]);
  });

  test('seal when the store is rolled back to before the change, and no new share opens that store', async () => {
    const { world, first } = await QuorumWorld.create();
    const backup = await copyEntries(world.store);
    await world.propose(first);
    await world.complete([first]);
    const restarted = await world.start();
    const newShare = await restarted.unsealJws(anna);
    for (const key of (await copyEntries(world.store)).keys()) await overwrite(world.store, key, undefined);
    for (const [key, value] of backup) await overwrite(world.store, key, value);
    await world.tick(first, restarted);
    expect(first.installation.state).toBe('sealed');
    await expect(restarted.giveShare(newShare)).rejects.toMatchObject({ reason: 'share_generation' });
    // Admins who restore this backup on purpose still need the old shares to work.
    await unsealWith(restarted, [anna, ben]);
    await write(restarted, 'test/restored', 1);
    expect(await read(restarted, 'test/restored')).toBe(1);
  });
});

test.each([false, true])(
  'a crash at any store call leaves the old or the new admins working (new instance key: %s)',
  async (rotates) => {
    const generations = new Set<number>();
    for (const when of ['before', 'after'] as const) {
      for (let call = 0, hasCompleted = false; !hasCompleted; call += 1) {
        const { world, first } = await QuorumWorld.create();
        await write(first, 'test/before', 1);
        const crashing = new CrashingStore(world.store, { call, when });
        const outcome = await crashing.run(async () => {
          const replica = await world.startUnsealed([anna, ben], { store: crashing });
          await world.propose(replica, { rotate_instance_key: rotates });
          await world.complete([replica]);
          await replica.installation.quorum.finishRotation(2);
        });
        hasCompleted = outcome !== killed;
        const restarted = await world.start();
        const { gen } = restarted.installation.configuration!;
        generations.add(gen);
        await unsealWith(restarted, gen === 1 ? [ben, carla] : [dora, carla]);
        await world.tick(restarted);
        await write(restarted, 'test/after', 2);
        expect([await read(restarted, 'test/before'), await read(restarted, 'test/after')]).toEqual([1, 2]);
        // The restarted replica finishes a committed change.
        expect((await copyEntries(world.store)).has('sys/retired/1')).toBe(gen === 2);
      }
    }
    expect([...generations]).toEqual([1, 2]);
  },
  120_000,
);
