/**
 * Reads the service's instance key, and the trust bundle (the CA certificates) signed by that key, from the mounted
 * ConfigMap. Both are reread on each use, and neither is ever taken from the network.
 * @module
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { certificatePem, importVerifyingKey, verifyBundle, type VerifyingKey } from '@letterlock/crypto';
import { bundleCharacters, decodeBase64url, ProblemError, trustConfigMap } from '@letterlock/protocol';

/** The keys by which the agent authenticates the service. */
export interface Trust {
  readonly instanceKey: VerifyingKey;
  /** The CA certificates, as PEM, that sign the certificates of the service and of workloads. */
  readonly caCertificates: readonly string[];
  readonly seq: number;
}

export interface TrustFolderOptions {
  /** The mount path of the ConfigMap from which the agent reads the service's public key and CA certificates. */
  readonly folder: string;
  /** The fingerprint that the service's public key in the ConfigMap must have, or undefined to accept any key. */
  readonly pinned: string | undefined;
  readonly nowSeconds: () => number;
}

export class TrustFolder {
  readonly #options: TrustFolderOptions;
  /**
   * The highest sequence number of a trust bundle (the CA certificates) that the agent has accepted so far. The map is
   * indexed by the service key (instance key) that signed the bundle.
   */
  readonly #seen = new Map<string, number>();
  /** The last accepted files. The agent polls them for as long as it runs, and they rarely change. */
  #accepted: { readonly jwk: string; readonly jws: string; readonly exp: number; readonly trust: Trust } | undefined;

  constructor(options: TrustFolderOptions) {
    this.#options = options;
  }

  /**
   * Reads and verifies the service's public key and CA certificates from the mounted ConfigMap.
   * @throws 'unavailable' if the files are missing, or 'bad_key', 'bad_proof' or 'bad_encoding' if the files cannot be
   * trusted.
   */
  read(): Trust {
    const { folder, pinned, nowSeconds } = this.#options;
    const jwk = readText(join(folder, trustConfigMap.instanceKey));
    const jws = readText(join(folder, trustConfigMap.bundle));
    const accepted = this.#accepted;
    if (accepted?.jwk === jwk && accepted.jws === jws && nowSeconds() <= accepted.exp) return accepted.trust;
    const instanceKey = importVerifyingKey(readJwk(jwk));
    if (pinned !== undefined && instanceKey.thumbprint !== pinned) {
      throw new ProblemError('bad_proof', {
        reason: 'instance_key_not_pinned',
        detail: `The service's fingerprint is ${instanceKey.thumbprint}, but this pod was created for ${pinned}. If admins have rotated the instance key, recreate the pod`,
      });
    }
    const minSeq = this.#seen.get(instanceKey.thumbprint) ?? 0;
    const { certs, seq, exp } = verifyBundle(jws, instanceKey, { nowSeconds: nowSeconds(), minSeq });
    this.#seen.set(instanceKey.thumbprint, seq);
    const trust = { instanceKey, seq, caCertificates: certs.map((der) => certificatePem(decodeBase64url(der))) };
    this.#accepted = { jwk, jws, exp, trust };
    return trust;
  }
}

function readText(path: string): string {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (cause) {
    throw new ProblemError('unavailable', { reason: 'trust_not_there', cause });
  }
  if (text.length > bundleCharacters) throw new ProblemError('bad_encoding', { reason: 'trust_too_long' });
  return text.trimEnd();
}

function readJwk(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new ProblemError('bad_encoding', { reason: 'instance_key_syntax', cause });
  }
}
