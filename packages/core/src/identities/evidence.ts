/**
 * Checks the evidence that entitles a new identity to register (docs/protocol.md#3-identity): an admin's signed
 * operation, a certificate, or an entry in a SecretBinding. The evidence must name the key that is being registered.
 * @module
 */
import { verifyCertificateChain } from '@letterlock/crypto';
import { decodeBase64url, isProblemError, ProblemError, type Evidence } from '@letterlock/protocol';
import { checkOperations, type SignedOperationsContext } from '../proof/index.ts';
import type { LiveBindings } from '../policy/index.ts';
import type { OperationOnce } from '../store/index.ts';

/** The CAs whose certificates entitle a new identity to register, according to the server's configuration. */
export type CertificateAuthorities = Parameters<typeof verifyCertificateChain>[1];

export interface EvidenceContext extends SignedOperationsContext {
  /** The id of the identity that is registering. */
  readonly id: string;
  readonly authorities: CertificateAuthorities;
  /** The cluster's SecretBindings. Absent outside Kubernetes. */
  readonly bindings?: LiveBindings | undefined;
}

/**
 * Verified evidence that an identity may register. An admin's signed operation (`op`) is valid for one registration.
 */
export type VerifiedEvidence =
  | { readonly kind: 'op'; readonly once: OperationOnce }
  | { readonly kind: 'x509' | 'binding'; readonly once?: undefined };

type Checker<T extends Evidence['t']> = (
  evidence: Extract<Evidence, { readonly t: T }>,
  context: EvidenceContext,
) => Promise<VerifiedEvidence> | VerifiedEvidence;

const checkers: { readonly [T in Evidence['t']]: Checker<T> } = {
  op: async ({ jws }, context) => {
    const { operation, oh, exp, signers } = await checkOperations([jws], context);
    if (operation.op !== 'identity.put' || operation.args.id !== context.id) throw createDeniedError('evidence_op');
    return { kind: 'op', once: { oh, exp, signers } };
  },
  x509: ({ chain }, { authorities, clock, id }) => {
    const key = verifyCertificateChain(chain.map(decodeBase64url), authorities, clock.nowSeconds());
    if (key.thumbprint !== id) throw createDeniedError('evidence_x509');
    return { kind: 'x509' };
  },
  // Anyone who may edit a SecretBinding can list a public key in that binding, which lets the key register as an
  // identity. This is safe, because the new identity has no permissions except those that the SecretBinding gives it.
  binding: ({ ns, name }, { bindings, clock, id }) => {
    const binding = bindings?.isCurrent() === true ? bindings.findBinding(ns, name) : undefined;
    const isWriter = binding?.writers.identities.some(
      ({ thumbprint, notAfter }) => thumbprint === id && (notAfter === undefined || clock.nowSeconds() < notAfter),
    );
    const readers = [...(binding?.holders ?? []), ...(binding?.recipients ?? [])];
    if (isWriter !== true && !readers.some(({ thumbprint }) => thumbprint === id))
      throw createDeniedError('evidence_binding');
    return { kind: 'binding' };
  },
};

/**
 * Verifies the evidence that a new identity may register, such as an admin's approval or a certificate.
 * @throws 'denied' with the reason `evidence_missing`, `evidence_op`, `evidence_x509` or `evidence_binding`.
 */
export async function checkEvidence(
  evidence: Evidence | undefined,
  context: EvidenceContext,
): Promise<VerifiedEvidence> {
  if (evidence === undefined) throw createDeniedError('evidence_missing');
  try {
    return await (checkers[evidence.t] as Checker<Evidence['t']>)(evidence, context);
  } catch (cause) {
    if (!isProblemError(cause) || cause.code === 'denied') throw cause;
    throw createDeniedError(`evidence_${evidence.t}`, cause);
  }
}

function createDeniedError(reason: string, cause?: unknown): ProblemError {
  return new ProblemError('denied', { reason, cause });
}
