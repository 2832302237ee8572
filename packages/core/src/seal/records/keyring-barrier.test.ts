import { describe, expect, test } from '@jest/globals';
import { encodeUtf8 } from '@letterlock/protocol';
import { describeBarrierContract } from '../../store/testing/barrier-contract.ts';
import { createKeyring, decodeKeyring, type Keyring } from './keyring.ts';
import { CurrentKeys } from '../state/opened.ts';
import { KeyringBarrier } from './keyring-barrier.ts';

const path = 'wrap/env/AAAAAAAAAAAAAAAAAAAAAA';
const content = encodeUtf8('content');
const inst = 'AAAAAAAAAAAAAAAAAAAAAA';
const newKeyring = (): Keyring => createKeyring({ inst, generation: 1, nowSeconds: 1_790_000_000 });
const sealed = expect.objectContaining({ code: 'sealed' });
const storageIntegrity = expect.objectContaining({ code: 'internal', reason: 'storage_integrity' });

const encoded = newKeyring().encode();
describeBarrierContract('KeyringBarrier', () => new KeyringBarrier(decodeKeyring(encoded.expose())));

describe('KeyringBarrier', () => {
  test("uses different store keys in different installations, and cannot decrypt another installation's records", () => {
    const [one, other] = [new KeyringBarrier(newKeyring()), new KeyringBarrier(newKeyring())];
    expect(one.getKey(path)).not.toBe(other.getKey(path));
    expect(() => other.decrypt(path, one.encrypt(path, content))).toThrow(storageIntegrity);
  });

  test('refuses a record of a term that the keyring lacks', () => {
    const barrier = new KeyringBarrier(newKeyring());
    const record = Buffer.from(barrier.encrypt(path, content));
    record.writeUInt32BE(3, 1);
    expect(() => barrier.decrypt(path, record)).toThrow(storageIntegrity);
  });

  test('reports a record of the next term as unavailable, because a change of the admins may have added that term', () => {
    const barrier = new KeyringBarrier(newKeyring());
    const record = Buffer.from(barrier.encrypt(path, content));
    record.writeUInt32BE(2, 1);
    expect(() => barrier.decrypt(path, record)).toThrow(expect.objectContaining({ code: 'unavailable' }));
  });

  test('returns the same store key after it was evicted from the cache', () => {
    const barrier = new KeyringBarrier(newKeyring());
    const before = barrier.getKey(path);
    for (let index = 0; index < 20_000; index += 1) barrier.getKey(`wrap/env/${index}`);
    expect(barrier.getKey(path)).toBe(before);
  });

  test('refuses an empty path', () => {
    expect(() => new KeyringBarrier(newKeyring()).getKey('')).toThrow('its path is empty');
  });

  test.each([
    { name: 'keyOf()', use: (barrier: KeyringBarrier) => barrier.getKey(path) },
    { name: 'keyOf() of a system record', use: (barrier: KeyringBarrier) => barrier.getKey('sys/epoch') },
    { name: 'seal()', use: (barrier: KeyringBarrier) => barrier.encrypt(path, content) },
    { name: 'open()', use: (barrier: KeyringBarrier, record: Uint8Array) => barrier.decrypt(path, record) },
    { name: 'keyring', use: (barrier: KeyringBarrier) => barrier.keyring },
  ])('$name throws sealed after disposal', ({ use }) => {
    const barrier = new KeyringBarrier(newKeyring());
    barrier.getKey(path);
    const record = barrier.encrypt(path, content);
    barrier[Symbol.dispose]();
    expect(() => use(barrier, record)).toThrow(sealed);
  });

  test('zeroes the keyring on disposal', () => {
    const keyring = newKeyring();
    const term = keyring.termKey(1)!.expose();
    const names = keyring.namesKey.expose();
    new KeyringBarrier(keyring)[Symbol.dispose]();
    expect([...term, ...names]).toEqual(Array.from({ length: 64 }, () => 0));
    expect(() => keyring.instanceKey).toThrow('it was disposed of');
  });
});

describe('CurrentKeys', () => {
  test('has a barrier that delegates to the current keys, and throws sealed without them', () => {
    const keys = new CurrentKeys(undefined);
    const { barrier: current } = keys;
    const stack = new DisposableStack();
    const barrier = keys.useWhile(stack, new KeyringBarrier(newKeyring()));
    expect(current.getKey(path)).toBe(barrier.getKey(path));
    expect(current.decrypt(path, current.encrypt(path, content))).toEqual(Buffer.from(content));
    stack.dispose();
    expect(() => current.getKey(path)).toThrow(sealed);
    expect(() => current.encrypt(path, content)).toThrow(sealed);
    expect(() => current.decrypt(path, content)).toThrow(sealed);
  });
});
