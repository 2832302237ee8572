/**
 * Exports the workload CAs, with their rotation and trust bundle, and the issuer and verifier of certificates.
 * @module
 */
export { createAuthority, extendAuthority, isValidFor, readAuthority, type Authority } from './authority.ts';
export { issueServerCertificate, proveWorkload, type ProvenWorkload } from './issue.ts';
export { parseSvid, type Svid } from './parse-svid.ts';
export { scheduleCaReplacement } from './replacement.ts';
export { defaultRotationTimes, computePollSeconds, computeRotationTimes, type RotationTimes } from './rotation.ts';
export { WorkloadAuthorities } from './workload-authorities.ts';
