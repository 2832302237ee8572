/**
 * Lists the identifiers, tags and bits that both the writer and the parsers of certificates use.
 * @module
 */

/**
 * The object identifiers (OIDs) of the extensions that Letterlock's certificates use.
 * @source RFC 5280 §4.2.1
 */
export const extensionIds = {
  subjectKeyIdentifier: '2.5.29.14',
  keyUsage: '2.5.29.15',
  subjectAlternativeName: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  authorityKeyIdentifier: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
} as const;

/**
 * The OIDs of the extended key usages for TLS.
 * @source RFC 5280 §4.2.1.12
 */
export const purposeIds = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;

/**
 * Bit masks for the first byte of the key usage.
 * @source RFC 5280 §4.2.1.3
 */
export const keyUsageBits = { digitalSignature: 0x80, keyCertSign: 0x04, cRLSign: 0x02 } as const;

/**
 * The tag of each type of alternative name.
 * @source RFC 5280 §4.2.1.6
 */
export const alternativeNameTags = { dns: 0x82, url: 0x86, ip: 0x87 } as const;

/**
 * The tag of the key's identifier within an authority key identifier.
 * @source RFC 5280 §4.2.1.1
 */
export const keyIdentifierTag = 0x80;

/**
 * The content of the AlgorithmIdentifier for ECDSA with SHA-256, which has no parameters.
 * @source RFC 5758 §3.2
 */
export const ecdsaWithSha256 = Buffer.from('06082a8648ce3d040302', 'hex');

/**
 * The content of a P-256 key's SubjectPublicKeyInfo, up to the two coordinates of its uncompressed point.
 * @source RFC 5480 §2
 */
export const p256KeyPrefix = Buffer.from('301306072a8648ce3d020106082a8648ce3d03010703420004', 'hex');
