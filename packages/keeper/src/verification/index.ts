/**
 * Pod verification: uses the Kubernetes API server to decide whether a public key belongs to the agent of a genuine
 * pod.
 * @module
 */
export { isKeeperListed, isWriterListed } from './binding-rules.ts';
export { ClusterWitness, type VerifiedPod, type Witness } from './cluster-witness.ts';
export { asObjectList, asUncheckedObject, type UncheckedObject } from './json.ts';
export { keeperRules } from './keeper-rules.ts';
export {
  formatPins,
  parsePins,
  pinsFromConfiguration,
  pinsFromDigests,
  withDigests,
  withFormerSettings,
  withoutImageDigests,
  type InjectionPins,
} from './pins.ts';
export type { Refusal } from './refusal.ts';
