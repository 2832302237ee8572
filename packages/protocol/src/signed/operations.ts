/**
 * Declares the operations that admins sign (docs/protocol.md#41-admin-operations).
 *
 * `operationDeclarations` determines how many admins must sign each operation, the operation's name in the
 * authorisation policy and in audit records, and whether other replicas are notified. To add an operation, declare it
 * there, add its handler in `server/src/http/operations.ts` (the compiler demands one), and add its command to the CLI.
 * @module
 */
import { ProblemError } from '../api/problems.ts';
import type { JcsValue } from '../encoding/jcs.ts';
import {
  array,
  base64url,
  boolean,
  hash,
  identifier,
  integer,
  object,
  oneOf,
  optional,
  seconds,
  type Reader,
} from '../encoding/shape.ts';
import { limits } from '../limits.ts';
import { grantee, secretPath } from '../names.ts';
import { grant, imageDigest, peerUnsealModes } from './claims.ts';
import { releaseNumber } from './release.ts';

/** The kinds of object that an operation can act on, each with the arguments that identify the object. */
export interface OperationTargets {
  readonly identity: { readonly id: string };
  readonly grant: { readonly path: string; readonly who: string };
  readonly envelopeKey: unknown;
  readonly releaseKey: { readonly id: string };
  readonly service: unknown;
}

/**
 * The cache that other replicas must invalidate after an admin operation. The value `nothing` means that the other
 * replicas are notified of the operation, but have no cache to invalidate.
 */
export type InvalidatedCache = 'identities' | 'grants' | 'nothing';

/**
 * The declaration of one kind of admin operation. The arguments must identify the object that the operation acts on.
 */
export type OperationDeclaration = {
  [T in keyof OperationTargets]: {
    /** The validator of the operation's arguments. */
    readonly args: Reader<OperationTargets[T]>;
    /** Whether one admin's signature is enough, or a quorum of admins must sign. */
    readonly signatures: 'single' | 'quorum';
    /** The kind of object that the operation acts on, which is also named in the operation's audit record. */
    readonly target: T;
    /**
     * Whether the operation stores data that must not be lost. Such an operation is refused until every admin has
     * confirmed that they can decrypt their share of the master key. If too few admins could decrypt their shares, the
     * service could never be unsealed again, and the data would be lost.
     */
    readonly isStoring: boolean;
    /** The cache that other replicas must invalidate after the operation, or undefined if they need no notification. */
    readonly invalidates: InvalidatedCache | undefined;
  };
}[keyof OperationTargets];

/** Validates an admin's X.509 certificate, as base64url. A certificate holds no private key. */
const certificate = base64url({ atMost: 11_000 });

/** The declarations of all admin operations that this release knows, by name. */
export const operationDeclarations = {
  init: {
    args: object({ admins: array(certificate, limits.admins, 1), boot: hash, k: integer(1, limits.admins) }),
    signatures: 'single',
    target: 'service',
    isStoring: false,
    invalidates: undefined,
  },
  'identity.put': {
    args: object({ id: hash }),
    signatures: 'single',
    target: 'identity',
    isStoring: true,
    invalidates: 'identities',
  },
  'identity.revoke': {
    args: object({ id: hash }),
    signatures: 'single',
    target: 'identity',
    isStoring: true,
    invalidates: 'identities',
  },
  'grant.put': {
    args: grant,
    signatures: 'single',
    target: 'grant',
    isStoring: true,
    invalidates: 'grants',
  },
  'grant.delete': {
    args: object({ path: secretPath, who: grantee }),
    signatures: 'single',
    target: 'grant',
    isStoring: true,
    invalidates: 'grants',
  },
  seal: {
    args: object({}),
    signatures: 'single',
    target: 'service',
    isStoring: false,
    invalidates: undefined,
  },
  'share.ack': {
    args: object({ ack: hash }),
    signatures: 'single',
    target: 'service',
    isStoring: false,
    invalidates: undefined,
  },
  'peer_unseal.set': {
    args: object({ mode: oneOf(...peerUnsealModes) }),
    signatures: 'quorum',
    target: 'service',
    // Operations with `isStoring: true` are refused until every admin has confirmed that they can decrypt their share.
    // Admins must be able to turn off unsealing between replicas even before then.
    isStoring: false,
    invalidates: 'nothing',
  },
  'images.set': {
    args: object({ images: array(imageDigest, limits.bootImages, 1) }),
    signatures: 'quorum',
    target: 'service',
    isStoring: false,
    invalidates: 'nothing',
  },
  'release_key.approve': {
    args: object({ id: hash }),
    signatures: 'quorum',
    target: 'releaseKey',
    isStoring: false,
    invalidates: 'nothing',
  },
  'release_key.withdraw': {
    args: object({ id: hash }),
    signatures: 'quorum',
    target: 'releaseKey',
    isStoring: false,
    invalidates: 'nothing',
  },
  'min_release.raise': {
    args: object({ keep_images: optional(boolean), n: releaseNumber }),
    signatures: 'quorum',
    target: 'service',
    isStoring: false,
    invalidates: 'nothing',
  },
  // `gen` is the generation of the admins who sign. `admins` and `unsealers` are the complete new sets, and
  // `certificates` holds the certificates of the added admins.
  'quorum.change': {
    args: object({
      accept_single_holder: optional(boolean),
      admins: array(hash, limits.admins, 1),
      certificates: array(certificate, limits.admins),
      gen: integer(1),
      k: integer(1, limits.admins),
      replaces: optional(identifier),
      rotate_instance_key: optional(boolean),
      unsealers: array(hash, limits.unsealers),
    }),
    signatures: 'quorum',
    target: 'service',
    // A quorum must be able to replace an admin who never checked their first share.
    isStoring: false,
    invalidates: undefined,
  },
  'quorum.cancel': {
    args: object({ change: identifier }),
    signatures: 'quorum',
    target: 'service',
    isStoring: false,
    invalidates: undefined,
  },
  'unsealer.add': {
    args: object({ certificate, gen: integer(1) }),
    signatures: 'quorum',
    target: 'service',
    isStoring: false,
    invalidates: undefined,
  },
  // One admin is enough for both operations on the envelope key. Like `identity.revoke`, they give nobody access, and
  // no stored value depends on the key.
  'envelope_key.rotate': {
    args: object({}),
    signatures: 'single',
    target: 'envelopeKey',
    isStoring: true,
    invalidates: undefined,
  },
  'envelope_key.retire': {
    args: object({ kids: array(hash, limits.envelopeKeyGenerations, 1) }),
    signatures: 'single',
    target: 'envelopeKey',
    isStoring: true,
    invalidates: undefined,
  },
} as const satisfies Record<string, OperationDeclaration>;

export type OperationName = keyof typeof operationDeclarations;
export const operationNames = Object.keys(operationDeclarations) as readonly OperationName[];

export type OperationArguments<N extends OperationName> = ReturnType<(typeof operationDeclarations)[N]['args']>;

/** The validator of each admin operation's arguments, by the operation's name. */
export const operations = Object.fromEntries(
  operationNames.map((name) => [name, operationDeclarations[name].args]),
) as { readonly [N in OperationName]: (typeof operationDeclarations)[N]['args'] };

/** A parsed admin operation. The name in `op` determines the type of `args`. */
export type Operation = {
  [N in OperationName]: {
    readonly op: N;
    readonly args: OperationArguments<N>;
    readonly exp: number;
    readonly inst?: string;
    readonly nonce: string;
  };
}[OperationName];

const operationShape = object({
  args: (value: JcsValue) => value,
  exp: seconds,
  inst: optional(identifier),
  nonce: identifier,
  op: oneOf(...operationNames),
});

/**
 * Validates the payload of a signed admin operation (`letterlock-op+jws`). Every operation except `init` must have the
 * installation's id in `inst`.
 * @throws 'bad_encoding'
 */
export const operationClaims: Reader<Operation> = (value, at) => {
  const outer = operationShape(value, at);
  if ((outer.op === 'init') !== (outer.inst === undefined)) {
    throw new ProblemError('bad_encoding', {
      reason: 'operation_instance',
      detail: 'Member inst: must be absent for init, and present for every other operation',
    });
  }
  return { ...outer, args: operations[outer.op](outer.args, 'args') } as Operation;
};
