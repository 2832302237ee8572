/** Exports the state machine that initialises, seals and unseals an installation. @module */
export { readAdminCertificate, type Admin } from './records/admin-certificate.ts';
export { createBootKeys, replicaName, type BootKeys } from './state/boot-keys.ts';
export { type CallPeer } from './peers/unseal-by-peer.ts';
export { createStaticAttestor, type AttestedBoot, type BootAttestor } from './state/attestation.ts';
export { type OwnStart } from './peers/start-records.ts';
export { imageReason, type RefusedReplica } from './peers/unseal-peer.ts';
export {
  putBootImages,
  putReleaseRules,
  readBootImages,
  readPeerMode,
  readReleaseRules,
  systemPaths,
  toReleasePolicy,
  type ReleaseRules,
} from './records/system-records.ts';
export { Installation, type InstallationOptions } from './installation.ts';
export { type Unsealed } from './state/opened.ts';
export { type ReceivedFacts } from './state/ceremony-trail.ts';
