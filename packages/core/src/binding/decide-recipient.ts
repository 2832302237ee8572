/** From a pod with an agent and what was observed to the status of its SecretRecipient, and to why it waits. Pure. @module */
import { meshProxies } from '@letterlock/protocol';
import { findAwaitedKeys, findKeeperWait, type AwaitedKey } from './await-keeper.ts';
import type { ObservedPod, ObservedRecords, SelectingBinding, Waiting } from './observed-binding.ts';
import { givenOf, isForAnother, statusOf, type RecipientStatus } from './recipient-status.ts';

/** Of an agent that is not as the service injects it. */
export interface ObservedRefusal {
  /** As in the service's log. */
  readonly reason: string;
  /** Digest of the image that it runs. Shape: `sha256:<hex>`. */
  readonly image: string | undefined;
  /** What somebody changed in its container, and what helps. */
  readonly change?: string;
}

export interface RecipientWorld {
  readonly nowSeconds: number;
  readonly pod: ObservedPod;
  /** Undefined while sealed. */
  readonly records: ObservedRecords | undefined;
  readonly bindings: readonly SelectingBinding[];
  /** Names of bindings whose files the pod cannot have as it was made. */
  readonly missed: readonly string[];
  /** Why the service would not have the pod's agent; undefined where it would, or where it is enrolled. */
  readonly refusal: ObservedRefusal | undefined;
  /** Where agents reach the service. */
  readonly service: string;
  /** Its recipient has no status yet. */
  readonly isNew: boolean;
}

export interface RecipientDecision {
  /** Undefined: what is there stays, since nothing is known. */
  readonly status: RecipientStatus | undefined;
  /** What to tell people at the pod. */
  readonly waiting: Waiting | undefined;
  readonly requeueAfterSeconds: number | undefined;
  /** Most pods have their files before there is anything to tell: for those one writing of the status is enough. */
  readonly isStarting: boolean;
}

/** Nobody is alarmed about a pod that starts. */
const quietSeconds = 10;
/** So long an agent may take to reach the service on a node whose processors are full, as after a drain. */
const startingSeconds = 45;
const soonSeconds = 5;
const sayAgainSeconds = 300;
/** Certificates are valid for so long before they are made: a smaller difference of clocks hurts nobody. */
const clockToleranceSeconds = 300;
const unknown: ObservedRecords = { keyset: undefined, chain: undefined, deliveries: [], keyRequests: [] };

export function decideRecipient(world: RecipientWorld): RecipientDecision {
  const { pod, records, nowSeconds } = world;
  const awaited = pod.hasEnded ? [] : findAwaitedKeys(world.bindings, records?.keyRequests ?? []);
  const needsFiles = !pod.hasEnded && !pod.hasFiles;
  // A pod that has its files can wait for the key of a newer version.
  const isWaiting = needsFiles || awaited.length > 0;
  const age = nowSeconds - pod.createdAtSeconds;
  const find = (): Waiting | undefined =>
    needsFiles ? waitingOf(world, awaited) : findKeeperWait(pod, awaited, nowSeconds);
  const waiting = isWaiting && age >= quietSeconds ? find() : undefined;
  return {
    status: records === undefined && !world.isNew ? undefined : statusOf(world, records ?? unknown, waiting, awaited),
    waiting,
    requeueAfterSeconds: isWaiting ? lookAgainSeconds(age, waiting) : undefined,
    isStarting: needsFiles && waiting === undefined && age < startingSeconds,
  };
}

function lookAgainSeconds(age: number, waiting: Waiting | undefined): number {
  if (age < quietSeconds) return quietSeconds - age;
  // Time alone makes a reason of it.
  return waiting === undefined ? soonSeconds : sayAgainSeconds;
}

/** The first reason wins: it is the one to act on first. */
function waitingOf(
  { pod, records, bindings, missed, refusal, nowSeconds, service }: RecipientWorld,
  awaited: readonly AwaitedKey[],
): Waiting | undefined {
  const place = `${pod.namespace}/${pod.name}`;
  const log = `kubectl -n ${pod.namespace} logs ${pod.name} -c letterlock-agent`;
  if (records === undefined) {
    return { reason: 'Sealed', message: 'The service is sealed: unseal it with "letterlock unseal"' };
  }
  if (missed.length > 0) {
    const message = `${place} was made before SecretBinding ${missed[0]} selected it, whose files belong to another place or fewer containers. Have it made again: kubectl -n ${pod.namespace} delete pod ${pod.name}`;
    return { reason: 'MadeBefore', message };
  }
  const ofBinding = bindings.find(({ waiting }) => waiting !== undefined)?.waiting;
  if (ofBinding !== undefined) return ofBinding;
  const aheadSeconds = clockDifference(pod, nowSeconds);
  const since = pod.agentSinceSeconds;
  const hasRun = (seconds: number): boolean =>
    since !== undefined && (aheadSeconds !== 0 || nowSeconds - since >= seconds);
  const hadTime = hasRun(quietSeconds);
  const isLate = hasRun(startingSeconds);
  if (records.keyset === undefined) {
    if (refusal !== undefined && (hadTime || refusal.change !== undefined)) {
      return { reason: 'Refused', message: refusalMessage(pod, refusal) };
    }
    if (!isLate) return undefined;
    const message = `The agent of ${place} has not enrolled: it cannot reach ${service}, or is refused there. See which and why with: ${log}${meshAdvice(pod)}`;
    return { reason: 'ServerUnreachable', message };
  }
  const taken = bindings
    .flatMap((binding) => (binding.secrets ?? []).map((secret) => ({ binding, secret })))
    .find(
      ({ binding, secret }) =>
        (secret.isTaken === true || isForAnother(records, binding, secret)) &&
        givenOf(records, binding, secret) === undefined,
    );
  if (taken !== undefined) {
    const what = taken.secret.isTaken === true ? 'Another pod has opened' : 'Another pod was written';
    const message = `${what} ${taken.secret.name}, which opens once: letterlock secret write ${taken.secret.name} --binding ${pod.namespace}/${taken.binding.name}`;
    return { reason: 'NotWritten', message };
  }
  if (awaited.length > 0) return findKeeperWait(pod, awaited, nowSeconds);
  const given = bindings.flatMap((binding) =>
    (binding.secrets ?? []).map((secret) => givenOf(records, binding, secret)),
  );
  const isSettled = given.every((delivery) => delivery !== undefined && nowSeconds - delivery.at >= quietSeconds);
  if (bindings.length === 0) {
    const message = `No SecretBinding selects ${place}: kubectl letterlock explain pod ${pod.name} -n ${pod.namespace}`;
    return { reason: 'NoBinding', message };
  }
  const isWrittenLong = bindings.some(({ secrets = [] }) =>
    secrets.some(({ writtenAtSeconds: at }) => at !== undefined && nowSeconds - at >= quietSeconds),
  );
  if (isLate && isWrittenLong && given.every((delivery) => delivery === undefined)) {
    if (aheadSeconds === 0) {
      const message = `The agent of ${place} has enrolled and reads nothing: allow it to reach ${service}, and see why with: ${log}${meshAdvice(pod)}`;
      return { reason: 'ServerUnreachable', message };
    }
    const difference = `${Math.floor(Math.abs(aheadSeconds) / 60)} minutes ${aheadSeconds > 0 ? 'ahead' : 'behind'}`;
    const message = `The clock of node ${pod.nodeName ?? ''} is at least ${difference}, so that the agent of ${place} trusts no certificate: set it, and see what the agent says with: ${log}`;
    return { reason: 'ClockWrong', message };
  }
  // An agent in back-off makes none, whatever it was given: the kubelet says that, and why.
  if (given.length === 0 || !isSettled || !hadTime) return undefined;
  const isPassedOn = bindings.some(({ keepers }) => keepers !== undefined);
  const older = `. An agent of a release without keepers opens none that they pass on; then have the pod made again: kubectl -n ${pod.namespace} delete pod ${pod.name}`;
  const message = `${place} has every secret, and not every file can be made of them: see which and why with: ${log}${isPassedOn ? older : ''}`;
  return { reason: 'FilesNotMade', message };
}

function meshAdvice({ lateProxy }: ObservedPod): string {
  if (lateProxy === undefined) return '';
  return `. Its mesh may lead its traffic to ${lateProxy}, which starts only after the agent: list both ports in the pod's annotation ${meshProxies.get(lateProxy)}`;
}

/** How far the node is ahead at least, by its report of when the agent began; 0 for what hurts nobody. */
function clockDifference({ agentSinceSeconds, createdAtSeconds }: ObservedPod, nowSeconds: number): number {
  if (agentSinceSeconds === undefined) return 0;
  const ahead = agentSinceSeconds - nowSeconds;
  const behind = createdAtSeconds - agentSinceSeconds;
  if (ahead > clockToleranceSeconds) return ahead;
  return behind > clockToleranceSeconds ? -behind : 0;
}

function refusalMessage({ namespace, name }: ObservedPod, { reason, image, change }: ObservedRefusal): string {
  const again = `kubectl -n ${namespace} delete pod ${name}`;
  if (change !== undefined) {
    return `The agent of ${namespace}/${name} is not as the service injects it, and gets nothing (${reason}): ${change}. Then have the pod made again: ${again}`;
  }
  return reason === 'agent_image'
    ? `The service does not know the image of the agent of ${namespace}/${name}, ${image ?? 'which has no digest'}: whoever runs the service lists it in agent.image.digest or agent.formerDigests of the chart. If the pod is older than an upgrade, have it made again: ${again}`
    : `The agent of ${namespace}/${name} is not what the service injects now (${reason}). Have the pod made again: ${again}`;
}
