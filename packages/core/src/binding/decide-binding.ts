/**
 * Computes a SecretBinding's status from the observed state, without side effects.
 *
 * By default, the `Ready` condition does not wait for the secrets to be written. If it did, a pipeline that waits for
 * the binding to be ready before it writes the secret would never finish. `spec.readyWhen` overrides this default.
 * @module
 */
import type { Binding, InvalidBindingReason } from './binding.ts';
import { decidePublished } from './decide-published.ts';
import { decideShared } from './decide-shared.ts';
import { findWaiting, isUnsealed, formatHolderNames } from './find-waiting.ts';
import {
  conditionTypes,
  formatTimestamp,
  type Condition,
  type ConditionType,
  type ObservedBinding,
  type ObservedDelivery,
  type ObservedRecipient,
  type ObservedSecret,
  type Waiting,
} from './observed-binding.ts';

export interface BindingDecision {
  readonly status: Readonly<Record<string, unknown>> & { readonly conditions: readonly Condition[] };
  /** A problem that keeps all of the binding's pods from receiving their secrets, if there is one. */
  readonly waiting: Waiting | undefined;
}

interface Verdict {
  readonly status: Condition['status'];
  readonly reason: string;
  readonly message: string;
}

type Verdicts = Readonly<Record<ConditionType, Verdict>> & {
  readonly SecretNamesUnique?: Verdict;
  readonly Published?: Verdict;
  readonly Shared?: Verdict;
};

/**
 * The phrases that name whom the secrets are encrypted to, for each value of `keyHeldBy`. They complete the message of
 * the `Populated` condition.
 */
const receivers = {
  Service: 'every ServiceAccount of the binding',
  Pod: 'a keeper or, if it is a one-time secret, to the pod that opens it',
  Reader: 'every reader of the binding',
} as const;

const invalidBindingMessages: Readonly<Record<InvalidBindingReason, string>> = {
  CrossNamespaceForbidden:
    'A binding can only select ServiceAccounts in its own namespace: remove the namespace from spec.workload.serviceAccountNames',
  TooLarge: "The total size of the binding's secrets exceeds the limit: lower their maxBytes, or split the binding",
  PathRepeated: 'Two files have the same path: give each file its own path',
  Unreadable:
    'The binding does not match the SecretBinding schema: apply the current CRD, then apply the binding again',
};

/** Computes the status of an invalid binding, which grants no permissions. */
export function decideInvalidBinding(
  fault: InvalidBindingReason,
  context: { readonly generation: number; readonly nowSeconds: number; readonly conditions: readonly Condition[] },
): BindingDecision {
  const bad: Verdict = { status: 'False', reason: fault, message: invalidBindingMessages[fault] };
  const verdicts: Record<ConditionType, Verdict> = {
    Accepted: bad,
    Ready: bad,
    Stalled: { ...bad, status: 'True' },
    Reconciling: { status: 'False', reason: 'Stalled', message: '' },
    Populated: { status: 'Unknown', reason: fault, message: '' },
    Delivered: { status: 'Unknown', reason: fault, message: '' },
  };
  return {
    status: { observedGeneration: context.generation, conditions: buildConditions(verdicts, context) },
    waiting: undefined,
  };
}

export function decideBinding(binding: Binding, observed: ObservedBinding): BindingDecision {
  const waiting = findWaiting(binding, observed);
  const isKnown = isUnsealed(binding, observed);
  const populated: Verdict =
    waiting === undefined
      ? {
          status: 'True',
          reason: 'Written',
          message: `Every secret has been written and is encrypted to ${receivers[binding.keyHeldBy]}`,
        }
      : { status: isKnown ? 'False' : 'Unknown', ...waiting };
  const accepted = decideAccepted(binding, isKnown || observed.formerKeyX !== undefined);
  const rows = (observed.secrets ?? []).map((secret) => countDeliveries(binding, secret, observed.recipients));
  const published = decidePublished(binding, observed.publishing, observed.secrets);
  // A published Secret counts as a delivery. It is the only delivery of a binding that has no pods with an agent.
  const isPublishedDecisive = published?.status === 'False' || observed.recipients.length === 0;
  const delivered =
    populated.status === 'True'
      ? ((isPublishedDecisive ? published : undefined) ?? decideDelivered(binding, observed.recipients, rows))
      : { ...populated };
  const ready = { Accepted: accepted, Populated: populated, Delivered: delivered }[binding.readyWhen];
  const hasClaims = binding.secrets.some(({ asSecret }) => asSecret !== undefined);
  const shared = decideShared(binding, observed);
  const verdicts: Verdicts = {
    ...(hasClaims ? { SecretNamesUnique: decideNamesUnique(observed) } : {}),
    ...(published === undefined ? {} : { Published: published }),
    ...(shared === undefined ? {} : { Shared: shared }),
    Accepted: accepted,
    Populated: populated,
    Delivered: delivered,
    Ready: ready.status === 'True' ? ready : { ...ready, status: 'False' },
    Reconciling:
      ready.status === 'True'
        ? { status: 'False', reason: 'Done', message: '' }
        : { status: 'True', reason: ready.reason, message: ready.message },
    Stalled: { status: 'False', reason: 'Accepted', message: '' },
  };
  return {
    status: {
      observedGeneration: binding.generation,
      ...(observed.publicKey === undefined ? {} : { publicKey: observed.publicKey }),
      conditions: buildConditions(verdicts, { ...observed, generation: binding.generation }),
      recipientCount: observed.recipients.length,
      ...(observed.secrets === undefined ? {} : { ...buildSummary(observed, rows), secrets: rows.map(buildSecretRow) }),
    },
    waiting,
  };
}

/**
 * Adds to each secret the names of the keys (such as `password`) that agents reported as missing from its latest
 * version. Names that the binding does not require are ignored, so that an agent cannot put arbitrary text into the
 * binding's status.
 */
export function withMissingKeys(
  binding: Pick<Binding, 'name' | 'secrets'>,
  secrets: readonly ObservedSecret[],
  deliveries: readonly ObservedDelivery[],
): readonly ObservedSecret[] {
  return secrets.map((secret) => {
    const ofLatest = deliveries.filter((each) => each.binding === binding.name && isLatest(each, secret));
    const missed = new Set(ofLatest.flatMap(({ missing = [] }) => missing));
    const { keys = [] } = binding.secrets.find(({ name }) => name === secret.name) ?? {};
    const missing = keys.filter((key) => missed.has(key));
    return missing.length === 0 ? secret : { ...secret, missing };
  });
}

/** A secret, with counts of the pods that have received, opened or still lack its latest version. */
interface CountedSecret extends ObservedSecret {
  readonly delivered: number;
  readonly opened: number;
  readonly pending: number;
}

function countDeliveries(
  { name, writers }: Binding,
  secret: ObservedSecret,
  recipients: readonly ObservedRecipient[],
): CountedSecret {
  const latestDeliveries = recipients.flatMap(({ deliveries }) =>
    deliveries.filter((delivery) => delivery.binding === name && isLatest(delivery, secret)),
  );
  const { writer } = secret;
  const known = writers.identities.find(({ thumbprint }) => thumbprint === writer)?.name;
  return {
    ...secret,
    ...(known === undefined ? {} : { writer: `id:${known}` }),
    delivered: latestDeliveries.length,
    opened: latestDeliveries.filter(({ opened }) => opened !== undefined).length,
    pending: recipients.length - latestDeliveries.length,
  };
}

/**
 * Checks whether a pod received the secret's latest version. A higher version also counts, because the secret may have
 * been rewritten since the controller read it. A one-time secret has no versions, so its delivery counts if it happened
 * at or after the last write.
 */
function isLatest({ secret, ver, at }: ObservedDelivery, { name, version, writtenAtSeconds }: ObservedSecret): boolean {
  return secret === name && (ver === undefined ? at >= (writtenAtSeconds ?? 0) : ver >= (version ?? Infinity));
}

/**
 * Computes the `Accepted` condition, whose message says which public keys writers encrypt to. If the secrets are
 * encrypted to keepers or readers, the service needs no key pair for the binding, so the binding is accepted even while
 * the service is sealed.
 */
function decideAccepted({ keyHeldBy, holders, secrets }: Binding, hasKey: boolean): Verdict {
  const accepted = { status: 'True', reason: 'Accepted' } as const;
  if (keyHeldBy !== 'Service') {
    const holderKind = keyHeldBy === 'Pod' ? 'keepers' : 'readers';
    const targets = [
      ...(holders.length === 0 ? [] : [`to the ${holderKind} that the binding names: ${formatHolderNames(holders)}`]),
      ...(secrets.some(({ opens }) => opens === 'Once') ? ['one-time secrets directly to the waiting pod'] : []),
    ];
    return { ...accepted, message: `Writers encrypt ${targets.join('; ')}` };
  }
  return hasKey
    ? { ...accepted, message: "Writers can encrypt secrets to the binding's public key" }
    : { status: 'Unknown', reason: 'Sealed', message: 'The service is sealed: unseal it with "letterlock unseal"' };
}

/**
 * Computes the `SecretNamesUnique` condition. A conflict does not affect `Ready`, because the pods that only one of the
 * bindings selects still receive their secrets.
 */
function decideNamesUnique({ claimConflict }: ObservedBinding): Verdict {
  return claimConflict === undefined
    ? { status: 'True', reason: 'Unique', message: 'No other binding claims the same Secret names for the same pods' }
    : { status: 'False', reason: 'SecretClaimedTwice', message: claimConflict };
}

function decideDelivered(
  { namespace, name, keyHeldBy }: Binding,
  recipients: readonly ObservedRecipient[],
  rows: readonly CountedSecret[],
): Verdict {
  if (keyHeldBy === 'Reader') {
    const message = `No pods receive this binding. Readers fetch its secrets with: letterlock secret read NAME --binding ${namespace}/${name}`;
    return { status: 'True', reason: 'ForReaders', message };
  }
  const count = recipients.length;
  if (count === 0) {
    const message =
      'The binding selects no pod with an agent. Pods that were created before the binding may have to be recreated';
    return { status: 'Unknown', reason: 'NoRecipients', message };
  }
  const waiting = recipients.flatMap((recipient) => recipient.waiting ?? []);
  const [first] = waiting;
  if (first !== undefined) {
    return { status: 'False', reason: first.reason, message: `${waiting.length} of ${count} pods: ${first.message}` };
  }
  // A delivery record only proves that the service sent a version. The pod counts as up to date once it also has its
  // secret files, which shows that the agent could use the version.
  const upToDate = recipients.filter(
    ({ isUsingSecrets, deliveries }) =>
      isUsingSecrets && rows.every((row) => deliveries.some((each) => each.binding === name && isLatest(each, row))),
  ).length;
  return upToDate < count
    ? { status: 'False', reason: 'Delivering', message: `${upToDate} of ${count} pods have the latest versions` }
    : { status: 'True', reason: 'Delivered', message: `${count} pods have the latest versions` };
}

/** Builds the summary fields that `kubectl get` shows as columns. */
function buildSummary(
  { recipients }: Pick<ObservedBinding, 'recipients'>,
  rows: readonly CountedSecret[],
): Readonly<Record<string, unknown>> {
  const [last] = rows
    .filter(({ writtenAtSeconds }) => writtenAtSeconds !== undefined)
    .toSorted((one, other) => other.writtenAtSeconds! - one.writtenAtSeconds!);
  const opened = Math.min(recipients.length, ...rows.map((row) => row.opened));
  return {
    openedCount: opened,
    ...(last === undefined ? {} : { lastWrittenAt: formatTimestamp(last.writtenAtSeconds!) }),
    ...(last?.writer === undefined ? {} : { lastWrittenBy: last.writer }),
  };
}

function buildSecretRow(secret: CountedSecret): Readonly<Record<string, unknown>> {
  const { name, version, writtenAtSeconds, writer, expiresAtSeconds, pending, delivered, opened } = secret;
  return {
    name,
    ...(version === undefined ? {} : { latestVersion: version }),
    ...(writtenAtSeconds === undefined ? {} : { writtenAt: formatTimestamp(writtenAtSeconds) }),
    ...(writer === undefined ? {} : { writtenBy: writer }),
    pending,
    delivered,
    opened,
    ...(expiresAtSeconds === undefined ? {} : { expiresAt: formatTimestamp(expiresAtSeconds) }),
  };
}

/** Builds the conditions. `lastTransitionTime` changes only when a condition's status changes. */
function buildConditions(
  verdicts: Verdicts,
  context: { readonly generation: number; readonly nowSeconds: number; readonly conditions: readonly Condition[] },
): readonly Condition[] {
  return ([...conditionTypes, 'SecretNamesUnique', 'Published', 'Shared'] as const).flatMap((type) => {
    const verdict = verdicts[type];
    if (verdict === undefined) return [];
    const before = context.conditions.find((each) => each.type === type);
    return {
      type,
      ...verdict,
      observedGeneration: context.generation,
      lastTransitionTime:
        before?.status === verdict.status ? before.lastTransitionTime : formatTimestamp(context.nowSeconds),
    };
  });
}
