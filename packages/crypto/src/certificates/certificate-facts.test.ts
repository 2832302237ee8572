import { describe, expect, test } from '@jest/globals';
import { generateSigningKey, getVerifyingKey, type SigningKey } from '../keys/keys.ts';
import { isCertificateSignedBy, readCertificateFacts } from './certificate-facts.ts';
import { keyUsageBits, purposeIds } from './certificate-ids.ts';
import {
  encodeAlternativeNames,
  encodeAuthorityKeyIdentifier,
  encodeBasicConstraints,
  encodeCommonName,
  encodeEmptyName,
  encodeKeyUsage,
  encodePurposes,
  signCertificate,
  type CertificateToSign,
} from './certificate-writer.ts';
import { encodeElement, encodeSequence } from './der-writer.ts';
import { readDer } from './der.ts';

const [issuerKey, subjectKey] = [generateSigningKey(), generateSigningKey()];
const hex = (text: string): Buffer => Buffer.from(text, 'hex');
const fields: CertificateToSign = {
  subject: encodeEmptyName(),
  issuer: encodeCommonName('issuer', 'printableString'),
  publicKey: getVerifyingKey(subjectKey),
  signingKey: issuerKey,
  notBefore: 1_790_000_000,
  notAfter: 1_790_003_600,
  extensions: [],
};
const valid = signCertificate(fields);
const withExtension = (content: string): Uint8Array =>
  signCertificate({ ...fields, extensions: [encodeSequence(hex(content))] });
const split = (sequence: Uint8Array): Buffer[] =>
  readDer(readDer(sequence)[0]!.content).map(({ tag, content }) => encodeElement(tag, content));
const [body, algorithm, signature] = split(valid) as [Buffer, Buffer, Buffer];
const keyInfo = split(body)[6]!;

/** Replaces or appends one field of the signed part. The parser does not check the signature. */
function withField(index: number, field: Uint8Array): Uint8Array {
  const changed: Uint8Array[] = split(body);
  return encodeSequence(encodeSequence(...changed.toSpliced(index, 1, field)), algorithm, signature);
}

function withTime(text: string, tag = 0x17): Uint8Array {
  const time = encodeElement(tag, Buffer.from(text));
  return withField(4, encodeSequence(time, time));
}

describe('readCertificateFacts()', () => {
  test('returns the fields of a leaf', () => {
    const extensions = [
      encodeBasicConstraints('leaf'),
      encodeKeyUsage(keyUsageBits.digitalSignature),
      encodePurposes([purposeIds.clientAuth, purposeIds.serverAuth]),
      encodeAlternativeNames(
        [
          { type: 'url', value: 'spiffe://a' },
          { type: 'dns', value: 'b' },
        ],
        { isCritical: false },
      ),
      encodeAuthorityKeyIdentifier(hex('0102')),
    ];
    const facts = readCertificateFacts(Buffer.from(signCertificate({ ...fields, extensions })));
    expect(facts).toMatchObject({
      isEcdsaWithSha256: true,
      issuer: fields.issuer,
      subject: fields.subject,
      notBefore: fields.notBefore,
      notAfter: fields.notAfter,
      key: { thumbprint: subjectKey.thumbprint },
      extensions: ['2.5.29.15', '2.5.29.17', '2.5.29.19', '2.5.29.35', '2.5.29.37'],
      critical: ['2.5.29.15', '2.5.29.19'],
      keyUsage: 0x80,
      purposes: [purposeIds.serverAuth, purposeIds.clientAuth],
      uris: ['spiffe://a', undefined],
      isAuthority: false,
      pathLength: undefined,
      authorityKeyIdentifier: hex('0102'),
    });
  });

  test("returns a CA's constraints and key identifier", () => {
    const extensions = [encodeBasicConstraints('authority'), encodeSequence(hex('0603551d0e0403040107'))];
    const facts = readCertificateFacts(signCertificate({ ...fields, extensions }));
    expect(facts).toMatchObject({ isAuthority: true, pathLength: 0, subjectKeyIdentifier: Uint8Array.of(7) });
  });

  test('grants nothing for a certificate without extensions', () => {
    expect(readCertificateFacts(valid)).toMatchObject({ keyUsage: 0, purposes: [], uris: [], isAuthority: false });
  });

  test('returns no key, and reports the other algorithm, for P-384', () => {
    const signingKey = generateSigningKey('P-384');
    const der = signCertificate({ ...fields, signingKey, publicKey: getVerifyingKey(signingKey) });
    expect(readCertificateFacts(der)).toMatchObject({ key: undefined, isEcdsaWithSha256: false });
  });

  test.each([
    { text: '500101000000Z', tag: 0x17, time: '1950-01-01T00:00:00Z' },
    { text: '491231235959Z', tag: 0x17, time: '2049-12-31T23:59:59Z' },
    { text: '20500101000000Z', tag: 0x18, time: '2050-01-01T00:00:00Z' },
  ])('reads $text as $time', ({ text, tag, time }) => {
    expect(readCertificateFacts(withTime(text, tag)).notAfter).toBe(Date.parse(time) / 1000);
  });

  test.each(['020101', '02020080', '02027fff'])('accepts the serial number %s', (serial) => {
    expect(readCertificateFacts(withField(1, hex(serial))).notAfter).toBe(fields.notAfter);
  });

  const [constraints, usage] = ['0603551d13', '0603551d0f'];
  test.each([
    { name: 'an element after it', der: Buffer.concat([valid, hex('0500')]), message: 'exactly one element' },
    {
      name: 'a field after the signature',
      der: encodeSequence(body, algorithm, signature, hex('0500')),
      message: 'number of fields',
    },
    {
      name: 'unused bits in the signature',
      der: encodeSequence(body, algorithm, hex('03020100')),
      message: 'unused bits',
    },
    { name: 'a field after the extensions', der: withField(8, hex('0500')), message: 'number of fields' },
    { name: 'version 2', der: withField(0, hex('a003020101')), message: 'unsupported version' },
    { name: 'a negative serial number', der: withField(1, hex('020180')), message: 'serial number' },
    { name: 'a padded serial number', der: withField(1, hex('0202007f')), message: 'serial number' },
    { name: 'a serial number of zero', der: withField(1, hex('020100')), message: 'serial number' },
    { name: 'an empty serial number', der: withField(1, hex('0200')), message: 'serial number' },
    { name: 'two different algorithms', der: withField(2, hex('300506032b6570')), message: 'algorithms differ' },
    { name: 'a time without seconds', der: withTime('2609211500Z'), message: 'dates' },
    { name: 'a time with an offset', der: withTime('260921150000+0000'), message: 'dates' },
    { name: '31 September', der: withTime('260931150000Z'), message: 'invalid time' },
    { name: 'a GeneralizedTime before 2050', der: withTime('20260921150000Z', 0x18), message: 'invalid time' },
    {
      name: 'a point that is not on the curve',
      der: withField(6, Buffer.from(keyInfo).fill(1, 80)),
      message: 'cannot be imported',
    },
    {
      name: 'an extension with an extra field',
      der: withExtension(`${constraints}040230000500`),
      message: 'extension has extra',
    },
    {
      name: 'an extension with two values',
      der: withExtension(`${constraints}040430003000`),
      message: 'exactly one element',
    },
    {
      name: 'an explicit critical=false',
      der: withExtension(`${constraints}01010004023000`),
      message: 'omit a default',
    },
    { name: 'an explicit cA=false', der: withExtension(`${constraints}04053003010100`), message: 'omit a default' },
    {
      name: 'a field after the path length',
      der: withExtension(`${constraints}040730050201000500`),
      message: 'constraints have extra',
    },
    {
      name: 'a key usage with trailing zeros',
      der: withExtension(`${usage}040403020080`),
      message: 'invalid key usage',
    },
    {
      name: 'a key usage with a second byte',
      der: withExtension(`${usage}04050303078080`),
      message: 'invalid key usage',
    },
    {
      name: "the CA's serial number in the key identifier",
      der: withExtension('0603551d2304083006800101820101'),
      message: 'number of fields',
    },
  ])('rejects a certificate with $name', ({ der, message }) => {
    expect(() => readCertificateFacts(der)).toThrow(message);
  });
});

describe('isCertificateSignedBy()', () => {
  const isSigned = (der: Uint8Array, key: SigningKey): boolean =>
    isCertificateSignedBy(readCertificateFacts(der), getVerifyingKey(key));

  test("returns true only for the issuer's key and the unchanged certificate", () => {
    expect(isSigned(valid, issuerKey)).toBe(true);
    expect(isSigned(valid, subjectKey)).toBe(false);
    expect(isSigned(withField(1, hex('020101')), issuerKey)).toBe(false);
  });
});
