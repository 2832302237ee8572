/**
 * Whether the key of a request is that of a pod's agent, as the cluster shows the pod, and whether the pod may have the secrets. The service said all of it; none
 * of that is believed.
 * @module
 */
import type { KeyRequest } from '@letterlock/client';
import {
  agentContainerName,
  agentKeyMessages,
  isSelected,
  type KeeperRefusal,
  type LabelSelector,
} from '@letterlock/protocol';
import { changeOfAgent, listOf, looseOf, type Loose } from './check-agent.ts';

/** Why a pod gets no key. */
export interface Refusal {
  readonly reason: KeeperRefusal;
  /** For whoever runs the keeper. Of what a pod chose it has names alone, and no value. */
  readonly says: string;
}

export interface PodFacts {
  readonly request: Pick<KeyRequest, 'pod'>;
  readonly binding: Loose;
  /** Undefined: there is none of its name. */
  readonly pod: Loose | undefined;
  /** Digests of the agent's image that are believed. */
  readonly images: readonly string[];
}

interface Rule extends Refusal {
  readonly isBroken: (facts: PodFacts & { readonly pod: Loose }) => boolean;
}

/** In this order; the first one counts. */
const rules: readonly Rule[] = [
  {
    reason: 'pod_gone',
    says: 'another pod has its name',
    isBroken: ({ pod, request }) => looseOf(pod['metadata'])['uid'] !== request.pod.uid,
  },
  {
    reason: 'pod_gone',
    says: 'the pod is ending',
    isBroken: ({ pod }) =>
      looseOf(pod['metadata'])['deletionTimestamp'] !== undefined ||
      ['Succeeded', 'Failed'].includes(String(looseOf(pod['status'])['phase'])),
  },
  {
    reason: 'pod_not_selected',
    says: 'the binding does not name its ServiceAccount',
    isBroken: ({ pod, binding }) => {
      const { serviceAccountNames } = workloadOf(binding);
      return !Array.isArray(serviceAccountNames) || !serviceAccountNames.includes(accountOf(pod));
    },
  },
  {
    reason: 'pod_not_selected',
    says: 'the binding does not select its labels',
    isBroken: ({ pod, binding }) => {
      const { podSelector } = workloadOf(binding);
      const labels = looseOf(looseOf(pod['metadata'])['labels']) as Readonly<Record<string, string>>;
      return !isSelected(podSelector as LabelSelector | undefined, labels);
    },
  },
];

/** All but the key, which the log tells. */
export function judgePod(facts: PodFacts): Refusal | undefined {
  const { pod, images } = facts;
  if (pod === undefined) return { reason: 'pod_gone', says: 'there is no such pod' };
  const broken = rules.find(({ isBroken }) => isBroken({ ...facts, pod }));
  if (broken !== undefined) return { reason: broken.reason, says: broken.says };
  const change = changeOfAgent(pod);
  if (change !== undefined) return { reason: 'agent_changed', says: `its agent is not as injected: ${change}` };
  const image = agentOf(pod).image;
  if (image === undefined)
    return { reason: 'agent_image', says: 'the kubelet has not yet said which image its agent runs' };
  if (images.includes(image)) return undefined;
  return { reason: 'agent_image', says: `its agent runs ${image}, which is not the image that is believed` };
}

/** The running container of the agent: another start of it has another key. */
export function agentOf(pod: Loose): { readonly container: string; readonly image: string | undefined } {
  const statuses = listOf(looseOf(pod['status'])['initContainerStatuses']);
  const { containerID, imageID } = statuses.find(({ name }) => name === agentContainerName) ?? {};
  return {
    container: typeof containerID === 'string' ? containerID : '',
    image: /(?:^|@)(sha256:[0-9a-f]{64})$/.exec(String(imageID))?.[1],
  };
}

/** Whether the agent's log says that the key is its own. */
export function isKeyLogged(log: string, keyId: string): boolean {
  return log.split('\n').some((line) => {
    if (!line.startsWith('{') || !line.includes(keyId)) return false;
    try {
      // Only a member of the line itself counts, because other lines quote text that the service chose.
      const { msg, key } = looseOf(JSON.parse(line));
      return key === keyId && Object.values(agentKeyMessages).some((message) => message === msg);
    } catch {
      return false;
    }
  });
}

/** Whether a version may come from this writer, as far as that can be known: pods that write have keys that no binding lists. */
export function isWriterListed(
  binding: Loose,
  secret: string,
  writer: { readonly id: string; readonly at: number },
): boolean {
  const { identities, serviceAccounts } = looseOf(looseOf(binding['spec'])['writers']);
  const covers = ({ secrets }: Loose): boolean =>
    Array.isArray(secrets) && (secrets.includes('*') || secrets.includes(secret));
  const isInTime = ({ notAfter }: Loose): boolean =>
    notAfter === undefined || (typeof notAfter === 'string' && writer.at * 1000 < Date.parse(notAfter));
  const isIdentity = listOf(identities).some(
    (each) => each['thumbprint'] === writer.id && covers(each) && isInTime(each),
  );
  return isIdentity || listOf(serviceAccounts).some(covers);
}

/** Whether the binding has keys passed on, and by this keeper. */
export function isKeptBy(binding: Loose | undefined, keeperId: string): boolean {
  const spec = looseOf(binding?.['spec']);
  return spec['keyHeldBy'] === 'Pod' && listOf(spec['keepers']).some(({ thumbprint }) => thumbprint === keeperId);
}

const workloadOf = (binding: Loose): Loose => looseOf(looseOf(binding['spec'])['workload']);
const accountOf = (pod: Loose): unknown => looseOf(pod['spec'])['serviceAccountName'] ?? 'default';
