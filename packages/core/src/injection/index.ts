/** Adds the agent to a pod according to its annotations, and verifies later that the agent is unchanged. @module */
export { allow, deny, readAdmissionReview, type AdmissionRequest } from './admission-request.ts';
export {
  checkInjected,
  parseImageDigest,
  type InjectionViolation,
  type AcceptedAgentConfigs,
} from './verification/check-injected.ts';
export {
  respondToReview,
  decideInjection,
  hasBypassedInjection,
  mayChangeSoon,
  type InjectionContext,
} from './decide-injection.ts';
export { inject } from './inject.ts';
export {
  injectTemplate,
  type InjectedTemplate,
  type InjectTemplateOptions,
  type TemplateNotInjected,
} from './inject-template.ts';
export { findAgentChanges, type AgentChange } from './verification/agent-changes.ts';
export { hasRestartRules } from './restart-rules.ts';
export { isSameJson } from './json/json-value.ts';
export { selectsPod, type PodSelection } from './selects-pod.ts';
export {
  chooseTrustedKeepers,
  derivedKeepersAnnotation,
  keepersAnnotation,
  type TrustedKeepers,
  type UnanchoredReason,
} from './trusted-keepers.ts';
export { defaultInjectionSettings, listAcceptedSettings, type InjectionSettings } from './injection-settings.ts';
export { isKubeletTooOld } from './awaited-secrets.ts';
export { trimPod, type CachedPod } from './cached-pod.ts';
export { createJsonPatch } from './json/json-patch.ts';
export { isPlacedFor, type BindingMountSpec } from './place-files.ts';
export { readPod, sharedNamespaces, type Pod } from './pod.ts';
export { withEarlierClaims } from './as-secret/earlier-claims.ts';
export { restoreReferences } from './as-secret/replaced-references.ts';
export { listSecretReferences, type SecretReference } from './as-secret/secret-references.ts';
