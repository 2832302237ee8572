/** Parses SecretBindings, and computes the statuses of bindings and of their pods. @module */
export { decideStuckPod } from './as-secret/decide-stuck-pod.ts';
export { diagnoseSecret, oldKubeletProblem, type SecretProblem } from './as-secret/diagnose-secret.ts';
export { describeClaimConflict, listBindingClaims, type BindingClaim } from './as-secret/secret-claims.ts';
export { readBinding, type Binding } from './binding.ts';
export { decideBinding, decideInvalidBinding, withMissingKeys } from './decide-binding.ts';
export type { PublishedReason, PublishedSecret } from './decide-published.ts';
export { decideRecipient, type ObservedRefusal, type RecipientDecision } from './decide-recipient.ts';
export { withoutSharing } from './decide-shared.ts';
export { findWaiting } from './find-waiting.ts';
export {
  readObservedPod,
  type Condition,
  type ObservedPod,
  type ObservedRecipient,
  type ObservedRecords,
  type ObservedSecret,
  type SelectingBinding,
  type Waiting,
} from './observed-binding.ts';
export type { RecipientStatus } from './recipient-status.ts';
