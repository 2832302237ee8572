/**
 * Validates a share that an admin submitted. The share is decrypted only if an admin signed it for this server process
 * and for the current generation of the master key. The decrypted share must then match the hash that is stored for
 * that admin (its commitment).
 * @module
 */
import { decryptUnsealShare, shareCommitment, verifyJws, type SecretBytes } from '@letterlock/crypto';
import { limits, parseJws, ProblemError, readClaims, typ, unsealClaims, type UnsealClaims } from '@letterlock/protocol';
import type { Admin } from '../records/admin-certificate.ts';
import type { BootKeys } from '../state/boot-keys.ts';
import type { SealConfiguration, ShareHolder } from '../records/seal-configuration.ts';
import { alarm, conflict, createUnknownAdminError } from '../records/seal-problems.ts';

/**
 * Consumes single-use nonces. `redeem` returns true only the first time that it sees a nonce that this process issued.
 */
export interface NonceRedeemer {
  redeem(nonce: string): boolean;
}

/** The admin or unsealer who submits a share. */
type Sender = Pick<Admin, 'id' | 'verifyingKey'>;

/** The parts of the seal configuration against which a share is checked. */
type IssuedShares = Pick<SealConfiguration, 'inst' | 'gen' | 'scheme'> & {
  readonly admins: readonly Pick<ShareHolder, 'id' | 'c'>[];
};

/** A share whose sender has been verified, but which has not been decrypted yet. */
export interface SubmittedShare {
  readonly claims: UnsealClaims;
  readonly admin: Sender;
}

const purpose = 'unseal';
const masterKeyBytes = 32;

/**
 * Verifies the signed message (`letterlock-unseal+jws`) that carries an admin's share, and consumes its nonce.
 * @throws 'bad_encoding', 'bad_proof' if no admin signed it, 'conflict' if it is for another server process,
 * 'bad_nonce'
 */
export function receiveShare(options: {
  readonly jws: string;
  readonly admins: ReadonlyMap<string, Sender>;
  readonly boot: BootKeys;
  readonly nonces: NonceRedeemer;
}): SubmittedShare {
  const parsed = parseJws(options.jws, typ.unseal, limits.operationBytes);
  const admin = options.admins.get(parsed.header.kid);
  if (admin === undefined) throw createUnknownAdminError();
  if (!verifyJws(parsed, admin.verifyingKey)) throw new ProblemError('bad_proof', { reason: 'signature_invalid' });
  const claims = readClaims(unsealClaims, parsed.payload);
  if (claims.boot !== options.boot.boot) {
    throw conflict(
      'share_boot',
      'The share was submitted for a different server process, or before this server restarted',
    );
  }
  // This check comes last, so that only an admin of this installation can consume a nonce.
  if (!options.nonces.redeem(claims.nonce)) throw new ProblemError('bad_nonce', { reason: 'nonce_invalid' });
  return { claims, admin };
}

/**
 * Decrypts a submitted share, and checks it against the hash that the seal configuration holds for its sender. This
 * identifies the sender of a bad share before any shares are combined.
 * @throws 'conflict' if it is the wrong share, 'bad_encoding' if the share is malformed, 'bad_envelope' if the share
 * does not decrypt, or 'internal' if the seal configuration is at fault.
 */
export async function decryptSubmittedShare(
  { claims, admin }: SubmittedShare,
  configuration: IssuedShares,
  boot: BootKeys,
): Promise<SecretBytes> {
  if (claims.purpose !== purpose)
    throw conflict('share_purpose', 'The share was submitted for a purpose other than unsealing');
  if (claims.inst !== configuration.inst) throw conflict('share_instance', 'The share belongs to another installation');
  if (claims.gen !== configuration.gen)
    throw conflict('share_generation', 'The share belongs to a different generation of the master key');
  const { inst, gen } = configuration;
  const holder = configuration.admins.find(({ id }) => id === admin.id)!;
  const share = await decryptUnsealShare(claims.s, boot.enc, {
    adminId: admin.id,
    boot: boot.boot,
    inst,
    gen,
    purpose,
  });
  const problem = findShareProblem(share, holder, claims, configuration);
  if (problem === undefined) return share;
  share[Symbol.dispose]();
  throw problem;
}

function findShareProblem(
  share: SecretBytes,
  holder: Pick<ShareHolder, 'c'>,
  claims: UnsealClaims,
  configuration: IssuedShares,
): ProblemError | undefined {
  const isFormed = isWellFormed(share, configuration);
  const { inst, gen } = configuration;
  if (shareCommitment(inst, gen, share) === holder.c && claims.c === holder.c) {
    // The share matches its stored hash, so if it is malformed, the seal configuration is at fault and not the sender.
    return isFormed
      ? undefined
      : alarm('shares_inconsistent', 'The unseal shares do not match the stored seal configuration');
  }
  return isFormed
    ? conflict('share_commitment', 'The share differs from the one that was issued to this admin')
    : new ProblemError('bad_encoding', { reason: 'share_malformed', detail: 'The share is malformed' });
}

/**
 * Checks a share's length and, for a Shamir share, the x coordinate in its last byte. The coordinate cannot be 0,
 * because the value at 0 is the master key itself.
 */
function isWellFormed(share: SecretBytes, { scheme }: IssuedShares): boolean {
  if (scheme === 'any') return share.lengthBytes === masterKeyBytes;
  return share.lengthBytes === masterKeyBytes + 1 && share.expose().at(-1) !== 0;
}
