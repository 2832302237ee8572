import { beforeEach, describe, expect, test } from '@jest/globals';
import { getVerifyingKey, hash43, verifyEnvelopeKey } from '@letterlock/crypto';
import { auditRecordClaims, limits, readClaims } from '@letterlock/protocol';
import { permit } from '../../policy/index.ts';
import { prove } from '../../proof/proven.ts';
import { MemoryStore, type OperationOnce, type Store } from '../../store/index.ts';
import { callerFor, createWrapParty } from '../../wraps/testing/wrap-world.ts';
import { BindingKeySweeper } from '../binding-keys/binding-key-sweeper.ts';
import { BindingWorld, bnd, instanceKey, readerPod, trustDomain } from '../testing/binding-world.ts';
import { envelopeKeyPath } from './envelope-key-record.ts';
import { EnvelopeKeys } from './envelope-keys.ts';

const admin = createWrapParty();
let world: BindingWorld;
let keys: EnvelopeKeys;
let operations = 0;

function openKeys({ store, barrier, audit, clock }: BindingWorld, other: Store = store): EnvelopeKeys {
  return new EnvelopeKeys({ store: other, barrier, audit, clock, instanceKey, trustDomain });
}
const openReplica = (): EnvelopeKeys => openKeys(new BindingWorld({ of: world, through: world.store }));

function createOperation(): OperationOnce {
  operations += 1;
  return { oh: hash43(`operation ${operations}`), exp: world.clock.nowSeconds() + 60, signers: [admin.id] };
}
const proveAdmin = () => prove(callerFor(admin, { isAdmin: true, factor: 'admin' }), {});
const policy = { grants: [], nowSeconds: 0 };
const rotate = (on = keys, once = createOperation()) =>
  on.rotate(permit<'envelope_key.rotate'>({ act: 'envelope_key.rotate' }, proveAdmin(), policy), once);
const retire = (keyIds: readonly string[], once = createOperation()) =>
  keys.retire(permit<'envelope_key.retire'>({ act: 'envelope_key.retire' }, proveAdmin(), policy), keyIds, once);
const currentId = async (of = keys): Promise<string> => (await of.ensureCurrent()).thumbprint;

/** Reads the first replica's audit records with the reader that every release uses. */
async function readAudit(): Promise<readonly string[]> {
  const lines: string[] = [];
  for (let seq = 1; ; seq += 1) {
    const path = `au/AAAAAAAAAAA/${seq}`;
    const [entry] = (await world.store.range({ key: world.barrier.getKey(path) })).entries;
    if (entry === undefined) return lines;
    const { act, obj, who } = readClaims(auditRecordClaims, world.barrier.decrypt(path, entry.value));
    lines.push(`${act} ${obj} ${who}`);
  }
}

beforeEach(() => {
  world = new BindingWorld();
  keys = openKeys(world);
});

describe('the envelope key', () => {
  test('is created once when replicas need it at the same time', async () => {
    const replica = openReplica();
    const ids = await Promise.all([keys, replica, keys, replica].map((each) => currentId(each)));
    expect(new Set([...ids, await currentId()]).size).toBe(1);
    expect((await keys.describe()).older).toEqual([]);
  });

  test('is not created by a search for a private key', async () => {
    expect(await keys.findOpeningKey(hash43('unknown'))).toBeUndefined();
    expect(await readAudit()).toEqual([]);
  });

  test('has a signed statement that follows a rotation on another replica', async () => {
    const first = await currentId();
    const createdAt = world.clock.nowSeconds();
    await keys.describe();
    world.clock.advance(10);
    await rotate(openReplica());
    const { ek, older } = await keys.describe();
    expect(verifyEnvelopeKey(ek, getVerifyingKey(instanceKey))).toMatchObject({
      key: { thumbprint: await currentId() },
      iat: createdAt + 10,
      seq: 2,
      td: trustDomain,
    });
    expect(older).toEqual([{ iat: createdAt, kid: first, seq: 1 }]);
  });

  test('opens envelopes of an older generation on every replica until that generation is retired', async () => {
    const replica = openReplica();
    const first = await currentId();
    await rotate();
    const second = await currentId();
    await rotate();
    expect((await replica.findOpeningKey(first))?.thumbprint).toBe(first);
    await retire([first]);
    expect(await replica.findOpeningKey(first)).toBeUndefined();
    expect((await replica.findOpeningKey(second))?.thumbprint).toBe(second);
  });

  test('gains two generations when two replicas rotate it at the same time', async () => {
    await currentId();
    await Promise.all([rotate(), rotate(openReplica())]);
    expect((await keys.describe()).older.map(({ seq }) => seq)).toEqual([2, 1]);
  });

  test('audits its creation, each rotation and each retired generation', async () => {
    const first = await currentId();
    await rotate();
    const second = await currentId();
    await retire([first]);
    expect(await readAudit()).toEqual([
      `envelope_key.create ek/${first} service`,
      `envelope_key.rotate ek/${second} ${admin.id}`,
      `envelope_key.retire ek/${first} ${admin.id}`,
    ]);
  });

  test('applies each signed operation only once', async () => {
    const first = await currentId();
    const [rotation, retirement] = [createOperation(), createOperation()];
    await rotate(keys, rotation);
    await retire([first], retirement);
    await expect(rotate(keys, rotation)).rejects.toMatchObject({ reason: 'operation_applied' });
    await expect(retire([first], retirement)).rejects.toMatchObject({ reason: 'operation_applied' });
  });

  test('retires nothing if the operation names the current generation or an unknown one', async () => {
    const first = await currentId();
    await rotate();
    await expect(retire([first, await currentId()])).rejects.toMatchObject({ reason: 'envelope_key_current' });
    await expect(retire([first, hash43('unknown')])).rejects.toMatchObject({ reason: 'envelope_key_unknown' });
    expect(await keys.findOpeningKey(first)).toBeDefined();
  });

  test('refuses a rotation beyond the limit, and retires all older generations in one operation', async () => {
    for (let count = 0; count < limits.envelopeKeyGenerations; count += 1) await rotate();
    await expect(rotate()).rejects.toMatchObject({ code: 'conflict', reason: 'envelope_key_limit' });
    await retire((await keys.describe()).older.map(({ kid }) => kid));
    expect((await keys.describe()).older).toEqual([]);
  });

  test('is not replaced if its record is corrupt', async () => {
    const value = world.barrier.encrypt(envelopeKeyPath, Uint8Array.of(0, 0, 0, 1, 0));
    await world.store.transact({
      compare: [],
      then: [{ do: 'put', key: world.barrier.getKey(envelopeKeyPath), value }],
    });
    await expect(keys.ensureCurrent()).rejects.toMatchObject({ reason: 'storage_integrity' });
  });

  test('survives the sweeper and the purge of a binding', async () => {
    const first = await currentId();
    await rotate();
    const unused = await world.bindingKey();
    await world.renewKey();
    world.clock.advance(30 * 86_400);
    const retained = {
      async *names() {
        yield await Promise.resolve(bnd);
      },
    };
    const { store, barrier, audit, clock } = world;
    const sweeper = new BindingKeySweeper({ store, barrier, audit, clock, retained });
    while (await sweeper.step([]));
    expect(await world.keys.findOpeningKey(bnd, unused.thumbprint)).toBeUndefined();
    await world.keys.destroy('shop', 'orders-db');
    expect(await keys.findOpeningKey(first)).toBeDefined();
  });
});

describe('a direct write that is encrypted to the envelope key', () => {
  test.each([
    { name: 'in place of the binding’s key', mode: 'svc', reason: 'binding_key_not_current' },
    { name: 'in the form of a SecretEnvelope', mode: 'e2e', reason: 'mode_not_served' },
  ] as const)('is refused $name', async ({ mode, reason }) => {
    await world.bindingKey();
    const key = await keys.ensureCurrent();
    const change = { mode, to: [key], rcp: [mode === 'svc' ? readerPod.selector : `k:${key.thumbprint}`] };
    await expect(world.write(await world.make(change))).rejects.toMatchObject({ reason });
  });
});

describe('a store that was restored from a backup', () => {
  test('holds exactly the generations of the backup, including those that were retired later', async () => {
    const first = await currentId();
    const { entries } = await world.store.range({ key: world.barrier.getKey(envelopeKeyPath) });
    await rotate();
    const second = await currentId();
    await retire([first]);

    const backup = new MemoryStore();
    await backup.transact({ compare: [], then: entries.map(({ key, value }) => ({ do: 'put', key, value })) });
    const restored = openKeys(world, backup);

    expect(await currentId(restored)).toBe(first);
    expect(await restored.findOpeningKey(first)).toBeDefined();
    expect(await restored.findOpeningKey(second)).toBeUndefined();
  });
});
