/**
 * From a SecretBinding and what was observed to its status, its events, and when to look again. Pure. Ready waits for a write only where the binding says so: a
 * pipeline that writes would wait for itself.
 * @module
 */
import type { Binding, BindingFault } from './binding.ts';
import { findWaiting, isUnsealed, namesOf } from './find-waiting.ts';
import {
  conditionTypes,
  timeOf,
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
  /** Why all pods wait; undefined while none need to. */
  readonly waiting: Waiting | undefined;
  readonly requeueAfterSeconds: number;
}

interface Verdict {
  readonly status: Condition['status'];
  readonly reason: string;
  readonly message: string;
}

/** For whom every secret must have a version. */
const receivers = {
  Service: 'every ServiceAccount',
  Pod: 'a keeper, or for the one pod that opens it',
  Reader: 'every reader',
} as const;

/** Nothing tells of a write: the status follows it by looking. */
const lookAgainSeconds = 15;
const sealedLookAgainSeconds = 5;

const faultMessages: Readonly<Record<BindingFault, string>> = {
  CrossNamespaceForbidden: 'Only ServiceAccounts of the namespace of the binding receive',
  TooLarge: 'The secrets of the binding are too large together',
  PathRepeated: 'Two files have one path',
  Unreadable: 'The binding is not what its definition demands: apply the present definition and the binding again',
};

/** The status of a binding on which no right may rest. */
export function decideFaultyBinding(
  fault: BindingFault,
  o: { readonly generation: number; readonly nowSeconds: number; readonly conditions: readonly Condition[] },
): BindingDecision {
  const bad: Verdict = { status: 'False', reason: fault, message: faultMessages[fault] };
  const verdicts: Record<ConditionType, Verdict> = {
    Accepted: bad,
    Ready: bad,
    Stalled: { ...bad, status: 'True' },
    Reconciling: { status: 'False', reason: 'Stalled', message: '' },
    Populated: { status: 'Unknown', reason: fault, message: '' },
    Delivered: { status: 'Unknown', reason: fault, message: '' },
  };
  return {
    status: { observedGeneration: o.generation, conditions: conditionsOf(verdicts, o) },
    waiting: undefined,
    requeueAfterSeconds: 600,
  };
}

export function decideBinding(binding: Binding, observed: ObservedBinding): BindingDecision {
  const waiting = findWaiting(binding, observed);
  const isKnown = isUnsealed(binding, observed);
  const populated: Verdict =
    waiting === undefined
      ? { status: 'True', reason: 'Written', message: `Every secret has a version for ${receivers[binding.keyHeldBy]}` }
      : { status: isKnown ? 'False' : 'Unknown', ...waiting };
  const accepted = acceptedOf(binding, isKnown || observed.formerKeyX !== undefined);
  const rows = (observed.secrets ?? []).map((secret) => countedSecret(binding, secret, observed.recipients));
  const delivered = populated.status === 'True' ? deliveredOf(binding, observed.recipients, rows) : { ...populated };
  const ready = { Accepted: accepted, Populated: populated, Delivered: delivered }[binding.readyWhen];
  const verdicts: Record<ConditionType, Verdict> = {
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
      conditions: conditionsOf(verdicts, { ...observed, generation: binding.generation }),
      recipientCount: observed.recipients.length,
      ...(observed.secrets === undefined ? {} : { ...summaryOf(observed, rows), secrets: rows.map(secretRow) }),
    },
    waiting,
    requeueAfterSeconds: isKnown ? lookAgainSeconds : sealedLookAgainSeconds,
  };
}

/**
 * Adds to each secret what the agents of its pods have missed in its latest version. Names that the binding does not demand are
 * left out: an agent cannot put words into a status.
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

/** A secret, and how many pods have its latest version. */
interface CountedSecret extends ObservedSecret {
  readonly delivered: number;
  readonly opened: number;
  readonly pending: number;
}

function countedSecret(
  { name, writers }: Binding,
  secret: ObservedSecret,
  recipients: readonly ObservedRecipient[],
): CountedSecret {
  const given = recipients.flatMap(({ deliveries }) =>
    deliveries.filter((delivery) => delivery.binding === name && isLatest(delivery, secret)),
  );
  const { writer } = secret;
  const known = writers.identities.find(({ thumbprint }) => thumbprint === writer)?.name;
  return {
    ...secret,
    ...(known === undefined ? {} : { writer: `id:${known}` }),
    delivered: given.length,
    opened: given.filter(({ opened }) => opened !== undefined).length,
    pending: recipients.length - given.length,
  };
}

/**
 * Checks whether a delivery is of the latest version. It can be of an even later one if the secret was rewritten after it was
 * observed. A secret that opens once has no versions, so the time of the delivery decides.
 */
function isLatest({ secret, ver, at }: ObservedDelivery, { name, version, writtenAtSeconds }: ObservedSecret): boolean {
  return secret === name && (ver === undefined ? at >= (writtenAtSeconds ?? 0) : ver >= (version ?? Infinity));
}

/** Says whom writers encrypt to. Keepers and readers have keys of their own, whether the service is sealed or not. */
function acceptedOf({ keyHeldBy, holders, secrets }: Binding, hasKey: boolean): Verdict {
  const accepted = { status: 'True', reason: 'Accepted' } as const;
  if (keyHeldBy !== 'Service') {
    const who = keyHeldBy === 'Pod' ? 'keepers' : 'readers';
    const whom = [
      ...(holders.length === 0 ? [] : [`to the ${who} that the binding names: ${namesOf(holders)}`]),
      ...(secrets.some(({ opens }) => opens === 'Once') ? ['what opens once to the pod that waits for it'] : []),
    ];
    return { ...accepted, message: `Writers encrypt ${whom.join('; ')}` };
  }
  return hasKey
    ? { ...accepted, message: 'Writers can encrypt to the public key' }
    : { status: 'Unknown', reason: 'Sealed', message: 'The service is sealed: unseal it with "letterlock unseal"' };
}

function deliveredOf(
  { namespace, name, keyHeldBy }: Binding,
  recipients: readonly ObservedRecipient[],
  rows: readonly CountedSecret[],
): Verdict {
  if (keyHeldBy === 'Reader') {
    const message = `Nobody waits: readers fetch it with letterlock secret read NAME --binding ${namespace}/${name}`;
    return { status: 'True', reason: 'ForReaders', message };
  }
  const count = recipients.length;
  if (count === 0) {
    const message = 'No pod with an agent is selected; one made before the binding may have to be made again';
    return { status: 'Unknown', reason: 'NoRecipients', message };
  }
  const waiting = recipients.flatMap((recipient) => recipient.waiting ?? []);
  const [first] = waiting;
  if (first !== undefined) {
    return { status: 'False', reason: first.reason, message: `${waiting.length} of ${count} pods: ${first.message}` };
  }
  // The service only knows that it sent a version. The pod's files show that the agent could use it.
  const has = recipients.filter(
    ({ isUsingSecrets, deliveries }) =>
      isUsingSecrets && rows.every((row) => deliveries.some((each) => each.binding === name && isLatest(each, row))),
  ).length;
  return has < count
    ? { status: 'False', reason: 'Delivering', message: `${has} of ${count} pods have the latest versions` }
    : { status: 'True', reason: 'Delivered', message: `${count} pods have the latest versions` };
}

/** What kubectl shows in a line. */
function summaryOf(
  { recipients }: Pick<ObservedBinding, 'recipients'>,
  rows: readonly CountedSecret[],
): Readonly<Record<string, unknown>> {
  const [last] = rows
    .filter(({ writtenAtSeconds }) => writtenAtSeconds !== undefined)
    .toSorted((one, other) => other.writtenAtSeconds! - one.writtenAtSeconds!);
  const opened = Math.min(recipients.length, ...rows.map((row) => row.opened));
  return {
    openedCount: opened,
    ...(last === undefined ? {} : { lastWrittenAt: timeOf(last.writtenAtSeconds!) }),
    ...(last?.writer === undefined ? {} : { lastWrittenBy: last.writer }),
  };
}

function secretRow(secret: CountedSecret): Readonly<Record<string, unknown>> {
  const { name, version, writtenAtSeconds, writer, expiresAtSeconds, pending, delivered, opened } = secret;
  return {
    name,
    ...(version === undefined ? {} : { latestVersion: version }),
    ...(writtenAtSeconds === undefined ? {} : { writtenAt: timeOf(writtenAtSeconds) }),
    ...(writer === undefined ? {} : { writtenBy: writer }),
    pending,
    delivered,
    opened,
    ...(expiresAtSeconds === undefined ? {} : { expiresAt: timeOf(expiresAtSeconds) }),
  };
}

/** A condition keeps its time while its status stays. */
function conditionsOf(
  verdicts: Record<ConditionType, Verdict>,
  o: { readonly generation: number; readonly nowSeconds: number; readonly conditions: readonly Condition[] },
): readonly Condition[] {
  return conditionTypes.map((type) => {
    const verdict = verdicts[type];
    const before = o.conditions.find((each) => each.type === type);
    return {
      type,
      ...verdict,
      observedGeneration: o.generation,
      lastTransitionTime: before?.status === verdict.status ? before.lastTransitionTime : timeOf(o.nowSeconds),
    };
  });
}
