/** Exports fakes and contract test suites for core's interfaces. Only tests may import this module. @module */
export {
  FakeDirectory,
  createProofAdmin,
  createPerson,
  ProofFixture,
  provenCaller,
} from './proof/testing/proof-fixture.ts';
export { backUpAndRestore, takeBackup } from './backup/testing/back-up-and-restore.ts';
export { openFacts } from './audit/testing/open-facts.ts';
export * from './store/testing/barrier-contract.ts';
export * from './store/testing/fake-barrier.ts';
export * from './store/testing/faulty-store.ts';
export * from './store/testing/fixed-clock.ts';
export * from './store/testing/journal-store.ts';
export * from './store/testing/store-contract.ts';
export * from './seal/testing/attestor-contract.ts';
export * from './seal/testing/fake-attestor.ts';
export * from './seal/testing/quorum-world.ts';
export * from './seal/testing/seal-world.ts';
export { RegistryFixture } from './identities/testing/registry-fixture.ts';
export {
  createClaim,
  createWrapParty,
  reader,
  stranger,
  writer,
  WrapWorld,
  type TestWrap,
} from './wraps/testing/wrap-world.ts';
export * from './store/testing/crashing-store.ts';
export * from './store/testing/kill-everywhere.ts';
export { prepareSecret, secretOperations } from './secrets/testing/crash-secrets.ts';
export { prepareWrap, wrapOperations } from './wraps/testing/crash-wraps.ts';
export { getVersionEnvelopePath as secretEnvelopePath } from './secrets/secret-record.ts';
export { path as secretPath, SecretsWorld } from './secrets/testing/secrets-world.ts';
export { EnvelopeWorld } from './secret-envelopes/testing/envelope-world.ts';
export { FakeBindings, liveBinding } from './policy/testing/fake-bindings.ts';
export { FakeTokenReviewer, refusedStatus, reviewedPod, reviewStatus } from './proof/testing/token-reviews.ts';
export { admitRestrictedV2 } from './injection/testing/restricted-v2.ts';
export { readerPod } from './workloads/testing/binding-world.ts';
export { FakeWitness } from './workloads/testing/fake-witness.ts';
export {
  FakeBootWitness,
  serverImage,
  serverNamespace,
  serverPod,
  type ServerPodObject,
} from './workloads/testing/server-pods.ts';
export { describeWitnessContract, type WitnessedWorld } from './workloads/testing/witness-contract.ts';
export { buildLivePod, WorkloadsWorld } from './workloads/testing/workloads-world.ts';
export {
  asStored as storedPod,
  imageDigest as agentImageDigest,
  injected as injectedPod,
  createTestPod,
  settings as injectionSettings,
} from './injection/testing/injection-world.ts';
export * as neighbours from './injection/testing/neighbours.ts';
export {
  buildClaimingBinding,
  buildStuckPod,
  mountingSinceSeconds,
  podStatuses,
  secretVolumeSpec,
} from './binding/testing/stuck-pods.ts';
