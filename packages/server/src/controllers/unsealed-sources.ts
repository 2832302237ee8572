/**
 * Gives the controller the operations that are available only while the service is unsealed (`UnsealedSources`), by
 * calling the core package.
 * @module
 */
import type { RetainedBinding, SecretEnvelopes, Secrets, Wraps } from '@letterlock/core';
import { formatBindingPath, bindingRoot, trustConfigMap } from '@letterlock/protocol';
import type { UnsealedSources } from './controller-ports.ts';
import type { KubernetesServices } from '../session/kubernetes-ports.ts';

type SecretsSource = Pick<Secrets, 'observe' | 'observeBelow' | 'purge' | 'neededKeys' | 'consumePublishedWrites'>;
type WrapsSource = Pick<Wraps, 'observe' | 'purge' | 'neededKeys'>;

export function createUnsealedSources(
  services: KubernetesServices,
  secrets: SecretsSource,
  wraps: WrapsSource,
  envelopes: Pick<SecretEnvelopes, 'apply'>,
): UnsealedSources {
  const { workloads, tokenWriters, ledger, bindingKeys, keySweeper, retained, authorities, instanceKey } = services;
  const purge = async ({ namespace, name, once }: RetainedBinding): Promise<void> => {
    await bindingKeys.destroy(namespace, name);
    await secrets.purge([bindingRoot, namespace, name].join('/'));
    for (const secret of once) await wraps.purge(formatBindingPath(namespace, name, secret));
  };
  return {
    async ensurePublicKey(namespace, name) {
      const { jwk, generation } = await bindingKeys.ensure(namespace, name);
      const { kty, crv, x, y } = jwk as Record<'kty' | 'crv' | 'x' | 'y', string>;
      return { jwk: { kty, crv, x, y }, generation };
    },
    async purge(binding) {
      await purge(binding);
      await retained.forget(binding);
    },
    retain: (binding) => retained.record(binding),
    sweepKeys: () => keySweeper.step([secrets, wraps]),
    purgeRetained: (sweep) => retained.sweep({ ...sweep, purge }),
    listRetained: (namespace, exists, deletions) => retained.list(namespace, exists, deletions, secrets),
    observeSecret: (path, opens) => (opens === 'Once' ? observeWrap(wraps, path) : observeVersion(secrets, path)),
    applyEnvelope: (request) => envelopes.apply(request),
    consumePublishedWrites: (notify) => secrets.consumePublishedWrites(notify),
    followStore: (listener) => services.followStatus(listener),
    getPodRecords: (uid) => ledger.getRecords(uid),
    trust: () => ({
      [trustConfigMap.bundle]: authorities.bundle(),
      [trustConfigMap.instanceKey]: JSON.stringify(instanceKey),
    }),
    async podChanged(pod) {
      await workloads.podChanged(pod);
      await tokenWriters.podChanged(pod);
    },
    async podGone(uid) {
      await workloads.podGone(uid);
      await tokenWriters.podGone(uid);
    },
    async podsListed(uids, startedSeconds) {
      await workloads.removeUnlistedPods(uids, startedSeconds);
      await tokenWriters.removeUnlistedPods(uids, startedSeconds);
    },
  };
}

async function observeWrap(wraps: WrapsSource, path: string): ReturnType<UnsealedSources['observeSecret']> {
  const wrap = await wraps.observe(path);
  if (wrap === undefined) return undefined;
  const { state, storedAt, by, writer, recipient, exp } = wrap;
  return {
    version: 1,
    writtenAtSeconds: storedAt,
    writer: by ?? writer,
    recipients: [recipient],
    ...(state === 'EXPIRED' ? { gone: 'UNOPENED' } : state === 'REVOKED' || state === 'BURNED' ? { gone: state } : {}),
    // In these states the pod has already received the one-time secret, so the writer need not send it again.
    isTaken: state === 'CLAIMED' || state === 'OPENED',
    ...(state === 'STORED' ? { expiresAtSeconds: exp } : {}),
  };
}

async function observeVersion(secrets: SecretsSource, path: string): ReturnType<UnsealedSources['observeSecret']> {
  const record = await secrets.observe(path);
  if (record === undefined) return undefined;
  const { ver, at, by, writer, recipients, state, exp } = record;
  return {
    version: ver,
    writtenAtSeconds: at,
    writer: by ?? writer,
    recipients,
    ...(state === 'STORED' ? {} : { gone: state }),
    ...(exp === undefined ? {} : { expiresAtSeconds: exp }),
  };
}
