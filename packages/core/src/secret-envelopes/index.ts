/** Verifies SecretEnvelopes, stores them as versions of secrets, and computes their statuses. @module */
export type { EnvelopeOutcome, EnvelopeTarget } from './envelope-outcome.ts';
export { buildEnvelopeStatus, type EnvelopeCondition, type EnvelopeStatus } from './envelope-status.ts';
export { SecretEnvelopes, type EnvelopeRequest } from './secret-envelopes.ts';
export { digestEnvelopeSpec } from './verify-spec.ts';
