/**
 * Tests JWE encryption to one recipient, and every kind of JWE that must be rejected.
 * @module
 */
import { createCipheriv, createPublicKey, publicEncrypt, constants, randomBytes, randomFillSync } from 'node:crypto';
import { describe, expect, test } from '@jest/globals';
import { CompactEncrypt } from 'jose';
import { encodeBase64url, parseJwe, typ, type JweTyp } from '@letterlock/protocol';
import { generateOpeningKey, getSealingKey, type OpeningKey, type OpeningKeyKind } from '../keys/keys.ts';
import { decryptJwe, decryptStoredJwe, encryptJwe, encryptJweSync } from './slot.ts';
import {
  decodeCompactHeader,
  withFlippedBit,
  withHeader,
  withPart,
  withRawHeader,
  withStrayBits,
} from '../testing/compact.ts';
import { captureProblem } from '../testing/problems.ts';

const eh = 'csNnPiqSgJ5mHQlVkyCMDbTbzr1a37cve1z-Oc8IBtM';
const plaintext = randomFillSync(new Uint8Array(32));
const kinds: readonly OpeningKeyKind[] = ['P-256', 'P-384', 'X25519', 'RSA'];
const receivers = Object.fromEntries(kinds.map((kind) => [kind, generateOpeningKey(kind)])) as Record<
  OpeningKeyKind,
  OpeningKey
>;
const key = receivers['P-256'];
const sealTo = (to: OpeningKey) => encryptJweSync({ typ: typ.slot, to: getSealingKey(to), header: { eh }, plaintext });
const slot = sealTo(key);
const open = (compact: string, opening = key) => decryptJwe(compact, { typ: typ.slot, key: opening });
const refused = {
  code: 'bad_envelope',
  reason: 'slot_open',
  message: 'The envelope (the encrypted content) is not valid',
};

/** Wraps a key to count how often its private key is accessed. */
function watched(opening: OpeningKey): { readonly key: OpeningKey; readonly touches: () => number } {
  let touches = 0;
  const proxy = new Proxy(opening, {
    get(target, name) {
      if (name === 'keyObject') touches += 1;
      return Reflect.get(target, name) as unknown;
    },
  });
  return { key: proxy, touches: () => touches };
}

/** Returns the error for a JWE, and checks that it was rejected before the private key was used. */
async function refusedUnopened(compact: string, opening = key): Promise<unknown> {
  const { key: watchedKey, touches } = watched(opening);
  const refusal = await captureProblem(() => open(compact, watchedKey));
  expect(touches()).toBe(0);
  return refusal;
}

describe('decryptJwe()', () => {
  test.each(kinds)('decrypts what encryptJwe() encrypted to a %s key', async (kind) => {
    const to = receivers[kind];
    const compact = await encryptJwe({ typ: typ.slot, to: getSealingKey(to), header: { eh }, plaintext });
    const opened = await open(compact, to);
    expect(Buffer.from(opened.plaintext.expose())).toEqual(Buffer.from(plaintext));
    expect(opened.header).toMatchObject({ alg: to.algorithm, enc: 'A256GCM', typ: typ.slot, kid: to.thumbprint, eh });
    expect(compact.length).toBeLessThan(1200);
  });

  test.each(kinds)('decrypts what jose encrypted to a %s key', async (kind) => {
    const to = receivers[kind];
    const header = { alg: to.algorithm, enc: 'A256GCM', typ: typ.slot, kid: to.thumbprint, eh };
    const compact = await new CompactEncrypt(plaintext).setProtectedHeader(header).encrypt(getSealingKey(to).keyObject);
    expect((await open(compact, to)).plaintext.lengthBytes).toBe(32);
  });

  test('rejects a different kid unless the caller expects it', async () => {
    const compact = encryptJweSync({ typ: typ.slot, to: getSealingKey(key), kid: eh, header: { eh }, plaintext });
    await expect(refusedUnopened(compact)).resolves.toMatchObject(refused);
    expect((await decryptJwe(compact, { typ: typ.slot, key, kid: eh })).header.kid).toBe(eh);
    await expect(captureProblem(() => decryptJwe(slot, { typ: typ.slot, key, kid: eh }))).resolves.toMatchObject(
      refused,
    );
  });

  test('produces different parts each time the same plaintext is encrypted', () => {
    const [first, second] = [sealTo(key), sealTo(key)].map((compact) => compact.split('.'));
    for (const [index, part] of first!.entries()) expect(part).not.toBe(second![index]);
  });

  test.each([
    { name: 'another receiver of the same kind', call: () => open(slot, generateOpeningKey()) },
    { name: 'another kid', call: () => open(withHeader(slot, { kid: eh })) },
    {
      name: 'an edited header (it is the associated data)',
      call: () => open(withHeader(slot, { eh: key.thumbprint })),
    },
    {
      name: 'members in another order',
      call: () =>
        open(
          withRawHeader(
            slot,
            JSON.stringify(Object.fromEntries(Object.entries(decodeCompactHeader(slot)).toReversed())),
          ),
        ),
    },
    { name: 'a flipped bit of the encrypted key', call: () => open(withFlippedBit(slot, 1, 9)) },
    { name: 'a flipped bit of the IV', call: () => open(withFlippedBit(slot, 2, 9)) },
    { name: 'a flipped bit of the ciphertext', call: () => open(withFlippedBit(slot, 3, 9)) },
    { name: 'a flipped bit of the tag', call: () => open(withFlippedBit(slot, 4, 9)) },
    ...[0, 1, 2, 3, 4].map((index) => ({
      name: `an empty part ${index}`,
      call: () => open(withPart(slot, index, '')),
    })),
    ...[0, 1, 2, 3, 4].map((index) => ({
      name: `a truncated part ${index}`,
      call: () => open(withPart(slot, index, slot.split('.')[index]!.slice(0, -4))),
    })),
    { name: 'four parts', call: () => open(slot.split('.').slice(0, 4).join('.')) },
    { name: 'six parts', call: () => open(`${slot}.AAAA`) },
    { name: 'the JSON serialisation', call: () => open(JSON.stringify({ protected: slot.split('.')[0] })) },
    { name: 'too many characters', call: () => open(withPart(slot, 3, 'A'.repeat(8192))) },
  ])('throws the same error for $name', async ({ call }) => {
    await expect(captureProblem(call)).resolves.toMatchObject(refused);
  });
});

describe('algorithms and header members', () => {
  test.each([
    { name: 'RSA1_5', header: { alg: 'RSA1_5' } },
    { name: 'RSA-OAEP with SHA-1', header: { alg: 'RSA-OAEP' } },
    { name: 'ECDH-ES without key wrap', header: { alg: 'ECDH-ES' } },
    { name: 'ECDH-ES with 128-bit key wrap', header: { alg: 'ECDH-ES+A128KW' } },
    { name: 'key wrap alone', header: { alg: 'A256KW' } },
    { name: 'dir', header: { alg: 'dir' } },
    { name: 'HPKE, which is reserved', header: { alg: 'HPKE-10' } },
    { name: 'CBC', header: { enc: 'A256CBC-HS512' } },
    { name: 'AES-128', header: { enc: 'A128GCM' } },
    { name: 'zip', header: { zip: 'DEF' } },
    { name: 'crit', header: { crit: ['b64'], b64: true } },
    { name: 'apu', header: { apu: 'AAAA' } },
    { name: 'apv', header: { apv: 'AAAA' } },
    { name: 'p2c', header: { p2c: 1 } },
    { name: 'jwk', header: { jwk: decodeCompactHeader(slot)['epk'] } },
  ])('rejects $name', async ({ header }) => {
    await expect(refusedUnopened(withHeader(slot, header))).resolves.toMatchObject(refused);
  });

  // jose encrypts these correctly with the right key, so only our allowlist rejects them.
  test.each([
    { name: 'RSA-OAEP with SHA-1', to: receivers.RSA, alg: 'RSA-OAEP', enc: 'A256GCM', extra: {} },
    { name: 'RSA-OAEP-512', to: receivers.RSA, alg: 'RSA-OAEP-512', enc: 'A256GCM', extra: {} },
    { name: 'ECDH-ES+A128KW', to: key, alg: 'ECDH-ES+A128KW', enc: 'A256GCM', extra: {} },
    { name: 'A128GCM', to: key, alg: 'ECDH-ES+A256KW', enc: 'A128GCM', extra: {} },
    { name: 'A256CBC-HS512', to: key, alg: 'ECDH-ES+A256KW', enc: 'A256CBC-HS512', extra: {} },
    { name: 'zip', to: key, alg: 'ECDH-ES+A256KW', enc: 'A256GCM', extra: { zip: 'DEF' } },
  ])('rejects a correct JWE with $name', async ({ to, alg, enc, extra }) => {
    const compact = await new CompactEncrypt(plaintext)
      .setProtectedHeader({ alg, enc, typ: typ.slot, kid: to.thumbprint, eh, ...extra })
      .encrypt(getSealingKey(to).keyObject);
    await expect(refusedUnopened(compact, to)).resolves.toMatchObject(refused);
  });

  test('rejects RSA1_5 that would decrypt', async () => {
    const contentKey = randomBytes(32);
    const encryptedKey = publicEncrypt(
      { key: getSealingKey(receivers.RSA).keyObject, padding: constants.RSA_PKCS1_PADDING },
      contentKey,
    );
    const header = { alg: 'RSA1_5', enc: 'A256GCM', typ: typ.slot, kid: receivers.RSA.thumbprint, eh };
    const head = encodeBase64url(Buffer.from(JSON.stringify(header)));
    const iv = randomBytes(12);
    const cipher = createCipheriv('aes-256-gcm', contentKey, iv, { authTagLength: 16 });
    cipher.setAAD(Buffer.from(head));
    const ciphertext = cipher.update(plaintext);
    cipher.final();
    const parts = [encryptedKey, iv, ciphertext, cipher.getAuthTag()].map((part) => encodeBase64url(part));
    await expect(captureProblem(() => open([head, ...parts].join('.'), receivers.RSA))).resolves.toMatchObject(refused);
  });

  test('PBES2 with 10^9 rounds is refused at once', async () => {
    const compact = withHeader(slot, {
      alg: 'PBES2-HS512+A256KW',
      p2c: 1_000_000_000,
      p2s: 'AAAAAAAAAAA',
      epk: undefined,
    });
    let fastestMilliseconds = Number.POSITIVE_INFINITY;
    // Take the fastest of several rounds to tolerate a busy machine. A real derivation would take minutes.
    for (let round = 0; round < 10; round += 1) {
      const start = performance.now();
      await expect(captureProblem(() => open(compact))).resolves.toMatchObject(refused);
      fastestMilliseconds = Math.min(fastestMilliseconds, performance.now() - start);
    }
    expect(fastestMilliseconds).toBeLessThan(5);
  });

  test('rejects a duplicate header member', async () => {
    const text = JSON.stringify(decodeCompactHeader(slot));
    const twice = `{"typ":"${typ.share}",${text.slice(1)}`;
    await expect(captureProblem(() => open(withRawHeader(slot, twice)))).resolves.toMatchObject(refused);
  });

  test('stray bits and padding are refused', async () => {
    // A 16-byte tag is 22 characters: four unused bits.
    const tag = slot.split('.')[4]!;
    for (const other of [withStrayBits(tag)!, `${tag}=`, `${tag}==`, `${tag} `]) {
      await expect(captureProblem(() => open(withPart(slot, 4, other)))).resolves.toMatchObject(refused);
    }
  });
});

describe('ephemeral keys', () => {
  const epk = decodeCompactHeader(slot)['epk'] as Record<string, string>;
  const other = generateOpeningKey('P-384');
  test.each([
    { name: 'off the curve', epk: { ...epk, y: epk['x'] } },
    { name: 'of another curve', epk: { ...other.jwk } },
    { name: 'of another curve under this name', epk: { ...other.jwk, crv: 'P-256' } },
    { name: 'at infinity', epk: { ...epk, x: 'A'.repeat(43), y: 'A'.repeat(43) } },
    { name: 'with x only', epk: { kty: 'EC', crv: 'P-256', x: epk['x'] } },
    { name: 'with a private member', epk: { ...epk, d: epk['x'] } },
    { name: 'with a longer coordinate', epk: { ...epk, x: `AA${epk['x']!}` } },
    { name: 'as a string', epk: 'x' },
  ])('rejects an ephemeral key $name', async ({ epk: changed }) => {
    await expect(refusedUnopened(withHeader(slot, { epk: changed }))).resolves.toMatchObject(refused);
  });

  test('rejects the X25519 zero point, which would make every shared secret zero', async () => {
    const compact = withHeader(sealTo(receivers.X25519), { epk: { kty: 'OKP', crv: 'X25519', x: 'A'.repeat(43) } });
    await expect(refusedUnopened(compact, receivers.X25519)).resolves.toMatchObject(refused);
  });

  test('rejects an ephemeral key in an RSA JWE', async () => {
    const compact = withHeader(sealTo(receivers.RSA), { epk });
    await expect(captureProblem(() => open(compact, receivers.RSA))).resolves.toMatchObject(refused);
  });
});

describe('the typ is checked before the key is used', () => {
  const jweTyps = Object.values(typ).filter(
    (value): value is JweTyp => value.endsWith('+jwe') && value !== typ.payload,
  );
  const context = {
    eh,
    ct: 'slot',
    inst: 'AAECAwQFBgcICQoLDA0ODw',
    gen: 1,
    x: 1,
    boot: eh,
    purpose: 'unseal',
  } as const;
  const members: Record<string, readonly (keyof typeof context)[]> = {
    [typ.slot]: ['eh'],
    [typ.deliverySlot]: ['eh', 'ct'],
    [typ.share]: ['inst', 'gen', 'x'],
    [typ.unsealShare]: ['boot', 'inst', 'gen', 'purpose'],
    [typ.peerShare]: [],
    [typ.backupKey]: [],
  };
  const sealAs = (jweTyp: JweTyp) =>
    encryptJweSync({
      typ: jweTyp,
      to: getSealingKey(key),
      header: Object.fromEntries(members[jweTyp]!.map((name) => [name, context[name]])),
      plaintext,
    });

  test.each(jweTyps.flatMap((given) => jweTyps.map((wanted) => ({ given, wanted }))))(
    'accepts $given as $wanted only if they are the same',
    async ({ given, wanted }) => {
      const { key: watchedKey, touches } = watched(key);
      const call = () => decryptJwe(sealAs(given), { typ: wanted, key: watchedKey });
      const isRight = given === wanted;
      const outcome: unknown = isRight ? await call() : await captureProblem(call);
      expect(outcome).toMatchObject(isRight ? { header: { typ: given } } : refused);
      expect(touches()).toBe(isRight ? 1 : 0);
    },
  );
});

test('a truncated tag is rejected by both parseJwe() and decryptJwe()', async () => {
  const tag = slot.split('.')[4]!;
  const short = encodeBase64url(Buffer.from(tag, 'base64url').subarray(0, 4));
  expect(() => parseJwe(withPart(slot, 4, short), typ.slot, 8192)).toThrow(
    expect.objectContaining({ reason: 'jwe_iv_or_tag_length' }),
  );
  await expect(captureProblem(() => open(withPart(slot, 4, short)))).resolves.toMatchObject(refused);
});

test('getSealingKey() returns only the public key', () => {
  expect(getSealingKey(key).keyObject.equals(createPublicKey(key.keyObject))).toBe(true);
});

describe('decryptStoredJwe()', () => {
  const openStored = (compact: string, opening = key) => decryptStoredJwe(compact, { typ: typ.slot, key: opening });

  test.each(['P-256', 'P-384'] as const)('returns the same header and plaintext as jose for a %s key', async (kind) => {
    const compact = sealTo(receivers[kind]);
    const [ours, reference] = [openStored(compact, receivers[kind]), await open(compact, receivers[kind])];
    expect(ours.header).toEqual(reference.header);
    expect(Uint8Array.from(ours.plaintext.expose())).toEqual(plaintext);
  });

  test.each([
    ...[0, 1, 2, 3, 4].map((part) => ({
      name: `a flipped bit in part ${part}`,
      compact: withFlippedBit(slot, part, 77),
    })),
    { name: 'a changed envelope hash', compact: withHeader(slot, { eh: `A${eh.slice(1)}` }) },
    { name: 'another type', compact: withHeader(slot, { typ: typ.keyset }) },
    { name: 'an empty encrypted key', compact: withPart(slot, 1, '') },
    { name: 'no ephemeral key', compact: withHeader(slot, { epk: undefined }) },
    { name: 'an ephemeral key on another curve', compact: withHeader(slot, { epk: receivers['P-384'].jwk }) },
    { name: 'another recipient', compact: sealTo(generateOpeningKey()) },
  ])('rejects a JWE with $name, as jose does', async ({ compact }) => {
    expect(await captureProblem(() => openStored(compact))).toMatchObject(refused);
    expect(await captureProblem(() => open(compact))).toMatchObject(refused);
  });
});
