import { describe, expect, test } from '@jest/globals';
import { generateSigningKey, getVerifyingKey, type SigningKey } from '@letterlock/crypto';
import { createAuthority, readAuthority } from './authority.ts';
import { authority, basic, forge, names, nowSeconds, trustDomain, usage } from './testing/forge.ts';
import { readReferenceFacts } from './testing/reference-facts.ts';
import { exportPublicKeyInfo, signReferenceCertificate } from './testing/reference-writer.ts';
import { Extension, KeyUsageFlags, SubjectKeyIdentifierExtension } from './testing/x509-library.ts';

const key = generateSigningKey();
const { keyCertSign, cRLSign, digitalSignature } = KeyUsageFlags;
const validExtensions = {
  basic: basic(true, 0),
  usage: usage(keyCertSign | cRLSign),
  names: names([{ type: 'url', value: `spiffe://${trustDomain}` }], false),
  identifier: await SubjectKeyIdentifierExtension.create(exportPublicKeyInfo(getVerifyingKey(key))),
};

async function createCertificate(
  change: Partial<Record<keyof typeof validExtensions, Extension>>,
  signer: SigningKey = key,
  hash?: 'SHA-384',
) {
  return signReferenceCertificate({
    subject: 'CN=a',
    issuer: 'CN=a',
    publicKey: getVerifyingKey(key),
    signingKey: signer,
    hash,
    notBefore: nowSeconds,
    notAfter: nowSeconds + 1,
    extensions: Object.values({ ...validExtensions, ...change }),
  });
}
const refused = expect.objectContaining({ code: 'bad_key', reason: 'authority_profile' });

describe('createAuthority()', () => {
  test('creates a self-signed CA for leaves only, valid for 90 days and backdated by five minutes', () => {
    expect(authority.notBefore).toBe(nowSeconds - 300);
    expect(authority.notAfter).toBe(nowSeconds + 90 * 86_400);
    const { certificate } = authority.read;
    expect(certificate.ca).toBe(true);
    expect(certificate.subjectAltName).toBe('URI:spiffe://prod.example');
    expect(certificate.serialNumber).toMatch(/^[4-7][0-9A-F]{31}$/);
    expect(readReferenceFacts(authority.der)).toMatchObject({ pathLength: 0, keyUsage: keyCertSign | cRLSign });
  });

  test('uses a new key and a new name each time', async () => {
    const other = await createAuthority({ trustDomain, nowSeconds });
    expect(other.read.key.thumbprint).not.toBe(authority.read.key.thumbprint);
    expect(other.read.certificate.subject).not.toBe(authority.read.certificate.subject);
  });
});

describe('readAuthority()', () => {
  test('accepts a CA from createAuthority and the unmodified test certificate', async () => {
    expect(readAuthority(authority.der, trustDomain).read.key.thumbprint).toBe(authority.key.thumbprint);
    expect(readAuthority(await createCertificate({}), trustDomain).notAfter).toBe(nowSeconds + 1);
  });

  test.each([
    { name: 'cA=false', change: { basic: basic(false) } },
    { name: 'no path length', change: { basic: basic(true) } },
    { name: 'a path length of 1', change: { basic: basic(true, 1) } },
    { name: 'constraints that are not critical', change: { basic: basic(true, 0, false) } },
    { name: 'an extra key usage', change: { usage: usage(keyCertSign | cRLSign | digitalSignature) } },
    { name: 'a missing key usage', change: { usage: usage(keyCertSign) } },
    {
      name: 'another trust domain',
      change: { names: names([{ type: 'url', value: 'spiffe://test.example' }], false) },
    },
    {
      name: 'two names',
      change: {
        names: names(
          [
            { type: 'url', value: `spiffe://${trustDomain}` },
            { type: 'url', value: 'spiffe://x' },
          ],
          false,
        ),
      },
    },
    {
      name: 'a DNS name instead of a URI',
      change: { names: names([{ type: 'dns', value: `spiffe://${trustDomain}` }], false) },
    },
    { name: 'an extra extension', change: { extra: new Extension('1.2.3.4', false, new Uint8Array([5, 0])) } },
  ])('rejects $name', async ({ change }) => {
    const der = await createCertificate(change);
    expect(() => readAuthority(der, trustDomain)).toThrow(refused);
  });

  test('rejects a signature with a hash other than SHA-256', async () => {
    const der = await createCertificate({}, key, 'SHA-384');
    expect(() => readAuthority(der, trustDomain)).toThrow(refused);
  });

  test('rejects a certificate that is not self-signed', async () => {
    const der = await createCertificate({}, generateSigningKey());
    expect(() => readAuthority(der, trustDomain)).toThrow(refused);
  });

  test('rejects a leaf certificate', async () => {
    const der = await forge();
    expect(() => readAuthority(der, trustDomain)).toThrow(refused);
  });
});
