/**
 * Parses the certificates of Letterlock's own CAs, including the extensions that node:crypto does not expose. The input
 * comes from unauthenticated TLS clients, so this parser accepts only strict DER with exactly the fields that
 * `signCertificate` writes. Use `readCertificate` for the certificates of other CAs.
 * @module
 * @mutated
 */
import { verify } from 'node:crypto';
import { encodeBase64url } from '@letterlock/protocol';
import { importVerifyingKey, type VerifyingKey } from '../keys/keys.ts';
import {
  alternativeNameTags,
  ecdsaWithSha256,
  extensionIds,
  keyIdentifierTag,
  p256KeyPrefix,
} from './certificate-ids.ts';
import { encodeSequence, encodeTime } from './der-writer.ts';
import {
  derTags,
  readBoolean,
  readChildren,
  readContent,
  readDer,
  readObjectIdentifier,
  readSmallInteger,
  type DerElement,
} from './der.ts';

/** The fields of a certificate. None of them has been verified. */
export interface CertificateFacts {
  /** The bytes that the signature covers. */
  readonly signed: Uint8Array;
  readonly signature: Uint8Array;
  readonly isEcdsaWithSha256: boolean;
  /** The issuer's name as DER. */
  readonly issuer: Uint8Array;
  /** The subject's name as DER. */
  readonly subject: Uint8Array;
  /** The start of the validity period, in Unix seconds. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** The subject's key, or undefined if it is not an uncompressed P-256 key. */
  readonly key: VerifyingKey | undefined;
  /** The sorted OIDs of all extensions. A repeated extension is listed each time that it occurs. */
  readonly extensions: readonly string[];
  /** The sorted OIDs of the critical extensions. */
  readonly critical: readonly string[];
  /** The key usage as `keyUsageBits`, or 0 if the extension is missing. */
  readonly keyUsage: number;
  /** The sorted OIDs of the extended key usages. */
  readonly purposes: readonly string[];
  /** The subject's alternative names. A name that is not a URI is listed as undefined. */
  readonly uris: readonly (string | undefined)[];
  readonly isAuthority: boolean;
  readonly pathLength: number | undefined;
  readonly subjectKeyIdentifier: Uint8Array | undefined;
  readonly authorityKeyIdentifier: Uint8Array | undefined;
}

/**
 * Parses one DER certificate. The result may share memory with `der`.
 * @throws TypeError or RangeError if the certificate is malformed, and 'bad_key' if its P-256 key is not on the curve.
 * @source RFC 5280 §4.1
 */
export function readCertificateFacts(der: Uint8Array): CertificateFacts {
  const [body, algorithm, signature] = readExactly(readOnly(der), 3);
  const [version, serial, signedAlgorithm, issuer, validity, subject, key, extensions] = readExactly(body, 8);
  if (readSmallInteger(readOnly(readContent(version, derTags.version))) !== versionThree)
    throw new TypeError('Certificate: unsupported version');
  checkSerialNumber(readContent(serial, derTags.integer));
  const algorithmBytes = readContent(algorithm, derTags.sequence);
  // The signature does not cover the outer copy of the algorithm.
  if (Buffer.compare(algorithmBytes, readContent(signedAlgorithm, derTags.sequence)) !== 0)
    throw new TypeError('Certificate: the two signature algorithms differ');
  const signatureBits = readContent(signature, derTags.bitString);
  if (signatureBits[0] !== 0) throw new TypeError('Certificate: the signature has unused bits');
  const [notBefore, notAfter] = readExactly(validity, 2);
  return {
    signed: restoreSequence(body),
    signature: signatureBits.subarray(1),
    isEcdsaWithSha256: ecdsaWithSha256.equals(algorithmBytes),
    issuer: restoreSequence(issuer),
    subject: restoreSequence(subject),
    notBefore: readTime(notBefore!),
    notAfter: readTime(notAfter!),
    ...readExtensions(extensions),
    key: readP256Key(readContent(key, derTags.sequence)),
  };
}

/** Returns whether a P-256 key signed the certificate with ECDSA and SHA-256. Nothing else is checked. */
export function isCertificateSignedBy({ signed, signature }: CertificateFacts, key: VerifyingKey): boolean {
  return verify('sha256', signed, key.keyObject, signature);
}

const versionThree = 2;
const coordinateBytes = 32;

interface Extension {
  readonly id: string;
  readonly isCritical: boolean;
  readonly value: Uint8Array;
}

/** Parses bytes that hold one element and nothing after it. */
function readOnly(bytes: Uint8Array): DerElement {
  const elements = readDer(bytes);
  if (elements.length !== 1) throw new TypeError('Certificate: expected exactly one element');
  return elements[0]!;
}

/** Parses a SEQUENCE that has a fixed number of fields. */
function readExactly(element: DerElement | undefined, count: number): readonly DerElement[] {
  const fields = readChildren(element, derTags.sequence);
  if (fields.length !== count) throw new TypeError('Certificate: unexpected number of fields');
  return fields;
}

/** Returns a SEQUENCE with its header. The bytes equal the input's, because DER has only one form of each length. */
function restoreSequence(element: DerElement | undefined): Uint8Array {
  return encodeSequence(readContent(element, derTags.sequence));
}

/** Requires a positive number in its shortest encoding. */
function checkSerialNumber([first = 0, second = 0]: Uint8Array): void {
  if (first >= 0x80 || (first === 0 && second < 0x80)) throw new TypeError('Certificate: invalid serial number');
}

function readTime({ tag, content }: DerElement): number {
  const text = Buffer.from(content).toString('latin1');
  // A UTCTime has two digits for the years 1950 to 2049 (RFC 5280 §4.1.2.5.1).
  const century = tag === derTags.utcTime ? (text < '50' ? '20' : '19') : '';
  const iso = `${century}${text}`.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/, '$1-$2-$3T$4:$5:$6Z');
  const seconds = Date.parse(iso) / 1000;
  // Date.parse also accepts other formats, and days such as 30 February. Only a time that encodes back is valid.
  if (!encodeTime(seconds).equals(Uint8Array.of(tag, content.length, ...content)))
    throw new TypeError('Certificate: invalid time');
  return seconds;
}

function readP256Key(info: Uint8Array): VerifyingKey | undefined {
  const point = info.subarray(p256KeyPrefix.length);
  if (!p256KeyPrefix.equals(info.subarray(0, p256KeyPrefix.length))) return undefined;
  // The import rejects a coordinate of the wrong length, and a point that is not on the curve.
  const [x, y] = [point.subarray(0, coordinateBytes), point.subarray(coordinateBytes)];
  return importVerifyingKey({ crv: 'P-256', kty: 'EC', x: encodeBase64url(x), y: encodeBase64url(y) });
}

type ExtensionFacts = Omit<
  CertificateFacts,
  'signed' | 'signature' | 'isEcdsaWithSha256' | 'issuer' | 'subject' | 'notBefore' | 'notAfter' | 'key'
>;

function readExtensions(block: DerElement | undefined): ExtensionFacts {
  const list = readChildren(readOnly(readContent(block, derTags.extensions)), derTags.sequence);
  const all = list.map((element) => readExtension(element));
  const read = <T>(id: string, parse: (value: DerElement) => T): T | undefined => {
    const found = all.find((extension) => extension.id === id);
    return found && parse(readOnly(found.value));
  };
  const constraints = read(extensionIds.basicConstraints, readBasicConstraints);
  return {
    extensions: all.map(({ id }) => id).toSorted(),
    critical: all.flatMap(({ id, isCritical }) => (isCritical ? [id] : [])).toSorted(),
    keyUsage: read(extensionIds.keyUsage, readKeyUsage) ?? 0,
    purposes: read(extensionIds.extendedKeyUsage, readPurposes) ?? [],
    uris: read(extensionIds.subjectAlternativeName, readUris) ?? [],
    isAuthority: constraints?.isAuthority ?? false,
    pathLength: constraints?.pathLength,
    subjectKeyIdentifier: read(extensionIds.subjectKeyIdentifier, (value) => readContent(value, derTags.octetString)),
    authorityKeyIdentifier: read(extensionIds.authorityKeyIdentifier, (value) =>
      readContent(readExactly(value, 1)[0], keyIdentifierTag),
    ),
  };
}

function readExtension(element: DerElement): Extension {
  const [id, ...rest] = readChildren(element, derTags.sequence);
  const [isCritical, [value, ...extra]] = takeFlag(rest);
  if (extra.length > 0) throw new TypeError('Certificate: an extension has extra fields');
  return { id: readObjectIdentifier(id), isCritical, value: readContent(value, derTags.octetString) };
}

/** Reads a leading boolean whose default is false, and returns it with the remaining fields. */
function takeFlag(fields: readonly DerElement[]): readonly [boolean, readonly DerElement[]] {
  if (fields[0]?.tag !== derTags.boolean) return [false, fields];
  if (!readBoolean(fields[0])) throw new TypeError('Certificate: DER must omit a default value');
  return [true, fields.slice(1)];
}

function readBasicConstraints(value: DerElement): Pick<CertificateFacts, 'isAuthority' | 'pathLength'> {
  const [isAuthority, [pathLength, ...extra]] = takeFlag(readChildren(value, derTags.sequence));
  if (extra.length > 0) throw new TypeError('Certificate: the basic constraints have extra fields');
  return { isAuthority, pathLength: pathLength && readSmallInteger(pathLength) };
}

function readKeyUsage(value: DerElement): number {
  const [unusedBits, bits = 0, ...extra] = readContent(value, derTags.bitString);
  // Exactly the zeros after the last set bit are unused (X.690 §11.2.2). Otherwise, parsers could disagree on a bit.
  if (extra.length > 0 || unusedBits !== Math.log2(bits & -bits)) throw new TypeError('Certificate: invalid key usage');
  return bits;
}

function readPurposes(value: DerElement): readonly string[] {
  return readChildren(value, derTags.sequence)
    .map((purpose) => readObjectIdentifier(purpose))
    .toSorted();
}

function readUris(value: DerElement): CertificateFacts['uris'] {
  return readChildren(value, derTags.sequence).map(({ tag, content }) =>
    tag === alternativeNameTags.url ? Buffer.from(content).toString('latin1') : undefined,
  );
}
