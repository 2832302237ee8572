import { describe, expect, test } from '@jest/globals';
import {
  generateOpeningKey,
  generateSigningKey,
  getSealingKey,
  readEnvelope,
  encryptEnvelope,
  encryptJwe,
  type OpeningKey,
} from '@letterlock/crypto';
import { canonicalBytes, encodeUtf8, typ, type Envelope } from '@letterlock/protocol';
import {
  findOpenableSlot,
  openBindingSlot,
  renewBindingSlot,
  encryptBindingSlot,
  type BindingSlotKeys,
} from './binding-slot.ts';
import { readStoredEnvelope } from './stored-envelope.ts';

const bindingKey = generateOpeningKey();
const newKey = generateOpeningKey();
const selector = 'spiffe://prod.example/ns/shop/sa/orders';
const other = 'spiffe://prod.example/ns/shop/sa/web';
const writer = generateSigningKey();

const header = {
  kind: 'kv',
  mode: 'svc',
  path: 'k8s/shop/orders-db/db',
  ver: 1,
  iat: 1_790_000_000,
  rcp: [selector],
  bnd: 'shop/orders-db',
} as const;

async function seal(change: object = {}): Promise<{ readonly envelope: Envelope; readonly eh: string }> {
  return encryptEnvelope({
    header: { ...header, ...change },
    content: encodeUtf8('content'),
    recipients: [getSealingKey(bindingKey)],
    writer,
  });
}

/** Creates fake binding keys that record each request for a private key. */
function keysOf(key: OpeningKey | undefined = bindingKey): BindingSlotKeys & { asked: string[] } {
  const asked: string[] = [];
  return {
    asked,
    findRefusal: () => Promise.resolve(undefined),
    findWritersKey: () => Promise.reject(new Error('Not used in these tests')),
    findOpeningKey: (binding, keyId) => {
      asked.push(binding);
      return Promise.resolve(key?.thumbprint === keyId ? key : undefined);
    },
    prepareKeysForStoring: () => Promise.resolve({ from: bindingKey, to: getSealingKey(newKey), toNumber: 7 }),
  };
}
const find = ({ envelope }: { readonly envelope: Envelope }, keys = keysOf(), as: string | undefined = selector) =>
  findOpenableSlot(readStoredEnvelope(canonicalBytes(envelope)), () => as, { keys });

describe('findOpenableSlot()', () => {
  test("returns the slot and the binding's private key for a listed reader", async () => {
    const keys = keysOf();
    const sealed = await seal();
    expect(await find(sealed, keys)).toMatchObject({
      envelopeHash: sealed.eh,
      slot: sealed.envelope.slots[0],
      key: bindingKey,
    });
    expect(keys.asked).toEqual(['shop/orders-db']);
  });

  test.each([
    { name: 'a reader whom the header does not name', as: other, reason: 'not_a_recipient' },
    { name: 'a pod that the binding does not select', as: 'none', reason: 'not_a_recipient' },
  ])('refuses $name before requesting a private key', async ({ as, reason }) => {
    const keys = keysOf();
    const found = findOpenableSlot(
      readStoredEnvelope(canonicalBytes((await seal()).envelope)),
      () => (as === 'none' ? undefined : as),
      { keys },
    );
    await expect(found).rejects.toMatchObject({ code: 'not_found', reason });
    expect(keys.asked).toEqual([]);
  });

  test("refuses another envelope's slot before requesting a private key", async () => {
    const keys = keysOf();
    const [own, victim] = [await seal(), await seal({ ver: 2 })];
    const moved = { envelope: { ...own.envelope, slots: victim.envelope.slots } };
    await expect(find(moved, keys)).rejects.toMatchObject({ reason: 'slot_of_another_envelope' });
    expect(keys.asked).toEqual([]);
  });

  test('refuses a header whose binding does not match its path before requesting a private key', async () => {
    const keys = keysOf();
    await expect(find(await seal({ bnd: 'shop/other' }), keys)).rejects.toMatchObject({
      reason: 'binding_not_of_path',
    });
    expect(keys.asked).toEqual([]);
  });

  test('refuses a slot for a key that is not the binding’s', async () => {
    const dead = find(await seal(), keysOf(generateOpeningKey()));
    await expect(dead).rejects.toMatchObject({ code: 'not_found', reason: 'binding_key_dead' });
  });
});

describe('openBindingSlot()', () => {
  test('returns the 32-byte file key', async () => {
    using fileKey = await openBindingSlot(await find(await seal()));
    expect(fileKey.lengthBytes).toBe(32);
  });

  test.each([
    { name: "a file key that does not match the header's commitment", length: 32 },
    { name: 'a file key that is too long', length: 33 },
  ])('refuses $name', async ({ length }) => {
    const { envelope, eh } = await seal();
    const plaintext = new Uint8Array(length);
    const slot = await encryptJwe({ typ: typ.slot, to: getSealingKey(bindingKey), header: { eh }, plaintext });
    const found = await find({ envelope: { ...envelope, slots: [slot] } });
    await expect(openBindingSlot(found)).rejects.toMatchObject({ code: 'internal', reason: 'file_key_commitment' });
  });

  test('refuses a slot that was changed', async () => {
    const found = await find(await seal());
    const changed = { ...found, slot: `${found.slot.slice(0, -4)}AAAA` };
    await expect(openBindingSlot(changed)).rejects.toMatchObject({ code: 'internal', reason: 'slot_open' });
  });
});

describe('encryptBindingSlot()', () => {
  test("refuses an envelope whose hash differs from the record's", async () => {
    const [own, moved] = [await seal(), await seal({ ver: 2 })];
    const sealFor = (envelopeHash: string): Promise<string> =>
      encryptBindingSlot(readStoredEnvelope(canonicalBytes(own.envelope)), {
        receivesAs: () => selector,
        bindings: { trustDomain: 'prod.example', keys: keysOf() },
        to: getSealingKey(generateOpeningKey()),
        envelopeHash,
        keyNumber: undefined,
      });
    await expect(sealFor(own.eh)).resolves.toBeDefined();
    await expect(sealFor(moved.eh)).rejects.toMatchObject({ code: 'internal', reason: 'storage_integrity' });
  });
});

describe('renewBindingSlot()', () => {
  const renew = (envelope: Envelope) =>
    renewBindingSlot(canonicalBytes(envelope), readEnvelope(envelope), { keys: keysOf() });

  test('encrypts the file key to the new key, and leaves the rest of the envelope unchanged', async () => {
    const reader = generateOpeningKey();
    const { envelope } = await encryptEnvelope({
      header: { ...header, rcp: [selector, `k:${writer.thumbprint}`] },
      content: encodeUtf8('content'),
      recipients: [getSealingKey(bindingKey), getSealingKey(reader)],
      writer,
    });
    const stored = await renew(envelope);
    expect(stored).toMatchObject({ slotKeyId: newKey.thumbprint, slotKeyNumber: 7 });
    const { slots, ...rest } = JSON.parse(Buffer.from(stored.envelope).toString()) as Envelope;
    expect({ ...rest, slots: [envelope.slots[0], slots[1]] }).toEqual(envelope);
    expect(slots[0]).not.toBe(envelope.slots[0]);
    using fileKey = await openBindingSlot(await find({ envelope: { ...rest, slots } }, keysOf(newKey)));
    using sent = await openBindingSlot(await find({ envelope }));
    expect(Buffer.from(fileKey.expose()).equals(sent.expose())).toBe(true);
  });

  test('refuses a slot whose file key does not match the header', async () => {
    const { envelope, eh } = await seal();
    const plaintext = new Uint8Array(32);
    const slot = await encryptJwe({ typ: typ.slot, to: getSealingKey(bindingKey), header: { eh }, plaintext });
    await expect(renew({ ...envelope, slots: [slot] })).rejects.toMatchObject({ code: 'bad_envelope' });
  });
});
