/** Fakes the server's Kubernetes dependencies, with one injected pod at the loopback address and its token. @module */
import {
  agentImageDigest,
  FakeBindings,
  FakeWitness,
  injectionSettings,
  liveBinding,
  buildLivePod,
  reviewedPod,
} from '@letterlock/core/testing/fake-cluster';
import type { KubernetesPorts } from '../session/kubernetes-ports.ts';

const loopback = '127.0.0.1';

export interface FakeWorkloads {
  readonly witness: FakeWitness;
  readonly bindings: FakeBindings;
  /** The pod's enrolment token. */
  readonly token: string;
  readonly trustDomain: string;
  /** The flags that the server needs in order to accept the pod. */
  readonly flags: { readonly 'trust-domain': string };
  readonly ports: KubernetesPorts;
}

export function createFakeWorkloads(change: Partial<KubernetesPorts> = {}): FakeWorkloads {
  const { trustDomain } = injectionSettings;
  const witness = new FakeWitness();
  const bindings = new FakeBindings(liveBinding());
  const token = 'the enrolment token';
  witness.tokens.set(token, { facts: reviewedPod, audience: `letterlock-enrol:${trustDomain}` });
  witness.pods.set(`${reviewedPod.namespace}/${reviewedPod.podName}`, buildLivePod({ status: { podIP: loopback } }));
  return {
    witness,
    bindings,
    token,
    trustDomain,
    flags: { 'trust-domain': trustDomain },
    ports: {
      witness,
      bindings,
      forms: () => ({ settings: [injectionSettings], imageDigests: [agentImageDigest] }),
      checkSourceAddress: true,
      serviceHosts: ['letterlock.letterlock-system.svc'],
      ...change,
    },
  };
}
