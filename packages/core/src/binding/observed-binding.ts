/** What the controller observes of a binding, and the words of its status. @module */
import { dateOfSeconds } from '@letterlock/crypto';
import {
  agentContainerName,
  agentVariables,
  fieldsOf,
  isRunning,
  itemsOf,
  kubernetesGroup,
  meshProxies,
  readPodDelivery,
  type Fields,
} from '@letterlock/protocol';
import type { DeliveryRecord, KeyRequest } from '../envelopes/delivery-record.ts';

/** What a pod was given of one secret; `ver` is absent for what opens once. */
export type ObservedDelivery = Omit<DeliveryRecord, 'ns' | 'uid' | 'v'>;
/** What a pod has no key for, since no keeper has passed it on. */
export type ObservedKeyRequest = Pick<KeyRequest, 'binding' | 'secret' | 'ver' | 'kid' | 'at' | 'refused'>;

/** What the store says of one secret; undefined version: never written. */
export interface ObservedSecret {
  readonly name: string;
  readonly opensOnce?: boolean;
  readonly version?: number;
  readonly writtenAtSeconds?: number;
  /** Who wrote it: `sa:<namespace>/<name>`, or the id of an identity. */
  readonly writer?: string;
  readonly expiresAtSeconds?: number;
  /** Of the latest version: `spiffe://…` of every ServiceAccount, or `k:<id>` of every keeper or reader, or of the one pod that it was written to. */
  readonly recipients?: readonly string[];
  /** Why there is nothing to deliver, although it was written. BURNED: a pod took it, opens it no more, and never said that it has it. */
  readonly gone?: 'EXPIRED' | 'UNOPENED' | 'BURNED' | 'DESTROYED' | 'REVOKED';
  /** Opens once, and a pod has it: there is nothing for another one. */
  readonly isTaken?: boolean;
  /** Keys of the binding that pods have missed in the latest version. */
  readonly missing?: readonly string[];
}

/** One pod, as far as a binding's status counts it. */
export interface ObservedRecipient {
  readonly waiting: Waiting | undefined;
  /** A secret that the agent rejected does not count as opened. */
  readonly deliveries: readonly ObservedDelivery[];
  /** Whether the pod has its files, and its agent has accepted everything that it was sent. */
  readonly isUsingSecrets: boolean;
}

export interface ObservedBinding {
  readonly nowSeconds: number;
  /** Undefined while sealed, and where the service holds no key. */
  readonly publicKey:
    { readonly kty: string; readonly crv: string; readonly x: string; readonly y: string } | undefined;
  /** Of the public key: 1 for the first of an installation, more for one that was renewed. */
  readonly keyGeneration: number | undefined;
  /** Undefined: not known, since the service is sealed. */
  readonly secrets: readonly ObservedSecret[] | undefined;
  /** Key that the status showed before. */
  readonly formerKeyX: string | undefined;
  /** Live pods with an agent that the binding selects. */
  readonly recipients: readonly ObservedRecipient[];
  readonly conditions: readonly Condition[];
  /** Prefix of the names of ServiceAccounts: `spiffe://<td>/ns/<ns>/sa/`. */
  readonly recipientPrefix: string;
}

export const conditionTypes = ['Ready', 'Reconciling', 'Stalled', 'Accepted', 'Populated', 'Delivered'] as const;
export type ConditionType = (typeof conditionTypes)[number];

export interface Condition {
  readonly type: ConditionType;
  readonly status: 'True' | 'False' | 'Unknown';
  readonly observedGeneration: number;
  readonly lastTransitionTime: string;
  readonly reason: string;
  readonly message: string;
}

/** As Kubernetes writes times: RFC 3339 in UTC. */
export function timeOf(seconds: number): string {
  return dateOfSeconds(seconds).toISOString().replace('.000Z', 'Z');
}

/** Why pods wait. */
export type WaitingReason =
  | 'NotWritten'
  | 'AwaitingKeeper'
  | 'KeeperRefused'
  | 'KeepersNotTrusted'
  | 'SecretRejected'
  | 'AwaitingAgent'
  | 'KeysMissing'
  | 'FilesNotMade'
  | 'RewriteNeeded'
  | 'Sealed'
  | 'ServerUnreachable'
  | 'ClockWrong'
  | 'Refused'
  | 'OnceManyPods'
  | 'InstanceReplaced'
  | 'NoBinding'
  | 'MadeBefore';

export interface Waiting {
  readonly reason: WaitingReason;
  /** What is wrong, and the command that helps. */
  readonly message: string;
}

/** What is stored about a pod. */
export interface ObservedRecords {
  /** Of its enrolled agent. */
  readonly keyset: string | undefined;
  /** Certificates of that key; undefined while they are of another. */
  readonly chain: readonly string[] | undefined;
  readonly deliveries: readonly ObservedDelivery[];
  readonly keyRequests: readonly ObservedKeyRequest[];
  /** Bindings for which the pod has no delivery plan of the current generation. */
  readonly planRequests?: readonly Pick<ObservedKeyRequest, 'binding' | 'at' | 'refused'>[];
  /** Secrets that the pod's current agent has reported it does not use, and why. */
  readonly problems?: readonly ObservedProblem[];
}

/** A problem that an agent reported; `problem` is an `AgentProblem`, or a code of a later release. */
export interface ObservedProblem {
  readonly binding: string;
  readonly secret: string;
  readonly problem: string;
}

/** A binding that selects the pod. */
export interface SelectingBinding {
  readonly name: string;
  /** Undefined before anybody has looked. */
  readonly secrets: readonly ObservedSecret[] | undefined;
  /** Why all of its pods wait. */
  readonly waiting: Waiting | undefined;
  /** Undefined if the service holds the key. */
  readonly keepers?: readonly { readonly name: string; readonly thumbprint: string }[] | undefined;
}

/**
 * A pod with an agent, as the kubelet reports it: what people are told about it rests on this. No right may ever rest on it: labels, annotations and statuses
 * are anybody's word.
 */
export interface ObservedPod {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  readonly serviceAccount: string;
  readonly nodeName: string | undefined;
  readonly createdAtSeconds: number;
  readonly hasFailed: boolean;
  /** Succeeded, Failed or terminating: nothing of it waits any more. */
  readonly hasEnded: boolean;
  /**
   * Every file is there: the agent's startup probe has passed, or it has ended well where it is no sidecar. A container of the
   * application that runs tells it too, since none begins before that: an agent that is started again has to pass its probe anew.
   */
  readonly hasFiles: boolean;
  /** Reason of the kubelet why the agent does not run, such as CrashLoopBackOff. */
  readonly agentFailure: string | undefined;
  readonly agentSinceSeconds: number | undefined;
  /** The proxy of a mesh that is no native sidecar, and so starts only once the files are there. */
  readonly lateProxy: string | undefined;
  /** Names of bindings that the pod limits itself to. */
  readonly onlyBindings: readonly string[] | undefined;
  /** Ids of the only keepers and writers that its agent trusts; undefined if it has no such list. */
  readonly trustedKeys: readonly string[] | undefined;
}

const bindingAnnotation = `${kubernetesGroup}/binding`;
/** Reasons for which a container waits that do not pass by themselves. */
const passing: ReadonlySet<string> = new Set(['ContainerCreating', 'PodInitializing']);

/** @returns undefined for what has no agent */
export function readObservedPod(value: unknown): ObservedPod | undefined {
  const object = fieldsOf(value);
  const [metadata, spec, status] = [fieldsOf(object['metadata']), fieldsOf(object['spec']), fieldsOf(object['status'])];
  const container = itemsOf(spec['initContainers']).find(({ name }) => name === agentContainerName);
  if (container === undefined) return undefined;
  const agent = itemsOf(status['initContainerStatuses']).find(({ name }) => name === agentContainerName) ?? {};
  const state = fieldsOf(agent['state']);
  const phase = status['phase'];
  const waitingReason = fieldsOf(state['waiting'])['reason'];
  const only = fieldsOf(metadata['annotations'])[bindingAnnotation];
  return {
    namespace: textOf(metadata['namespace']) ?? '',
    name: textOf(metadata['name']) ?? '',
    uid: textOf(metadata['uid']) ?? '',
    serviceAccount: textOf(spec['serviceAccountName']) ?? 'default',
    nodeName: textOf(spec['nodeName']),
    createdAtSeconds: secondsOf(metadata['creationTimestamp']) ?? 0,
    hasFailed: phase === 'Failed',
    hasEnded: phase === 'Failed' || phase === 'Succeeded' || metadata['deletionTimestamp'] !== undefined,
    hasFiles:
      agent['started'] === true ||
      fieldsOf(state['terminated'])['exitCode'] === 0 ||
      itemsOf(status['containerStatuses']).some(isRunning),
    agentFailure: typeof waitingReason === 'string' && !passing.has(waitingReason) ? waitingReason : undefined,
    agentSinceSeconds: secondsOf(fieldsOf(state['running'])['startedAt']),
    lateProxy: [...meshProxies.keys()].find((proxy) => itemsOf(spec['containers']).some(({ name }) => name === proxy)),
    onlyBindings: typeof only === 'string' ? only.split(',').map((name) => name.trim()) : undefined,
    trustedKeys: readTrustedKeys(container),
  };
}

/** Returns the command that shows the log of the pod's agent. */
export function agentLogCommand({ namespace, name }: ObservedPod): string {
  return `kubectl -n ${namespace} logs ${name} -c ${agentContainerName}`;
}

/** Returns the command that deletes the pod, so that its controller recreates it. */
export function recreateCommand({ namespace, name }: ObservedPod): string {
  return `kubectl -n ${namespace} delete pod ${name}`;
}

/** Reads the agent's own setting, because the pod's annotation can be edited afterwards without any effect. */
function readTrustedKeys(agent: Fields): readonly string[] | undefined {
  const delivery = itemsOf(agent['env']).find(({ name }) => name === agentVariables.delivery)?.['value'];
  // Each change of a pod has all pods of its binding read again, and most of them have no list.
  if (typeof delivery !== 'string' || !delivery.includes('"keepers"')) return undefined;
  try {
    return readPodDelivery(delivery).keepers;
  } catch {
    // The service refuses such an agent, and the status says that instead.
    return undefined;
  }
}

function secondsOf(time: unknown): number | undefined {
  const milliseconds = typeof time === 'string' ? Date.parse(time) : Number.NaN;
  return Number.isNaN(milliseconds) ? undefined : Math.floor(milliseconds / 1000);
}

function textOf(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}
