/**
 * Finds the reasons why this server is not ready, for both `/readyz` and the `letterlock_unready` metric. The check
 * finishes within a probe's timeout, and no reason contains client input.
 * @module
 */
import type { GuardedClock, Installation, Store } from '@letterlock/core';
import { clockInDoubtReason, rolledBackReason, serviceStates } from '@letterlock/protocol';
import type { RunningAudit } from '../audit/run-audit.ts';
import type { PeerUnsealTask } from '../replicas/unseal-by-peers.ts';
import type { Session } from '../session/open-session.ts';
import type { OpenedStore } from '../store/open-store.ts';
import type { OpenedKubernetes } from './open-kubernetes.ts';

/** The components that readiness depends on. */
export interface ReadinessSources {
  /** Aborted when shutdown begins. */
  readonly draining: AbortSignal;
  readonly installation: Pick<Installation<Session>, 'state' | 'alarm' | 'audit' | 'session'>;
  readonly storage: Pick<OpenedStore, 'store' | 'space' | 'outdated'>;
  readonly clock: Pick<GuardedClock, 'doubt'>;
  readonly audit: Pick<RunningAudit, 'sinks'>;
  /** The task that asks other replicas to unseal this one, or undefined if no peers are configured. */
  readonly peers: Pick<PeerUnsealTask, 'isImageUnlisted'> | undefined;
  /** The Kubernetes components, or undefined outside Kubernetes. */
  readonly kubernetes: Pick<OpenedKubernetes, 'webhook' | 'isWebhookStarting'> | undefined;
}

/**
 * The `reason` label that the `letterlock_unready` metric uses for any problem with the service's stored encryption
 * keys (`Installation.alarm`). `/readyz` reports the specific problem instead.
 */
const installationReason = 'installation';

/** All values of the `reason` label of the `letterlock_unready` metric. */
export const unreadyReasons = [
  'draining',
  ...serviceStates.filter((state) => state !== 'unsealed'),
  'image_not_listed',
  rolledBackReason,
  installationReason,
  'webhook_starting',
  'ca_unusable',
  'audit_blocked',
  'store_full',
  'store_unavailable',
] as const satisfies readonly string[];

const storeTimeoutMilliseconds = 1000;
/**
 * The fraction of the store's quota that triggers a warning. The remaining space leaves time to act before writes fail.
 */
const quotaWarningRatio = 0.8;

/** Returns the reasons why this server cannot serve requests, or an empty list if it is ready. */
export async function findUnreadyReasons(sources: ReadinessSources): Promise<readonly string[]> {
  const { installation, storage, peers, kubernetes } = sources;
  const { state, alarm } = installation;
  const isReachable = await isStoreReachable(storage.store);
  return [
    ...(sources.draining.aborted ? ['draining'] : []),
    ...(state === 'unsealed' ? [] : [state]),
    ...(state === 'sealed' && peers?.isImageUnlisted() === true ? ['image_not_listed'] : []),
    ...(alarm === undefined ? [] : [alarm]),
    // Until the webhook works, pods that request injection would be rejected, so a rollout or a Helm install must wait.
    ...(kubernetes?.isWebhookStarting() === true ? ['webhook_starting'] : []),
    ...(installation.session?.isCaUnusable() === true ? ['ca_unusable'] : []),
    ...(installation.audit.isBlocked ? ['audit_blocked'] : []),
    ...(storage.space()?.isFull === true ? ['store_full'] : []),
    ...(isReachable ? [] : ['store_unavailable']),
  ];
}

/**
 * Returns the problems that an operator must fix but that leave the server ready. All replicas share the store, and
 * often the audit collector. If these problems failed the readiness probe, every replica would become unready at once.
 */
export function findWarnings({
  storage,
  audit,
  clock,
}: Pick<ReadinessSources, 'storage' | 'audit' | 'clock'>): readonly string[] {
  const space = storage.space();
  const isNearlyFull = space !== undefined && space.databaseBytes >= space.quotaBytes * quotaWarningRatio;
  return [
    ...(isNearlyFull ? ['store_nearly_full'] : []),
    ...(storage.outdated() === undefined ? [] : ['store_outdated']),
    ...(audit.sinks().some(({ isFailing }) => isFailing) ? ['audit_sink'] : []),
    ...(clock.doubt === undefined ? [] : [clockInDoubtReason]),
  ];
}

/** Maps a readiness reason to its metric label, which is one of `unreadyReasons`. */
export function toReasonLabel(reason: string): string {
  return (unreadyReasons as readonly string[]).includes(reason) ? reason : installationReason;
}

async function isStoreReachable(store: Store): Promise<boolean> {
  try {
    await store.range({ prefix: 'sys/', limit: 1 }, { signal: AbortSignal.timeout(storeTimeoutMilliseconds) });
    return true;
  } catch {
    return false;
  }
}
