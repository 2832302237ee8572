/**
 * Authenticates admin operations by the signatures inside the request (docs/protocol.md#41-admin-operations).
 * @module
 */
import { readOperation, type VerifyingKey } from '@letterlock/crypto';
import {
  formatArgumentsObject,
  lifetimes,
  operationDeclarations,
  ProblemError,
  type Operation,
  type OperationName,
  type ProblemCode,
} from '@letterlock/protocol';
import type { Clock } from '../store/store.ts';
import { prove, type Proven, type Received } from './proven.ts';
import { isSignedBy } from './verify-signature.ts';

/** Returns how many admins must sign an operation, given the unseal threshold. */
export function countRequiredSignatures(op: OperationName, threshold: number): number {
  return operationDeclarations[op].signatures === 'single' ? 1 : threshold;
}

export interface SignedOperationsContext {
  readonly admins: ReadonlyMap<string, VerifyingKey>;
  /** The id of this installation, or undefined before initialisation. */
  readonly inst: string | undefined;
  readonly clock: Clock;
}

/** An admin operation whose signatures have all been verified. */
export interface CheckedOperation {
  readonly operation: Operation;
  /**
   * The SHA-256 hash of the operation's payload, in base64url. The hash is stored so that the operation cannot be
   * applied twice.
   */
  readonly oh: string;
  /**
   * The time at which the operation expires, in Unix seconds. After that time, the stored record that prevents a replay
   * of the operation can be deleted.
   */
  readonly exp: number;
  /** The ids of the admins who signed, in the order of the request. */
  readonly signers: readonly string[];
}

/**
 * An admin operation with verified signatures. `have` admins have signed it, and `k` signatures are required. The
 * operation counts as authenticated (`proven`) only if there are enough signatures.
 */
export type VerifiedOperation = CheckedOperation & { readonly have: number; readonly k: number } & (
    { readonly isComplete: true; readonly proven: Proven<Operation> } | { readonly isComplete: false }
  );

/**
 * Verifies an admin operation, of which each signing admin has signed a separate copy, and checks whether there are
 * enough signatures.
 * @param context - `context.k` returns the number of signatures that an operation needs.
 * @throws 'bad_encoding' or 'too_large' for a malformed copy, 'bad_request' if the copies differ or have the same
 * signer, and 'bad_proof' for any other failure.
 */
export async function verifyOperations(
  jwss: readonly string[],
  context: SignedOperationsContext & { readonly received: Received; readonly k: (op: OperationName) => number },
): Promise<VerifiedOperation> {
  const checked = await checkOperations(jwss, context);
  const counted = { ...checked, have: checked.signers.length, k: context.k(checked.operation.op) };
  if (counted.have < counted.k) return { ...counted, isComplete: false };
  const { received } = context;
  const proven = prove(
    {
      id: checked.signers[0]!,
      isAdmin: true,
      keyset: undefined,
      factor: 'admin',
      binding: 'none',
      listener: received.channel.listener,
      proof: undefined,
      nonce: undefined,
      bodyHash: received.bodyHash,
      requestId: received.requestId,
      operation: formatArgumentsObject(checked.operation),
    },
    checked.operation,
  );
  return { ...counted, isComplete: true, proven };
}

/**
 * Verifies the signatures, installation id and expiry of an admin operation, given one signed copy per admin. This also
 * works for an operation that is not itself the request, such as an admin's approval inside a registration. It does not
 * check that the operation is authorised; the policy does that.
 */
export async function checkOperations(
  jwss: readonly string[],
  { admins, inst, clock }: SignedOperationsContext,
): Promise<CheckedOperation> {
  const copies = jwss.map((jws) => readOperation(jws));
  const [first] = copies;
  if (first === undefined) throw new RangeError('Cannot verify the admin operations: at least one is required');
  const { operation, oh } = first;
  const { exp } = operation;
  const signers = copies.map(({ jws }) => jws.header.kid);
  const nowSeconds = clock.nowSeconds();
  // Each admin signs a separate copy of the operation. First check that all copies have the same payload hash, and that
  // no admin signed twice.
  if (copies.some((copy) => copy.oh !== oh))
    throw createRefusal(
      'bad_request',
      'operations_differ',
      'The admins did not all sign the same operation: the signed payloads differ',
    );
  if (new Set(signers).size !== signers.length)
    throw createRefusal(
      'bad_request',
      'operation_signer_repeated',
      'The same admin signed the operation more than once; each signature must come from a different admin',
    );
  for (const { jws } of copies) {
    const admin = admins.get(jws.header.kid);
    const isSigned = await isSignedBy(jws, admin);
    if (!isSigned) throw createRefusal('bad_proof', admin === undefined ? 'key_unknown' : 'signature_invalid');
  }
  // Check the operation's installation id and expiry only after its signatures are verified, so that only an admin can
  // see the resulting errors.
  if (operation.inst !== inst)
    throw createRefusal(
      'bad_proof',
      'operation_instance',
      'The operation was signed for a different installation of the service',
    );
  if (nowSeconds >= exp)
    throw createRefusal('bad_proof', 'operation_expired', 'The signed admin operation has expired');
  // To prevent replays, the store retains a record of each applied admin operation until the operation expires. Limit
  // an operation's lifetime, so that these records do not accumulate.
  const maxLifetime = lifetimes.operationMaximum;
  if (exp > nowSeconds + maxLifetime)
    throw createRefusal(
      'bad_proof',
      'operation_lifetime',
      `The signed admin operation is valid for too long: it must expire within ${maxLifetime} s from now`,
    );
  return { operation, oh, exp, signers };
}

function createRefusal(code: ProblemCode, reason: string, detail?: string): ProblemError {
  return new ProblemError(code, { reason, detail });
}
