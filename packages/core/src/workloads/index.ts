/** Enrols, identifies and revokes Kubernetes workloads, and manages the keys of their bindings. @module */
export type { BindingSupport } from '../envelopes/binding-slot.ts';
export { findAgentRefusal } from './enrolment/decide-enrolment.ts';
export { createKubernetesAttestor, type BootWitness } from './kubernetes-attestor.ts';
export { readLivePod, type LivePod, type WorkloadWitness } from './enrolment/live-pod.ts';
export type { EnrolmentAlarm } from './enrolment/suspicions.ts';
export { WatchedRecords } from './watched-records.ts';
export { WatchFreshness } from './watch-freshness.ts';
export { BindingKeySweeper } from './binding-keys/binding-key-sweeper.ts';
export { BindingKeys } from './binding-keys/binding-keys.ts';
export { DeletionNotes, type DeletionNote, type NotedDeletions } from './binding-keys/deletion-notes.ts';
export { EnvelopeKeys } from './envelope-key/envelope-keys.ts';
export { Keepers } from './keepers/keepers.ts';
export type { KeyRequest } from '../envelopes/delivery-record.ts';
export {
  RetainedBindings,
  type RetainedBinding,
  type RetainedValues,
  type RetentionSweep,
} from './binding-keys/retained-bindings.ts';
export type { NamedPod, RestartEvent, RestartPorts } from './restarts/restart-turns.ts';
export { rotateStoredKeys } from './rotate-stored-keys.ts';
export { TokenWriters } from './enrolment/token-writers.ts';
export { WorkloadLedger } from './status/workload-ledger.ts';
export { Workloads } from './workloads.ts';
