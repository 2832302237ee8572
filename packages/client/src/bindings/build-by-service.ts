/**
 * Has the service build a version of a secret from a stored version, and signs the result. This is for bindings with
 * `keyHeldBy: Service` only (docs/protocol.md#56-changing-a-stored-value).
 * @module
 */
import { readHeader, signEnvelope } from '@letterlock/crypto';
import {
  checkKeyChange,
  formatBindingPath,
  isProblemError,
  lifetimes,
  ProblemError,
  type Envelope,
  type EnvelopeHeader,
  type ProblemCode,
} from '@letterlock/protocol';
import { IntegrityError, verifyIntegrity } from '../errors.ts';
import { sendRequest } from '../session/requests.ts';
import type { Session } from '../session/session.ts';
import type { Deadline } from '../transport/deadline.ts';
import type { BindingChange, BuiltVersion } from './change-options.ts';
import { encodeBindingSecret, encryptBindingSecret } from './encrypt-binding-secret.ts';
import { bindingKey, type BindingKey } from './key-holders.ts';

/** The service sends no reason codes, but on this route each of these errors has only one cause that has a detail. */
const refusals: Partial<Record<ProblemCode, { readonly code: ProblemCode; readonly reason: string }>> = {
  bad_request: { code: 'bad_request', reason: 'keys_differ' },
  denied: { code: 'denied', reason: 'copy_not_allowed' },
  unknown_recipient: { code: 'denied', reason: 'earlier_values_not_shared' },
};

/**
 * Builds and signs the next version, or the envelope to export.
 * @throws IntegrityError if the service returns anything other than a version of this secret for the binding's pods.
 */
export async function buildByService(
  session: Session,
  change: BindingChange,
  deadline: Deadline,
): Promise<BuiltVersion> {
  const { namespace, binding, secret, operation, source, values, remove = [] } = change;
  const path = formatBindingPath(namespace, binding, secret);
  const writer = session.requireIdentity();
  const target = await bindingKey(session, change, deadline);
  if (target.once.some(({ name }) => name === secret)) throw createOnceError(secret);
  const described = target.secrets.find(({ name }) => name === secret);
  checkKeyChange({ operation, listed: described?.keys, set: [...(values?.keys() ?? [])], remove });
  const body = {
    changes: await encryptChanges(session, change, target),
    export: operation === 'export' ? true : undefined,
    from: source,
    path,
    remove: remove.length === 0 ? undefined : remove,
  };
  const { value } = await sendRequest(session, { route: 'prepareVersion', body }, deadline).catch((error: unknown) => {
    throw addReason(error);
  });
  const { header, eh } = await verifyIntegrity('prepared version', () => readHeader(value.envelope.hdr));
  requireSignable(header, { path, bnd: `${namespace}/${binding}`, wrt: writer.id }, target.atSeconds);
  return {
    envelope: signEnvelope(value.envelope, writer.signingKey),
    header,
    eh,
    keys: value.keys,
    fromVersion: value.from,
    recipients: header.rcp,
    leftOut: [],
    isForVariables: described?.variables === true,
  };
}

async function encryptChanges(session: Session, change: BindingChange, to: BindingKey): Promise<Envelope | undefined> {
  const { namespace, binding, secret, values } = change;
  if (values === undefined || values.size === 0) return undefined;
  // The changes need not have all of the keys that the binding lists.
  using content = encodeBindingSecret({ secrets: [] }, secret, values);
  const options = { to, content, writer: session.requireIdentity(), ver: 1, iat: to.atSeconds };
  return (await encryptBindingSecret({ namespace, binding, secret }, options)).envelope;
}

/**
 * Checks the header of an envelope whose content the writer cannot see. The signature must be useless anywhere except
 * in this secret, whose values the service can forge anyway. Keepers and readers accept only an envelope that names
 * them, so the header must name no identity.
 */
function requireSignable(
  header: EnvelopeHeader,
  expected: Required<Pick<EnvelopeHeader, 'path' | 'bnd' | 'wrt'>>,
  nowSeconds: number,
): void {
  const isForThisSecret = header.path === expected.path && header.bnd === expected.bnd && header.wrt === expected.wrt;
  const isForPodsOnly = header.kind === 'kv' && header.rcp.every((entry) => entry.startsWith('spiffe:'));
  const isCurrent = Math.abs(header.iat - nowSeconds) <= 2 * lifetimes.issuedAtSkew;
  if (isForThisSecret && isForPodsOnly && isCurrent) return;
  throw new IntegrityError(
    'prepared_for_other_use',
    "Cannot sign the version that the service built: it is not a current version of this secret for the binding's pods",
  );
}

function addReason(error: unknown): unknown {
  const refusal = isProblemError(error) && error.detail !== undefined ? refusals[error.code] : undefined;
  if (refusal === undefined) return error;
  return new ProblemError(refusal.code, { ...refusal, detail: (error as ProblemError).detail, cause: error });
}

/** Builds the error for a change of a one-time secret. */
export function createOnceError(secret: string): ProblemError {
  const detail = `Cannot change ${secret}: it is a one-time secret, which has no versions. Write all of its values again`;
  return new ProblemError('bad_request', { reason: 'opens_once', detail });
}
