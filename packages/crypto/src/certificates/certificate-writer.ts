/**
 * Encodes and signs X.509 version 3 certificates. Names and extensions are encoded separately, so that an issuer can
 * prepare the parts that all of its certificates share.
 * @module
 */
import { hash, sign } from 'node:crypto';
import { signBytes } from '../jose/jws.ts';
import { getJwkMember } from '../keys/key-forms.ts';
import type { SigningKey, SigningKeyKind, VerifyingKey } from '../keys/keys.ts';
import { publicRandom } from '../primitives/bytes.ts';
import {
  alternativeNameTags,
  ecdsaWithSha256,
  extensionIds,
  keyIdentifierTag,
  p256KeyPrefix,
} from './certificate-ids.ts';
import {
  encodeBitString,
  encodeElement,
  encodeObjectIdentifier,
  encodeSequence,
  encodeTime,
  encodeUnsignedInteger,
} from './der-writer.ts';
import { derTags } from './der.ts';

/** A URI, a DNS name or an IP address that a certificate is valid for. */
export interface AlternativeName {
  readonly type: keyof typeof alternativeNameTags;
  readonly value: string;
}

/** The fields of a certificate that `signCertificate` creates. */
export interface CertificateToSign {
  /** The subject's name as DER. */
  readonly subject: Uint8Array;
  /** The issuer's name as DER. */
  readonly issuer: Uint8Array;
  readonly publicKey: VerifyingKey;
  readonly signingKey: SigningKey;
  /** The start of the validity period, in Unix seconds. */
  readonly notBefore: number;
  readonly notAfter: number;
  /** The extensions, each as DER. */
  readonly extensions: readonly Uint8Array[];
}

/**
 * Signs a certificate, and gives it a random 127-bit serial number.
 * @returns The certificate as DER.
 * @throws RangeError if a date is outside the years 1950 to 9999.
 */
export function signCertificate(fields: CertificateToSign): Uint8Array {
  const { signingKey } = fields;
  const { identifier, digest } = signatureAlgorithms[signingKey.kind as SigningKeyKind];
  const isOnDevice = signingKey.device !== undefined;
  const algorithm = encodeSequence(isOnDevice && signingKey.kind === 'RSA' ? pssWithSha256 : identifier);
  const toBeSigned = encodeSequence(
    versionThree,
    encodeUnsignedInteger(generateSerialNumber()),
    algorithm,
    fields.issuer,
    encodeSequence(encodeTime(fields.notBefore), encodeTime(fields.notAfter)),
    fields.subject,
    encodePublicKey(fields.publicKey),
    encodeElement(derTags.extensions, encodeSequence(...fields.extensions)),
  );
  const signature = isOnDevice ? signOnDevice(signingKey, toBeSigned) : sign(digest, toBeSigned, signingKey.keyObject);
  // Copy the result out of Node's shared buffer pool, which a long-lived certificate would otherwise keep in memory.
  return new Uint8Array(encodeSequence(toBeSigned, algorithm, encodeBitString(signature)));
}

/** Encodes a name without any attributes, for a subject that only its alternative name identifies. */
export function encodeEmptyName(): Uint8Array {
  return encodeSequence();
}

/**
 * Encodes a name that consists of one common name.
 * @param type - The ASN.1 string type. A PrintableString may contain only letters, digits, spaces and `'()+,-./:=?`.
 */
export function encodeCommonName(commonName: string, type: 'printableString' | 'utf8String'): Uint8Array {
  const value = encodeElement(derTags[type], Buffer.from(commonName));
  return encodeSequence(encodeElement(derTags.set, encodeSequence(encodeObjectIdentifier(commonNameId), value)));
}

/** Encodes critical basic constraints, for a leaf or for a CA that may sign only leaves. */
export function encodeBasicConstraints(role: 'leaf' | 'authority'): Uint8Array {
  // DER omits a field that has its default value, so an empty sequence means `cA = false`.
  const fields = role === 'leaf' ? [] : [booleanTrue, encodeUnsignedInteger(Uint8Array.of(0))];
  return encodeExtension(extensionIds.basicConstraints, true, encodeSequence(...fields));
}

/**
 * Encodes a critical key usage.
 * @param bits - One or more of `keyUsageBits`.
 */
export function encodeKeyUsage(bits: number): Uint8Array {
  // DER marks the zeros after the last set bit as unused (X.690 §11.2.2).
  const unusedBits = Math.log2(bits & -bits);
  return encodeExtension(
    extensionIds.keyUsage,
    true,
    encodeElement(derTags.bitString, Uint8Array.of(unusedBits, bits)),
  );
}

/**
 * Encodes an extended key usage.
 * @param purposes - One or more of `purposeIds`.
 */
export function encodePurposes(purposes: readonly string[]): Uint8Array {
  const value = encodeSequence(...purposes.map((id) => encodeObjectIdentifier(id)));
  return encodeExtension(extensionIds.extendedKeyUsage, false, value);
}

/**
 * Encodes the subject's alternative names.
 * @throws RangeError if an IP address is malformed.
 */
export function encodeAlternativeNames(
  names: readonly AlternativeName[],
  { isCritical }: { readonly isCritical: boolean },
): Uint8Array {
  const encoded = names.map(({ type, value }) =>
    encodeElement(alternativeNameTags[type], type === 'ip' ? parseAddress(value) : Buffer.from(value)),
  );
  return encodeExtension(extensionIds.subjectAlternativeName, isCritical, encodeSequence(...encoded));
}

/**
 * Encodes the subject key identifier of a P-256 key, which is the SHA-1 hash of its point. The identifier only helps a
 * verifier to find the key, so collisions of SHA-1 do not matter.
 * @source RFC 5280 §4.2.1.2
 */
export function encodeSubjectKeyIdentifier(key: VerifyingKey): Uint8Array {
  const identifier = hash('sha1', Buffer.concat([Uint8Array.of(uncompressedPoint), ...getCoordinates(key)]), 'buffer');
  return encodeExtension(extensionIds.subjectKeyIdentifier, false, encodeElement(derTags.octetString, identifier));
}

/**
 * Encodes an authority key identifier.
 * @param identifier - The subject key identifier in the issuer's certificate.
 */
export function encodeAuthorityKeyIdentifier(identifier: Uint8Array): Uint8Array {
  const value = encodeSequence(encodeElement(keyIdentifierTag, identifier));
  return encodeExtension(extensionIds.authorityKeyIdentifier, false, value);
}

const commonNameId = '2.5.4.3';
const uncompressedPoint = 4;
const versionThree = Uint8Array.of(derTags.version, 3, derTags.integer, 1, 2);
const booleanTrue = Uint8Array.of(derTags.boolean, 1, 0xff);

/**
 * The signature algorithm for each key type, with the content of its AlgorithmIdentifier. RSA uses PKCS #1 v1.5, which
 * every TLS library supports. An RSA key on a hardware device uses PSS instead.
 * @source RFC 4055 §5, RFC 5758 §3.2, RFC 8410 §3
 */
const signatureAlgorithms: Readonly<
  Record<SigningKeyKind, { readonly identifier: Uint8Array; readonly digest: string | undefined }>
> = {
  'P-256': { identifier: ecdsaWithSha256, digest: 'sha256' },
  'P-384': { identifier: Buffer.from('06082a8648ce3d040303', 'hex'), digest: 'sha384' },
  Ed25519: { identifier: Buffer.from('06032b6570', 'hex'), digest: undefined },
  RSA: { identifier: Buffer.from('06092a864886f70d01010b0500', 'hex'), digest: 'sha256' },
};

/**
 * The content of the AlgorithmIdentifier for RSASSA-PSS with SHA-256 for both hashes and a 32-byte salt.
 * @source RFC 4055 §3.1
 */
const pssWithSha256 = Buffer.from(
  '06092a864886f70d01010a3034a00f300d06096086480165030402010500a11c301a06092a864886f70d010108300d06096086480165030402010500a203020120',
  'hex',
);

function encodeExtension(id: string, isCritical: boolean, value: Uint8Array): Uint8Array {
  const flag = isCritical ? [booleanTrue] : [];
  return encodeSequence(encodeObjectIdentifier(id), ...flag, encodeElement(derTags.octetString, value));
}

/** Encodes a SubjectPublicKeyInfo. OpenSSL's encoder is avoided for P-256, because it takes longer than a signature. */
function encodePublicKey(key: VerifyingKey): Uint8Array {
  if (key.kind !== 'P-256') return key.keyObject.export({ format: 'der', type: 'spki' });
  return encodeSequence(p256KeyPrefix, ...getCoordinates(key));
}

function getCoordinates({ jwk }: VerifyingKey): readonly Buffer[] {
  return ['x', 'y'].map((name) => Buffer.from(getJwkMember(jwk, name), 'base64url'));
}

/** Parses an IPv4 or IPv6 address. IPv6 with a zone or an embedded IPv4 address is not supported. */
function parseAddress(address: string): Uint8Array {
  const octets = address.split('.').map(Number);
  if (/^\d{1,3}(?:\.\d{1,3}){3}$/.test(address) && octets.every((octet) => octet < 256)) return Uint8Array.from(octets);
  const [front = [], back, ...extra] = address.split('::').map((half) => (half === '' ? [] : half.split(':')));
  const zeros = back === undefined ? 0 : Math.max(1, 8 - front.length - back.length);
  const groups = [...front, ...Array.from({ length: zeros }, () => '0'), ...(back ?? [])];
  if (extra.length > 0 || groups.length !== 8 || !groups.every((group) => /^[0-9a-f]{1,4}$/i.test(group)))
    throw new RangeError(`Cannot put ${address} into a certificate: it is not an IPv4 or hexadecimal IPv6 address`);
  return Buffer.from(groups.map((group) => group.padStart(4, '0')).join(''), 'hex');
}

/**
 * Signs a certificate with a key on a hardware device, such as a smart card. The device returns signatures in JWS
 * format. An RSASSA-PSS signature is used as it is, and an ECDSA signature is converted to the SEQUENCE that X.509
 * requires.
 * @source RFC 3279 §2.2.3
 */
function signOnDevice(key: SigningKey, toBeSigned: Uint8Array): Uint8Array {
  const signature = signBytes(toBeSigned, key);
  if (key.kind === 'RSA') return signature;
  const half = signature.length / 2;
  return encodeSequence(
    encodeUnsignedInteger(signature.subarray(0, half)),
    encodeUnsignedInteger(signature.subarray(half)),
  );
}

/** Returns a random serial number. Its first byte is 0x40 to 0x7f, so its encoding always has 16 bytes. */
function generateSerialNumber(): Uint8Array {
  const serial = publicRandom(16);
  serial[0] = 0x40 | (serial[0]! & 0x3f);
  return serial;
}
