/**
 * Creates and reads the keys and certificates of admins. The name in each certificate is saved locally with the admin's
 * id, so that later commands can name the admins who have not yet given their share of the master key.
 * @module
 */
import { join } from 'node:path';
import { createIdentity } from '@letterlock/client';
import {
  certificatePem,
  createSelfSignedCertificate,
  readCertificate,
  readPemText,
  type SigningKey,
} from '@letterlock/crypto';
import { encodeBase64url } from '@letterlock/protocol';
import type { Context } from '../program/context.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { backUpFiles, checkTarget, writeFileAtomically } from './write-file.ts';
import { writeKeyFile } from './key-file.ts';
import { storeOrWarn } from '../state/own-folder.ts';
import { readInputFile } from './read-file.ts';

/**
 * The lifetime of an admin certificate. The service never checks the expiry date, so an admin with an expired
 * certificate can still unseal.
 */
const lifetimeSeconds = 10 * 365 * 86_400;
/**
 * How far a certificate's start time is backdated to allow for clock skew, because some tools reject a certificate that
 * is not valid yet.
 */
const backdatedSeconds = 300;

export function createSelfSignedPem(
  key: SigningKey,
  commonName: string,
  nowSeconds: number,
  validSeconds: number,
): string {
  const [notBeforeSeconds, notAfterSeconds] = [nowSeconds - backdatedSeconds, nowSeconds + validSeconds];
  return certificatePem(createSelfSignedCertificate({ key, commonName, notBeforeSeconds, notAfterSeconds }));
}

export function isAdminName(name: string): boolean {
  return /^[\w.@-]{1,64}$/.test(name) && !name.startsWith('.');
}

function getAdminPaths(folder: string, name: string) {
  return { keyFile: join(folder, `${name}.key`), certificateFile: join(folder, `${name}.crt`) };
}

/**
 * Checks that a new admin's key and certificate will not overwrite existing files, because an admin who loses a key
 * cannot unseal.
 * @throws A usage error if either file cannot be written.
 */
export function checkAdminFiles(folder: string, name: string, isReplacing: boolean): void {
  for (const path of Object.values(getAdminPaths(folder, name)))
    checkTarget(path, isReplacing, 'choose another admin name or another --folder');
}

/**
 * Creates an admin's key file and certificate, and saves a copy of any file that it replaces.
 * @throws A usage error if either file exists and `isReplacing` is false.
 */
export function createAdminFiles(options: {
  readonly name: string;
  readonly kind: 'P-256' | 'P-384' | 'RSA';
  readonly folder: string;
  readonly isReplacing: boolean;
  readonly nowSeconds: number;
}) {
  const { keyFile, certificateFile } = getAdminPaths(options.folder, options.name);
  checkAdminFiles(options.folder, options.name, options.isReplacing);
  // The same key signs and decrypts, because a certificate holds only one public key.
  const identity = createIdentity({ signingKind: options.kind, isSingleKey: true });
  const certificate = createSelfSignedPem(identity.signingKey, options.name, options.nowSeconds, lifetimeSeconds);
  // `kept` lists the backup copies of the files that are about to be replaced.
  const kept = options.isReplacing ? backUpFiles([keyFile, certificateFile]) : [];
  writeKeyFile(keyFile, identity, options.isReplacing);
  writeFileAtomically(certificateFile, certificate, { isReplacing: options.isReplacing, mode: 0o644 });
  return { id: identity.id, keyFile, certificateFile, certificate, kept };
}

const certificateFileBytes = 65_536;
const pinnableName = /^[\w@-][\w.@-]{0,63}$/;

/** The certificate of an admin or an unsealer. */
export interface AdminCertificate {
  readonly id: string;
  /** The certificate as DER in base64url. */
  readonly der: string;
  readonly name: string | undefined;
}

/**
 * Reads every certificate in the given files.
 * @throws A usage error if a file contains no certificate.
 */
export function readAdminCertificates(paths: readonly string[]): readonly AdminCertificate[] {
  return paths.flatMap((path) => {
    const found = parseAdminCertificates(
      readPemText(readInputFile(path, certificateFileBytes, 'the certificate').bytes),
    );
    if (found.length === 0) throw createUsageError(`Cannot read ${path}: it has no PEM certificate`);
    return found;
  });
}

/** Parses every PEM certificate in a text. */
export function parseAdminCertificates(text: string): readonly AdminCertificate[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => {
    const { certificate, der, key } = readCertificate(block);
    const commonName = /(?:^|\n)CN=([^\n]*)/.exec(certificate.subject)?.[1] ?? '';
    return { id: key.thumbprint, der: encodeBase64url(der), name: toPinnableName(commonName) };
  });
}

/** Returns a certificate's common name if it has the format that the CLI allows for the names of identities. */
export function toPinnableName(commonName: string | undefined): string | undefined {
  return commonName !== undefined && pinnableName.test(commonName) ? commonName : undefined;
}

/**
 * Saves (pins) the name from each admin's certificate as the local name for that admin's id, unless the id already has
 * a name. Warns if the name is pinned to another identity.
 */
export function pinAdminNames(context: Context, admins: readonly Omit<AdminCertificate, 'der'>[]): void {
  for (const { id, name } of admins) {
    if (name === undefined || context.knownIdentities.findName(id) !== undefined) continue;
    const names = context.knownIdentities.names();
    if (Object.hasOwn(names, name)) {
      context.output.warn(
        `The certificate of ${id} has the name ${name}, but you have pinned that name to ${names[name]}.`,
      );
    } else {
      storeOrWarn(
        (text) => context.output.warn(text),
        "Could not save the admins' names on this machine, so you must identify admins by key id in later commands",
        () => context.knownIdentities.pin(name, id, false),
      );
    }
  }
}
