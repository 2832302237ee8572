/**
 * Creates the components that serve pods while the service is unsealed: the workload CAs, the records about pods, the
 * bindings' keys, and the check of writers' ServiceAccount tokens.
 * @module
 */
import {
  BindingKeys,
  BindingKeySweeper,
  EnvelopeKeys,
  readImageApprovals,
  RetainedBindings,
  SecondFactor,
  StatusFeed,
  TokenWriters,
  WatchedRecords,
  WorkloadLedger,
  Workloads,
  type BindingSupport,
  type BootKeys,
  type GuardedClock,
  type StatusListener,
  type Unsealed,
  type WatchedBindings,
  type WorkloadAuthorities,
} from '@letterlock/core';
import { getVerifyingKey } from '@letterlock/crypto';
import type { Logger } from 'pino';
import type { Config } from '../config/config.ts';
import { repeat } from '../process/background.ts';
import type { Metrics } from '../process/metrics.ts';
import type { OpenedStore } from '../store/open-store.ts';
import type { ServedCertificates } from '../tls/served-certificates.ts';
import { SessionCas } from './session-cas.ts';
import type { KubernetesPorts, KubernetesServices } from './kubernetes-ports.ts';

export interface OpenWorkloadsOptions {
  readonly config: Pick<Config, 'trustDomain' | 'ca'>;
  readonly log: Logger;
  readonly boot: BootKeys;
  readonly clock: GuardedClock;
  readonly metrics: Pick<Metrics, 'enrolmentAlarmed'>;
  readonly certificates: Pick<ServedCertificates, 'hosts' | 'useChain'>;
  readonly storage: Pick<OpenedStore, 'store' | 'changes'>;
  readonly ports: KubernetesPorts;
  /** Closes all connections from a pod that has been revoked. */
  readonly disconnect: (podUid: string) => void;
}

export interface WorkloadServices extends Omit<KubernetesServices, 'authorities'> {
  readonly bindings: WatchedBindings;
  readonly watchedRecords: WatchedRecords;
  readonly support: BindingSupport;
  readonly envelopeKeys: EnvelopeKeys;
  readonly secondFactor: SecondFactor;
  /** The workload CAs. They load asynchronously, so this is undefined for a moment after the unseal. */
  readonly authorities: WorkloadAuthorities | undefined;
  /** Returns whether agents would reject this server's certificate and those that it issues. */
  readonly isCaUnusable: () => boolean;
}

/**
 * The interval between checks for pods whose agent tried to enrol with two different keys. That suggests a stolen
 * ServiceAccount token, and raises an alarm after ten seconds.
 */
const checkEveryMilliseconds = 5000;

/** Creates the workload services and starts their background tasks. `stop` waits for the runs in progress. */
export function openWorkloads(
  keys: Unsealed,
  options: OpenWorkloadsOptions,
): WorkloadServices & Disposable & { readonly stop: () => Promise<void> } {
  const { ports, clock, log, boot, certificates } = options;
  const { trustDomain, ca: times } = options.config;
  const { store } = options.storage;
  const { barrier, audit } = keys;
  const { witness, bindings, forms, checkSourceAddress } = ports;
  const common = { store, barrier, audit, clock };
  const instanceKey = getVerifyingKey(keys.instanceKey).jwk;
  let hasReportedUnseal = false;
  const authorities = new SessionCas({
    keys,
    store,
    clock,
    log,
    trustDomain,
    times,
    servedKey: boot.tls,
    hosts: [...new Set([...certificates.hosts, ...ports.serviceHosts])],
    serve: (chain) => certificates.useChain(chain),
    changed: (current) => {
      if (hasReportedUnseal) ports.rotated?.();
      else ports.unsealed?.({ ...services, authorities: current });
      hasReportedUnseal = true;
    },
  });
  const retained = new RetainedBindings(common);
  const bindingKeys = new BindingKeys({ ...common, instanceKey: keys.instanceKey });
  const envelopeKeys = new EnvelopeKeys({ ...common, instanceKey: keys.instanceKey, trustDomain });
  const secondFactor = new SecondFactor({ reviewer: witness, clock, trustDomain });
  const workloads = new Workloads({
    ...common,
    trustDomain,
    instanceKey,
    authorities: {
      issue: (workload, key) => authorities.required.issue(workload, key),
      bundle: () => authorities.required.bundle(),
      get trusted() {
        return authorities.required.trusted;
      },
    },
    witness,
    nextReport: ports.nextReport,
    restarts: ports.restarts,
    forms,
    checkSourceAddress,
    onAlarm: (alarm) => {
      options.metrics.enrolmentAlarmed();
      log.error(
        alarm,
        "Rejected an attempt to enrol an agent again with a different key, because the agent has not restarted; the pod's ServiceAccount token may have been stolen",
      );
      ports.alarmed?.(alarm);
    },
    onRevoked: (podUid) => {
      log.info({ podUid }, 'Revoked a workload');
      options.disconnect(podUid);
    },
  });
  const tokenWriters = new TokenWriters({ ...common, trustDomain, witness, secondFactor });
  const ledger = new WorkloadLedger({ store, barrier });
  const services = {
    workloads,
    ledger,
    followStatus: (listener: StatusListener) =>
      new StatusFeed({ store, barrier, changes: options.storage.changes, ledger }, listener),
    tokenWriters,
    bindingKeys,
    retained,
    readApprovals: () => readImageApprovals(store, barrier),
    keySweeper: new BindingKeySweeper({ ...common, retained }),
    instanceKey,
  };
  const stopChecking = repeat({
    everyMilliseconds: checkEveryMilliseconds,
    run: async () => {
      await workloads.recheckSuspicions();
      await tokenWriters.sweep();
    },
    onError: (error) =>
      log.error(
        { error },
        'Could not recheck suspicious agent enrolments, or could not delete the expired keys of writers that use ServiceAccount tokens',
      ),
  });
  return {
    ...services,
    bindings,
    watchedRecords: new WatchedRecords({ barrier, changes: options.storage.changes }),
    envelopeKeys,
    support: { trustDomain, keys: bindingKeys, envelopeKeys },
    secondFactor,
    get authorities() {
      return authorities.current;
    },
    isCaUnusable: () => authorities.isUnusable,
    stop: async () => {
      await Promise.all([stopChecking(), authorities.stop()]);
    },
    [Symbol.dispose]: () => {
      void stopChecking();
      authorities[Symbol.dispose]();
      if (hasReportedUnseal) ports.unsealed?.(undefined);
    },
  };
}
