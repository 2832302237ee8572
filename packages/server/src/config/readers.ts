/** Parsers for individual settings, in addition to those that the protocol package provides. @module */
import { resolve } from 'node:path';
import { isAuthorityCertificate, readCertificate, readPemText, verifyKeyset } from '@letterlock/crypto';
import {
  canonicalize,
  parseDurationSeconds,
  grant,
  isPageUrl,
  isProblemError,
  matching,
  oneOf,
  readClaims,
  trustDomain,
  type Grant,
  type JcsValue,
} from '@letterlock/protocol';
import { parseSinkAddress, sinkAddressForm, type SinkAddress } from '../audit/line-writer.ts';
import { isPublicOrigin, parseListenAddress, type ListenAddress } from '../process/address.ts';
import { createConfigError, readConfiguredFile } from './faults.ts';

/**
 * Validates and parses one value.
 * @param at - The setting's name, for error messages.
 * @param folder - The folder against which relative paths are resolved.
 * @throws A `ConfigError`, or a `ProblemError` if the reader comes from the protocol package.
 */
export type SettingReader<T> = (value: JcsValue, at: string, folder: string) => T;

/** Builds a setting parser from `parse`, which must throw or return undefined for invalid text. */
function createReader<T>(parse: (text: string) => T | undefined, expected: string): SettingReader<T> {
  return (value, at) => {
    let found: T | undefined;
    try {
      found = typeof value === 'string' ? parse(value) : undefined;
    } catch {}
    if (found === undefined) throw createConfigError(at, `expected ${expected}`);
    return found;
  };
}

/** Extends a setting parser so that it parses `none` as undefined. */
function orNone<T>(read: SettingReader<T>): SettingReader<T | undefined> {
  return (value, at, folder) => (value === 'none' ? undefined : read(value, at, folder));
}

export const nonEmptyText = matching(/^[^]+$/, 'non-empty text');
export const imageName = matching(/^[^]{1,512}$/, 'an image name');
export const signedRelease = matching(/^[\w-]+\.[\w-]+\.[\w-]+$/, 'the output of "letterlock release sign"');
export const namespaceName = matching(/^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/, 'a namespace');
export const objectName = matching(/^[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?$/, 'a valid Kubernetes object name');
export const thumbprint = matching(/^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$/, 'a thumbprint of 43 characters');
export const trustDomainName = createReader((text) => trustDomain(text, ''), 'a trust domain, such as prod.example');
export const quantity = orNone(matching(/^\d+(?:\.\d+)?(?:m|k|M|G|Ki|Mi|Gi)?$/, 'a quantity, such as 32Mi, or none'));

// IP addresses are rejected: Node does not send them as the TLS server name, so the certificate could not be verified.
export const memberEndpoint = matching(
  /^https:\/\/(?=[^:]*[A-Za-z])[A-Za-z0-9.-]+:\d{1,5}$/,
  'https://hostname:port, because etcd is only used over TLS and its certificate is verified against a hostname',
);

export const listenAddress = createReader(parseListenAddress, 'host:port, [address]:port or :port');
export const optionalListenAddress: SettingReader<ListenAddress | undefined> = orNone(
  createReader(parseListenAddress, 'none, host:port, [address]:port or :port'),
);
export const peerAddress = createReader((text) => {
  const address = parseListenAddress(text);
  return address?.host !== undefined && address.port > 0 ? text : undefined;
}, 'host:port or [address]:port');
export const publicOrigin = createReader(
  (text) => (isPublicOrigin(text) ? text : undefined),
  'an origin in the form https://host or https://host:port, in lower case, without port 443, a path or a trailing slash',
);
export const webOrigin = createReader(
  (text) => (isPageUrl(`${text}/`) && new URL(text).origin === text ? text : undefined),
  'an origin in the form https://host or https://host:port, in lower case, without port 443, a path or a trailing slash',
);
export const pageUrl = createReader((text) => {
  const { href } = new URL(text);
  return isPageUrl(href) ? href : undefined;
}, 'an https:// URL without a query or a fragment, such as https://static.example.com/letterlock/');
export const sinkAddress: SettingReader<SinkAddress> = createReader(parseSinkAddress, sinkAddressForm);

/** Parses a TLS version. It also accepts a number, because YAML reads an unquoted `1.3` as a number. */
export const tlsVersion: SettingReader<'1.2' | '1.3'> = (value, at) =>
  oneOf('1.2', '1.3')(typeof value === 'number' ? `${value}` : value, at);

/** Builds a setting parser that parses a duration between `min` and `max`, inclusive, into seconds. */
export function duration(min: string, max: string): SettingReader<number> {
  const [from, to] = [parseDurationSeconds(min)!, parseDurationSeconds(max)!];
  return createReader((text) => {
    const seconds = parseDurationSeconds(text);
    return seconds !== undefined && seconds >= from && seconds <= to ? seconds : undefined;
  }, `a duration from ${min} to ${max}, such as 90m`);
}

/** Parses the age from which a backup is too old. A duration of zero turns the check off. */
export const backupAge: SettingReader<number> = (value, at, folder) =>
  typeof value === 'string' && /^(?:0+[hms])+$/.test(value) ? 0 : duration('1s', '8760h')(value, at, folder);

export const filePath: SettingReader<string> = (value, at, folder) =>
  resolve(folder, matching(/^[^]+$/, 'the path of a file')(value, at));

export const kubernetesAccess = orNone((value, at, folder) =>
  value === 'in-cluster' ? value : filePath(value, at, folder),
);

export const keyset = createReader((jws) => {
  verifyKeyset(jws);
  return jws;
}, 'a signed keyset (letterlock-keyset+jws)');

export const initialGrant: SettingReader<Grant> = (value, at) => {
  try {
    return readClaims(grant, canonicalize(value));
  } catch {
    throw createConfigError(
      at,
      'expected a grant with the fields who, verbs, path and, optionally, until (in Unix seconds)',
    );
  }
};

/**
 * Reads admin certificates, as one PEM string each. Each certificate's key must support encryption, because the admin's
 * unseal share is encrypted to that key.
 */
export const adminCertificates = createCertificateReader((pem, at) => {
  let canEncrypt: boolean;
  try {
    canEncrypt = readCertificate(pem).sealingKey !== undefined;
  } catch (error) {
    const detail = isProblemError(error) ? error.detail : undefined;
    throw createConfigError(at, `not an acceptable certificate${detail === undefined ? '' : `: ${detail}`}`);
  }
  if (!canEncrypt) throw createConfigError(at, 'expected a key that supports encryption: EC P-256, EC P-384 or RSA');
});

/** Reads CA certificates, as one PEM string each. */
export const caCertificates = createCertificateReader((pem, at) => {
  createReader((text) => isAuthorityCertificate(readCertificate(text)) || undefined, 'a CA certificate')(pem, at, '');
});

const pemBlock = /-----BEGIN CERTIFICATE-----[A-Za-z0-9+/=\s]+-----END CERTIFICATE-----/g;
const pemFileLimitBytes = 262_144;

/**
 * Builds a setting parser that returns all certificates in a PEM text, or in the PEM file at a path.
 * @param check - Throws if a certificate is unusable.
 */
function createCertificateReader(check: (pem: string, at: string) => void): SettingReader<readonly string[]> {
  return (value, at, folder) => {
    const item = matching(/^[^]+$/, 'PEM text, or the path of a PEM file')(value, at);
    const text = readPemText(
      item.includes('-----BEGIN ') ? Buffer.from(item) : readConfiguredFile(resolve(folder, item), at),
    );
    const found = text.length > pemFileLimitBytes ? [] : (text.match(pemBlock) ?? []);
    const expectedCount = text.split('-----BEGIN CERTIFICATE-----').length - 1;
    if (found.length === 0) throw createConfigError(at, 'has no PEM certificate');
    // Reject a damaged certificate instead of skipping it. A missing admin or CA would go unnoticed until it is needed.
    if (found.length < expectedCount) {
      throw createConfigError(
        at,
        `is corrupt or truncated: only ${found.length} of ${expectedCount} certificates are complete`,
      );
    }
    for (const pem of found) check(pem, at);
    return found.map((block) => `${block}\n`);
  };
}
