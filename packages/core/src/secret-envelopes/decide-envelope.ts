/**
 * Decides whether a SecretEnvelope becomes the next version of its secret, as pure functions. The value that was signed
 * last wins, and an envelope is stored at most once, so envelopes and direct writes cannot overwrite each other in a
 * loop.
 * @mutated
 * @module
 */
import { lifetimes } from '@letterlock/protocol';
import { formatTimestamp } from '../binding/observed-binding.ts';
import { findIdentityWriter, type LiveBinding } from '../policy/live-binding.ts';
import { chooseAccounts } from '../secrets/audience.ts';
import type { VersionRecord } from '../secrets/secret-record.ts';
import {
  formatCreateCommand,
  formatWriteCommand,
  pollSeconds,
  refuse,
  wait,
  type EnvelopeOutcome,
  type EnvelopeProblem,
  type EnvelopeTarget,
  type RefusedOutcome,
  type StoredOutcome,
  type WaitingOutcome,
} from './envelope-outcome.ts';
import type { NewestEnvelope, SecretHistory } from './secret-history.ts';
import type { VerifiedEnvelope } from './verify-spec.ts';

/** The facts that are known without the envelope's content. */
export interface KnownFacts extends SecretHistory {
  readonly target: EnvelopeTarget;
  /** The object's digest, from `digestEnvelopeSpec`. */
  readonly digest: string;
  readonly binding: LiveBinding | undefined;
}

export interface EnvelopeFacts extends KnownFacts {
  readonly verified: VerifiedEnvelope;
  readonly trustDomain: string;
  /** The ids of the identities that the binding's secrets may be encrypted to, unless the service holds the key. */
  readonly holderIds: readonly string[];
  readonly isWriterRevoked: boolean;
  /** The version that was stored from this envelope before a newer envelope replaced it. */
  readonly earlier: Pick<VersionRecord, 'ver' | 'state'> | undefined;
  /** The time at which the service first saw the envelope, if its signing time was then in the future. */
  readonly firstSeenSeconds: number | undefined;
  /** The name of another object in the namespace that holds the secret's newest envelope. */
  readonly newestObject: string | undefined;
  readonly nowSeconds: number;
  readonly isClockTrusted: boolean;
  /** The time of the object's last change, from its metadata. It is used only while the clock is not trusted. */
  readonly changedAtSeconds: number;
}

/** The decision to store an envelope. */
export interface StoreDecision {
  readonly state: 'store';
  readonly binding: LiveBinding;
  readonly version: number;
  /** The ServiceAccounts that receive the value. It is absent if the envelope is stored unchanged. */
  readonly accounts?: readonly string[];
}

/** The longest sleep before an envelope from the future is checked again, in case the server's clock is corrected. */
const maxWaitSeconds = 600;

/**
 * Recognises an envelope that is already stored. It does not check the writer or the keys again, because removing a
 * writer or adding a key does not remove a stored value.
 * @returns Undefined if the envelope's content is needed for a decision.
 */
export function decideKnownEnvelope(facts: KnownFacts): EnvelopeOutcome | undefined {
  const { target, digest, binding, newest, latest } = facts;
  if (binding === undefined || newest?.digest !== digest || latest === undefined) return undefined;
  const isUsable =
    findSecretProblem(target, binding) === undefined && (newest.to === 'service') === (binding.keyHeldBy === 'Service');
  if (!isUsable) return undefined;
  if (!facts.isNewestPurged) return describeStored(binding, newest, latest.ver);
  if (latest.ver === newest.ver) return undefined;
  return refuse(
    'Purged',
    `This envelope's value was purged, and a direct write is newer, so the envelope is not stored again. Replace it with the output of: ${formatCreateCommand(target, latest.state === 'STORED' ? latest.ver : undefined)}`,
  );
}

/** Describes an envelope that is stored. */
export function describeStored(binding: LiveBinding, newest: NewestEnvelope, latestVersion: number): StoredOutcome {
  const name = binding.writers.identities.find(({ thumbprint }) => thumbprint === newest.wrt)?.name;
  const signedBy = name === undefined ? newest.wrt : `id:${name}`;
  return { state: 'stored', version: newest.ver, latestVersion, signedAtSeconds: newest.iat, signedBy, isNew: false };
}

/** Decides whether to store an envelope that `decideKnownEnvelope` did not recognise. */
export function decideEnvelope(facts: EnvelopeFacts): StoreDecision | EnvelopeProblem {
  const { target, binding } = facts;
  if (binding === undefined) {
    return wait(
      'BindingMissing',
      `The SecretBinding ${target.binding} does not exist in this namespace, is being deleted, or is invalid. Apply or correct it; the envelope is then stored automatically`,
    );
  }
  return (
    findSecretProblem(target, binding) ??
    findHolderProblem(facts, binding) ??
    // A reverted envelope needs a new signature in any case, so report that before a writer who has since been removed.
    findReplay(facts) ??
    findWriterProblem(facts, binding) ??
    findNewerValue(facts) ??
    markEarly(findTimeProblem(facts)) ??
    planVersion(facts, binding)
  );
}

/**
 * Compares the names of an envelope's values with the keys that the binding lists. The message repeats only names from
 * the binding, because an encrypted name may be confidential.
 */
export function findKeysProblem(
  target: EnvelopeTarget,
  binding: LiveBinding,
  names: readonly string[],
): RefusedOutcome | undefined {
  const keys = binding.secrets.find(({ name }) => name === target.secret)?.keys;
  if (keys === undefined) return undefined;
  const fix = `Change the secret's keys in the binding, or create the envelope again: ${formatCreateCommand(target)}`;
  const missing = keys.filter((key) => !names.includes(key));
  if (missing.length > 0) {
    return refuse('KeysMissing', `The envelope lacks ${missing.join(', ')}, which the binding requires. ${fix}`);
  }
  if (names.every((name) => keys.includes(name))) return undefined;
  return refuse('KeysNotListed', `The envelope has more keys than the binding lists (${keys.join(', ')}). ${fix}`);
}

function findSecretProblem(target: EnvelopeTarget, binding: LiveBinding): RefusedOutcome | undefined {
  const secret = binding.secrets.find(({ name }) => name === target.secret);
  if (secret === undefined) {
    return refuse(
      'SecretNotInBinding',
      `The binding ${target.binding} has no secret named ${target.secret}. Add it to the binding's spec.secrets, or delete this envelope`,
    );
  }
  if (secret.opens !== 'Once') return undefined;
  return refuse(
    'OneTimeSecret',
    `The secret ${target.secret} has "opens: Once", and a value that stays in Git cannot be a one-time secret. Delete this envelope, and write the value directly: ${formatWriteCommand(target)}`,
  );
}

function findHolderProblem(
  { target, verified }: EnvelopeFacts,
  { keyHeldBy }: LiveBinding,
): RefusedOutcome | undefined {
  const isForService = verified.form !== 'holders';
  if (isForService === (keyHeldBy === 'Service')) return undefined;
  const command = formatCreateCommand(target);
  return refuse(
    'WrongKeyHolder',
    isForService
      ? `The envelope is encrypted to the service, but the binding has "keyHeldBy: ${keyHeldBy}". The service could decrypt this value, so treat it as exposed. Choose a new value, and encrypt it to the binding's ${keyHeldBy === 'Pod' ? 'keepers' : 'recipients'}: ${command}`
      : `The envelope is encrypted to keepers or readers, but the binding has "keyHeldBy: Service". Create it again for the service: ${command}`,
  );
}

function findReplay(facts: EnvelopeFacts): RefusedOutcome | undefined {
  const { target, earlier } = facts;
  if (earlier === undefined) return undefined;
  const fix =
    earlier.state === 'STORED'
      ? `If you want that value back and it has not leaked, commit the output of: ${formatCreateCommand(target, earlier.ver)}`
      : `That version was purged. Create a new envelope: ${formatCreateCommand(target)}`;
  return (
    findDuplicate(facts) ??
    refuse(
      'Replayed',
      `This envelope was stored as version ${earlier.ver}, and a newer envelope has replaced it. An old envelope, such as one from a Git revert, is never stored again. ${fix}`,
    )
  );
}

function findDuplicate({ target, newestObject }: EnvelopeFacts): RefusedOutcome | undefined {
  if (newestObject === undefined) return undefined;
  return refuse(
    'Duplicate',
    `The SecretEnvelope ${newestObject} holds a newer value for the secret ${target.secret}. Each secret needs only one envelope, so delete this one`,
  );
}

function findWriterProblem(facts: EnvelopeFacts, binding: LiveBinding): EnvelopeProblem | undefined {
  const { target, verified, isWriterRevoked, nowSeconds, isClockTrusted, changedAtSeconds } = facts;
  const { wrt: id } = verified.read.header;
  const fix = `have a listed writer create the envelope again: ${formatCreateCommand(target)}`;
  if (isWriterRevoked) {
    return refuse(
      'WriterRevoked',
      `An admin has revoked the writer ${id}, who signed the envelope. A revocation is final, so ${fix}`,
    );
  }
  // The signing time does not count, because a writer whose permission has expired can choose it.
  const seconds = isClockTrusted ? nowSeconds : Math.max(nowSeconds, changedAtSeconds);
  const entry = findIdentityWriter(binding, id, seconds);
  if (entry !== undefined && (entry.secrets.includes('*') || entry.secrets.includes(target.secret))) return undefined;
  const notAfter = binding.writers.identities.find(({ thumbprint }) => thumbprint === id)?.notAfter;
  if (entry === undefined && notAfter !== undefined) {
    if (!isClockTrusted && changedAtSeconds < notAfter) {
      const message = `The service does not trust its clock, so it cannot tell whether the notAfter of the writer ${id} has passed. Correct the clock, or extend notAfter`;
      return wait('ClockInDoubt', message, pollSeconds);
    }
    return refuse(
      'WriterExpired',
      `The binding allowed the writer ${id} only until ${formatTimestamp(notAfter)}. Extend the writer's notAfter, or ${fix}`,
    );
  }
  return refuse(
    'WriterNotListed',
    `The envelope was signed by ${id}, whom the binding does not list as a writer of ${target.secret}. If you trust that key, add it with this secret to the binding's spec.writers.identities. Otherwise, ${fix}`,
  );
}

/** Refuses an envelope that was signed before the secret's newest envelope or latest direct write. */
function findNewerValue(facts: EnvelopeFacts): RefusedOutcome | undefined {
  const { target, verified, newest, latest, firstSeenSeconds } = facts;
  if (isRestoring(facts)) return undefined;
  const { iat } = verified.read.header;
  // An envelope from a fast clock was really signed before it was first seen. If its own time counted, it would undo
  // every write until then.
  const signed = firstSeenSeconds === undefined ? iat : Math.min(iat, firstSeenSeconds - 1);
  const describe = (newer: string, seconds: number): RefusedOutcome =>
    refuse(
      'Superseded',
      `This envelope was signed ${signed === iat ? 'at' : 'no later than'} ${formatTimestamp(signed)}, and ${newer} at ${formatTimestamp(seconds)}. An envelope must be newer than the value that it replaces. Check the writer's clock, and create the envelope again: ${formatCreateCommand(target)}`,
    );
  if (newest !== undefined && signed <= newest.iat) {
    return findDuplicate(facts) ?? describe(`the envelope of version ${newest.ver} was signed`, newest.iat);
  }
  if (latest === undefined) return undefined;
  // An envelope for keepers or readers is stored unchanged, so its signing time must also be an unused version number.
  const isVersionUsed = verified.form === 'holders' && iat <= latest.ver;
  const isBeforeDirectWrite = latest.ver !== newest?.ver && signed < latest.at;
  if (!isVersionUsed && !isBeforeDirectWrite) return undefined;
  return describe(
    `version ${latest.ver} was ${latest.state === 'DESTROYED' ? 'purged' : 'written directly'}`,
    latest.at,
  );
}

/** Delays an envelope from the future. Once stored, it would supersede every envelope that is signed until then. */
function findTimeProblem(facts: EnvelopeFacts): WaitingOutcome | undefined {
  const { target, verified, nowSeconds, isClockTrusted, changedAtSeconds } = facts;
  const { iat } = verified.read.header;
  const earliest = iat - lifetimes.issuedAtSkew;
  if (earliest > nowSeconds) {
    return wait(
      'SignedInFuture',
      `The envelope's signing time is more than ${lifetimes.issuedAtSkew} seconds ahead of the service's clock, so it is not stored yet. Correct the writer's clock, and create the envelope again: ${formatCreateCommand(target)}`,
      Math.min(earliest - nowSeconds, maxWaitSeconds),
    );
  }
  // The server distrusts its clock for a day after a restore. Envelopes must work then, so the times in the object's
  // metadata may confirm the signing time instead. They guard against wrong clocks, not against a dishonest writer.
  if (isClockTrusted || earliest <= changedAtSeconds) return undefined;
  return wait(
    'ClockInDoubt',
    `The service does not trust its clock, and the envelope's signing time is later than its last change in Kubernetes. Correct the clocks, and create the envelope again: ${formatCreateCommand(target)}`,
    pollSeconds,
  );
}

function markEarly(outcome: WaitingOutcome | undefined): WaitingOutcome | undefined {
  return outcome && { ...outcome, isEarly: true };
}

/** Checks whether the envelope is the secret's newest value, and was destroyed by a purge. */
function isRestoring({ digest, newest, latest }: KnownFacts): boolean {
  return newest?.digest === digest && latest?.ver === newest.ver && latest.state === 'DESTROYED';
}

function planVersion(facts: EnvelopeFacts, binding: LiveBinding): StoreDecision | RefusedOutcome {
  const { target, verified, latest, holderIds, trustDomain } = facts;
  const { rcp, ver } = verified.read.header;
  if (verified.form === 'holders') {
    const stranger = rcp.map((entry) => entry.slice('k:'.length)).find((id) => !holderIds.includes(id));
    if (stranger === undefined) {
      return findKeysProblem(target, binding, verified.claimedKeys) ?? { state: 'store', binding, version: ver };
    }
    return refuse(
      'RecipientNotListed',
      `The envelope is encrypted to ${stranger}, whom the binding does not list as a keeper or recipient. Add that key to the binding, or create the envelope again: ${formatCreateCommand(target)}`,
    );
  }
  // Editing or recreating a binding must not pass a value that is already stored to further ServiceAccounts.
  const origins = [...(verified.form === 'exported' ? [rcp] : []), ...(isRestoring(facts) ? [latest!.recipients] : [])];
  const accounts = chooseAccounts(binding, trustDomain, origins);
  const served = latest?.state === 'STORED' ? chooseAccounts(binding, trustDomain, [latest.recipients]) : [];
  if (accounts.length > 0 && served.every((account) => accounts.includes(account))) {
    return { state: 'store', binding, version: (latest?.ver ?? 0) + 1, accounts };
  }
  return refuse(
    'NotShared',
    `The envelope holds a value that was stored before a ServiceAccount was added to the binding, so that ServiceAccount's pods would be left without a value. List it in the binding's spec.workload.shareEarlierValuesWith, or create an envelope with new values: ${formatCreateCommand(target)}`,
  );
}
