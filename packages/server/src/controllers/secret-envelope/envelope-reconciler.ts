/**
 * Reconciles SecretEnvelopes: the core package stores each envelope or explains why it does not, and this file writes
 * the result to the status. A stored or refused envelope has no timer. It is reconciled again only when it changes, when
 * its binding or secret changes, or after an unseal.
 * @module
 */
import { buildEnvelopeStatus, type EnvelopeOutcome, type EnvelopeStatus } from '@letterlock/core';
import type { SecretEnvelopeSpec } from '@letterlock/protocol';
import { ApiError, buildApiPath, hasStatus } from '../../kube/api-client.ts';
import { applyObject } from '../../kube/apply.ts';
import { getObjectKey, isSame, readObject } from '../../kube/kubernetes-object.ts';
import { apiVersion, type ControllerView, type Reconcile, type UnsealedSources } from '../controller-ports.ts';
import { getEnvelopeState, type CachedEnvelope } from './cached-envelope.ts';
import { getBindingKey } from './envelope-index.ts';

const kind = 'SecretEnvelope';
const resource = 'secretenvelopes';
const staleCacheRetrySeconds = 2;

const sealed: EnvelopeOutcome = {
  state: 'waiting',
  reason: 'Sealed',
  message: 'The service is sealed. It stores the envelope after the admins have run "letterlock unseal"',
};

/** Creates the SecretEnvelope reconciler. The reconciler's argument is an envelope's `namespace/name`. */
export function createEnvelopeReconciler(view: ControllerView): Reconcile {
  const { options, envelopes, envelopeIndex, world } = view;
  const { api, events, log } = options;
  return async (key) => {
    const envelope = envelopes.get(key);
    if (envelope === undefined) return undefined;
    const sources = options.unsealed();
    // Sealing neither removes a stored value nor corrects a refused envelope.
    if (sources === undefined && getEnvelopeState(envelope) !== 'waiting') return undefined;
    if (sources !== undefined && !world.isCurrent()) return staleCacheRetrySeconds;
    try {
      const outcome = sources === undefined ? sealed : await apply(envelope, sources);
      await report(envelope, outcome);
      return outcome.state === 'waiting' ? outcome.retrySeconds : undefined;
    } catch (error) {
      // The object has changed or is gone, and the informer will report that.
      if (hasStatus(error, 404) || hasStatus(error, 409)) return undefined;
      throw error;
    }
  };

  async function apply(envelope: CachedEnvelope, sources: UnsealedSources): Promise<EnvelopeOutcome> {
    const { target, digest, changedAtSeconds, metadata } = envelope;
    const outcome = await sources.applyEnvelope({
      target,
      digest,
      changedAtSeconds,
      uid: metadata.uid,
      loadSpec: () => fetchSpec(envelope),
      findSibling: (wanted) =>
        envelopeIndex.find(getBindingKey(target), target.secret).find((each) => each.digest === wanted)?.metadata.name,
    });
    if (outcome.state === 'stored' && outcome.isNew) {
      log.info({ object: getObjectKey(envelope), version: outcome.version }, 'Stored a SecretEnvelope');
      view.queueBinding(getBindingKey(target));
      view.queueEnvelopes(getBindingKey(target), target.secret);
    }
    return outcome;
  }

  /** @throws ApiError with the status 409 if the object no longer has the cached `spec`. */
  async function fetchSpec({ metadata: { namespace, name, uid, generation } }: CachedEnvelope) {
    const path = buildApiPath({ apiVersion, resource, namespace, name });
    const object = readObject(await api.send({ method: 'GET', path }));
    if (object === undefined) throw new ApiError(0, 'AnswerUnreadable');
    if (object.metadata.uid !== uid || object.metadata.generation !== generation) throw new ApiError(409, 'Conflict');
    return (object['spec'] ?? {}) as SecretEnvelopeSpec;
  }

  async function report(envelope: CachedEnvelope, outcome: EnvelopeOutcome): Promise<void> {
    const { target, status: before } = envelope;
    const { name, namespace, uid, resourceVersion, generation } = envelope.metadata;
    const context = { target, generation, nowSeconds: options.nowSeconds(), before: before.conditions ?? [] };
    const status = buildEnvelopeStatus(outcome, context);
    if (isSame(before, status)) return;
    // Without the resource version, this status could land on a recreated object that has the same generation.
    const metadata = { name, namespace, resourceVersion };
    await applyObject(api, resource, { apiVersion, kind, metadata, status }, 'status');
    events.record({ name, namespace, uid, resource: { apiVersion, kind } }, buildEvent(outcome, status));
  }
}

/** Builds a warning if someone must act, and otherwise a normal event. */
function buildEvent(outcome: EnvelopeOutcome, { conditions }: EnvelopeStatus) {
  const { reason, message } = conditions.find(({ type }) => type === 'Current')!;
  const isWarning = outcome.state === 'refused' || reason === 'Overwritten';
  return { reason, message, ...(isWarning ? {} : { type: 'Normal' as const }) };
}
