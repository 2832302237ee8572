/**
 * Defines the interfaces through which an unsealed server and its Kubernetes components call each other.
 * @module
 */
import type {
  BindingKeys,
  BindingKeySweeper,
  EnrolmentAlarm,
  ImageApprovals,
  RestartPorts,
  RetainedBindings,
  StatusFeed,
  StatusListener,
  TokenWriters,
  WatchedBindings,
  WorkloadAuthorities,
  WorkloadLedger,
  Workloads,
  WorkloadWitness,
  AcceptedAgentConfigs,
} from '@letterlock/core';
import type { PublicJwk } from '@letterlock/protocol';

/** The Kubernetes access and callbacks that the unsealed service needs in order to serve pods. */
export interface KubernetesPorts {
  readonly witness: WorkloadWitness;
  /**
   * Returns the UID of the pod that a ServiceAccount token was issued to, if the cluster signed the token for this
   * audience.
   */
  readonly findSignedPod?: (token: string, audience: string) => Promise<string | undefined>;
  /** Resolves when the API server reports a change to the pod, or after one second. */
  readonly nextReport?: (podUid: string) => Promise<void>;
  readonly bindings: WatchedBindings;
  /** Returns the agent container specs that this server's webhook injects now, or injected in earlier releases. */
  readonly forms: () => AcceptedAgentConfigs;
  /**
   * Whether an agent must connect from its pod's address. Turn it off behind a service mesh that rewrites addresses.
   */
  readonly checkSourceAddress: boolean;
  /** The host names of the Services through which agents reach this server, in addition to the public origins. */
  readonly serviceHosts: readonly string[];
  /** Restarts pods after their secrets change. If this is omitted, the service restarts no pods. */
  readonly restarts?: RestartPorts;
  /**
   * Called when an enrolled agent appears to enrol again with a different key although it has not restarted, which
   * suggests a stolen ServiceAccount token. The attempt has already been logged and counted in the metrics.
   */
  readonly alarmed?: (alarm: EnrolmentAlarm) => void;
  /**
   * Called after an unseal, once the workload CAs have loaded, with the services that the controller may now use.
   * Called with undefined when the server is sealed.
   */
  readonly unsealed?: (services: KubernetesServices | undefined) => void;
  /** Called when the workload CAs have changed, so that the controller can update the `letterlock-trust` ConfigMaps. */
  readonly rotated?: () => void;
}

/** The services that the controller uses while the service is unsealed. */
export interface KubernetesServices {
  readonly workloads: Workloads;
  /** A read-only view of the stored records about pods, for status reporting. */
  readonly ledger: WorkloadLedger;
  /** Starts to report the writes that affect statuses, and to keep `ledger` up to date. */
  readonly followStatus: (listener: StatusListener) => StatusFeed;
  readonly tokenWriters: TokenWriters;
  readonly bindingKeys: BindingKeys;
  readonly keySweeper: BindingKeySweeper;
  readonly retained: RetainedBindings;
  /** Reads the server images and the releases that the admins have approved. */
  readonly readApprovals: () => Promise<ImageApprovals>;
  readonly authorities: WorkloadAuthorities;
  /**
   * The public half of the service's signing key (the instance key). Agents read it from the ConfigMap
   * `letterlock-trust` in their namespace.
   */
  readonly instanceKey: PublicJwk;
}
