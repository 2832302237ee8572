/**
 * Reduces a SecretEnvelope to the fields that the informer caches. The encrypted content can take 250 kB, and
 * `kubectl apply` copies it into an annotation, so the cache holds only a digest of it.
 * @module
 */
import { digestEnvelopeSpec, type EnvelopeStatus, type EnvelopeTarget } from '@letterlock/core';
import { getField, getList, isRecord, type KubernetesObject } from '../../kube/kubernetes-object.ts';

export interface CachedEnvelope {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly uid: string;
    readonly resourceVersion: string;
    readonly generation: number;
  };
  readonly target: EnvelopeTarget;
  readonly digest: string;
  /** The time of the last change by anyone but the controller. The API server sets it, but an editor can override it. */
  readonly changedAtSeconds: number;
  readonly status: Partial<EnvelopeStatus>;
}

/** The states by which the metric `letterlock_secret_envelopes` counts envelopes. */
export const envelopeStates = ['current', 'overwritten', 'waiting', 'refused'] as const;
export type EnvelopeState = (typeof envelopeStates)[number];

export function trimEnvelope(object: KubernetesObject): CachedEnvelope {
  const { name, namespace = '', uid, resourceVersion, generation = 0, creationTimestamp } = object.metadata;
  const spec = isRecord(object['spec']) ? object['spec'] : {};
  const edits = getList(object, 'metadata', 'managedFields').filter(
    (each) => getField(each, 'subresource') !== 'status',
  );
  const times = [creationTimestamp, ...edits.map((each) => getField(each, 'time'))];
  return {
    metadata: { name, namespace, uid, resourceVersion, generation },
    target: { namespace, binding: readName(spec['binding']), secret: readName(spec['secret']) },
    digest: digestEnvelopeSpec(spec),
    changedAtSeconds: Math.max(...times.map((time) => Math.floor(Date.parse(String(time)) / 1000) || 0)),
    status: isRecord(object['status']) ? object['status'] : {},
  };
}

/** Returns the state that an envelope's status reports for its present `spec`. */
export function getEnvelopeState({ metadata, status }: CachedEnvelope): EnvelopeState {
  if (status.observedGeneration !== metadata.generation) return 'waiting';
  const holds = (type: string): boolean =>
    status.conditions?.some((each) => each.type === type && each.status === 'True') === true;
  if (holds('Ready')) return holds('Current') ? 'current' : 'overwritten';
  return holds('Stalled') ? 'refused' : 'waiting';
}

/** Validates a name again, because it appears in messages and store paths, and users may install their own CRD. */
function readName(value: unknown): string {
  return typeof value === 'string' && /^[a-z0-9][a-z0-9.-]{0,62}$/.test(value) ? value : 'invalid_name';
}
