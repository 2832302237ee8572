/** Pod verification: decides from the Kubernetes API server whether a key belongs to the agent of a genuine pod. @module */
export { listOf, looseOf, type Loose } from './check-agent.ts';
export { ClusterWitness, templateRights, type Witness } from './cluster-witness.ts';
export { isKeptBy, isWriterListed, type Refusal } from './judge-pod.ts';
export { keeperRules } from './keeper-rules.ts';
export {
  formatPins,
  parsePins,
  pinsFromConfiguration,
  pinsFromDigests,
  withDigests,
  withFormerSettings,
  type InjectionPins,
} from './pins.ts';
