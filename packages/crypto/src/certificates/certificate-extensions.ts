/**
 * Parses the X.509 extensions that restrict what a certificate's key may do, which node:crypto does not expose.
 * @module
 */
import { extensionIds, keyUsageBits, purposeIds } from './certificate-ids.ts';
import {
  readBoolean,
  readChildren,
  readContent,
  derTags,
  readObjectIdentifier,
  readDer,
  readSmallInteger,
} from './der.ts';
import type { DerElement } from './der.ts';

export interface CertificateExtensions {
  readonly isAuthority: boolean;
  /** The maximum number of intermediate CAs between this certificate and a leaf. */
  readonly pathLength: number;
  /** Whether the key usage includes keyCertSign or is absent. */
  readonly mayCertify: boolean;
  /** Whether the key usage includes digitalSignature or is absent. */
  readonly maySign: boolean;
  /** Whether the extended key usage includes clientAuth or anyExtendedKeyUsage, or is absent. */
  readonly mayAuthenticateClients: boolean;
}

/** The accepted certificate signature algorithms. They exclude SHA-1, MD5 and any algorithm with parameters. */
const signatureAlgorithms = new Set([
  '1.2.840.113549.1.1.11',
  '1.2.840.113549.1.1.12',
  '1.2.840.113549.1.1.13',
  '1.2.840.10045.4.3.2',
  '1.2.840.10045.4.3.3',
  '1.2.840.10045.4.3.4',
  '1.3.101.112',
]);

const {
  keyUsage: keyUsageId,
  basicConstraints: basicConstraintsId,
  extendedKeyUsage: extendedKeyUsageId,
} = extensionIds;
const nameConstraintsId = '2.5.29.30';
const understood = new Set<string>([
  keyUsageId,
  extensionIds.subjectAlternativeName,
  basicConstraintsId,
  extendedKeyUsageId,
]);
const clientPurposes = new Set([purposeIds.clientAuth, '2.5.29.37.0']);
const versionThree = 2;

/**
 * The permissions of an X.509 version 1 root, which has no extensions to restrict it. The root counts as a CA because
 * an operator configured it as one.
 */
const versionOneRoot: CertificateExtensions = {
  isAuthority: true,
  pathLength: Number.POSITIVE_INFINITY,
  mayCertify: true,
  maySign: true,
  mayAuthenticateClients: true,
};

/**
 * Reads a certificate's extensions.
 * @throws TypeError unless the certificate is version 3, in strict DER, and has a supported signature algorithm and
 * supported extensions.
 */
export function readCertificateExtensions(der: Uint8Array): CertificateExtensions {
  const [tbs, algorithm] = readChildren(readDer(der)[0], derTags.sequence);
  if (!signatureAlgorithms.has(readObjectIdentifier(readChildren(algorithm, derTags.sequence)[0]))) {
    throw new TypeError('Certificate: unsupported signature algorithm');
  }
  const fields = readChildren(tbs, derTags.sequence);
  if (readVersion(fields) !== versionThree) throw new TypeError('Certificate: unsupported version');
  return interpretExtensions(fields);
}

/**
 * Reads the extensions of a configured root CA. The operator has chosen to trust the root's name and key, so the root's
 * own signature and version are not checked. The extensions of a version 3 root still apply.
 * @source RFC 5280 §6.1
 * @throws TypeError if the DER is malformed or an extension is unsupported.
 */
export function readRootExtensions(der: Uint8Array): CertificateExtensions {
  const [tbs] = readChildren(readDer(der)[0], derTags.sequence);
  const fields = readChildren(tbs, derTags.sequence);
  return readVersion(fields) === versionThree ? interpretExtensions(fields) : versionOneRoot;
}

/**
 * Returns a certificate's version field, in which 0 means X.509 version 1 and 2 means version 3. Returns 0 if the field
 * is absent.
 */
function readVersion([first]: readonly DerElement[]): number {
  return first?.tag === derTags.version ? readSmallInteger(readChildren(first, derTags.version)[0]) : 0;
}

function interpretExtensions(fields: readonly DerElement[]): CertificateExtensions {
  const block = fields.find((field) => field.tag === derTags.extensions);
  const values = block === undefined ? new Map<string, Uint8Array>() : readExtensions(block);
  if (values.has(nameConstraintsId)) throw new TypeError('Certificate: name constraints are not supported');
  return {
    ...basicConstraints(values.get(basicConstraintsId)),
    mayCertify: hasUsage(values.get(keyUsageId), keyUsageBits.keyCertSign),
    maySign: hasUsage(values.get(keyUsageId), keyUsageBits.digitalSignature),
    mayAuthenticateClients: hasClientPurpose(values.get(extendedKeyUsageId)),
  };
}

function readExtensions(block: DerElement): ReadonlyMap<string, Uint8Array> {
  const values = new Map<string, Uint8Array>();
  for (const extension of readChildren(readChildren(block, derTags.extensions)[0], derTags.sequence)) {
    const parts = readChildren(extension, derTags.sequence);
    const id = readObjectIdentifier(parts[0]);
    const isCritical = parts.length === 3 && readBoolean(parts[1]!);
    if (isCritical && !understood.has(id)) throw new TypeError('Certificate: unknown critical extension');
    if (values.has(id)) throw new TypeError('Certificate: repeated extension');
    values.set(id, readContent(parts.at(-1), derTags.octetString));
  }
  return values;
}

function basicConstraints(value: Uint8Array | undefined): Pick<CertificateExtensions, 'isAuthority' | 'pathLength'> {
  if (value === undefined) return { isAuthority: false, pathLength: 0 };
  const parts = readChildren(readDer(value)[0], derTags.sequence);
  const [authority, length] = parts[0]?.tag === derTags.boolean ? parts : [undefined, parts[0]];
  return {
    isAuthority: authority !== undefined && readBoolean(authority),
    pathLength: length === undefined ? Number.POSITIVE_INFINITY : readSmallInteger(length),
  };
}

function hasUsage(value: Uint8Array | undefined, bit: number): boolean {
  if (value === undefined) return true;
  // The first octet of a BIT STRING counts the unused bits.
  return ((readContent(readDer(value)[0], derTags.bitString)[1] ?? 0) & bit) !== 0;
}

function hasClientPurpose(value: Uint8Array | undefined): boolean {
  if (value === undefined) return true;
  return readChildren(readDer(value)[0], derTags.sequence).some((purpose) =>
    clientPurposes.has(readObjectIdentifier(purpose)),
  );
}
