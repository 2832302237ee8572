/** Exports the fakes for bindings and pods. Unlike `testing.ts`, this module loads without Jest, for benchmarks. @module */
export {
  imageDigest as agentImageDigest,
  settings as injectionSettings,
} from '../injection/testing/injection-world.ts';
export { FakeBindings, liveBinding } from '../policy/testing/fake-bindings.ts';
export { reviewedPod } from '../proof/testing/token-reviews.ts';
export { FakeWitness } from '../workloads/testing/fake-witness.ts';
export { buildLivePod } from '../workloads/testing/workloads-world.ts';
