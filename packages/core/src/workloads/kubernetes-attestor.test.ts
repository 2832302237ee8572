import { beforeEach, describe, expect, test } from '@jest/globals';
import { hash43 } from '@letterlock/crypto';
import { describeAttestorContract } from '../seal/testing/attestor-contract.ts';
import { FixedClock } from '../store/testing/fixed-clock.ts';
import { createKubernetesAttestor, type OwnPod } from './kubernetes-attestor.ts';
import {
  FakeBootWitness,
  serverImage,
  serverNamespace,
  serverPod,
  type ServerPodObject,
} from './testing/server-pods.ts';

const trustDomain = 'prod.example';
const boot = hash43('boot');
const audience = `letterlock-boot:${trustDomain}:${boot}`;
let witness: FakeBootWitness;
let clock: FixedClock;

/** Creates the attestor of the server pod with this ordinal. */
function attestorOf(ordinal: number, api = witness): ReturnType<typeof createKubernetesAttestor> {
  const pod = `letterlock-server-${ordinal}`;
  return createKubernetesAttestor({
    witness: api,
    trustDomain,
    clock,
    namespace: serverNamespace,
    pod,
    container: 'server',
  });
}

function makeWitness(): FakeBootWitness {
  const made = new FakeBootWitness();
  for (const ordinal of [0, 1]) made.put(serverPod(ordinal));
  return made;
}

const ownOf = (pod: ServerPodObject): OwnPod => ({
  namespace: pod.metadata.namespace,
  serviceAccount: pod.spec.serviceAccountName,
  name: pod.metadata.name,
  uid: pod.metadata.uid,
});

beforeEach(() => {
  witness = makeWitness();
  clock = new FixedClock();
});

describeAttestorContract('createKubernetesAttestor()', () => {
  const api = makeWitness();
  return [attestorOf(0, api), attestorOf(1, api)];
});

describe('createKubernetesAttestor()', () => {
  const right = serverPod(1);
  const status = right.status.containerStatuses[0]!;
  const owner = right.metadata.ownerReferences[0]!;
  type Change = (pod: ServerPodObject) => object;
  const metadata =
    (change: object): Change =>
    (pod) => ({ ...pod, metadata: { ...pod.metadata, ...change } });
  const container =
    (...statuses: readonly object[]): Change =>
    (pod) => ({ ...pod, status: { ...pod.status, containerStatuses: statuses } });

  test('attests a pod of the same StatefulSet', async () => {
    const token = await attestorOf(1).present(boot);
    await expect(attestorOf(0).verify({ boot, token })).resolves.toEqual({
      instance: right.metadata.uid,
      name: right.metadata.name,
      start: status.containerID,
      image: serverImage,
    });
  });

  test.each([
    {
      name: 'a restarted container as a new start',
      change: container({ ...status, containerID: 'containerd://next' }),
      shown: { start: 'containerd://next' },
    },
    {
      name: "both the platform digest that CRI-O reports and the index digest in the pod's spec",
      change: (pod: ServerPodObject) => ({
        ...pod,
        spec: { ...pod.spec, containers: [{ name: 'server', image: `server@sha256:${'1d'.repeat(32)}` }] },
      }),
      shown: { image: serverImage, requestedImage: `sha256:${'1d'.repeat(32)}` },
    },
    {
      name: 'the signed release in its annotation',
      change: (pod: ServerPodObject) => ({
        ...pod,
        metadata: { ...pod.metadata, annotations: { 'letterlock.dev/release': 'a.b.c' } },
      }),
      shown: { image: serverImage, release: 'a.b.c' },
    },
    {
      name: 'an image that was loaded into the node',
      change: container({ ...status, imageID: serverImage }),
      shown: { image: serverImage },
    },
    {
      name: 'a pod with an additional container',
      change: container({ ...status, name: 'mesh', containerID: 'containerd://mesh' }, status),
      shown: { start: status.containerID },
    },
  ])('attests $name', async ({ change, shown }) => {
    const token = await attestorOf(1).present(boot);
    witness.put(change(right) as ServerPodObject);
    await expect(attestorOf(0).verify({ boot, token })).resolves.toMatchObject(shown);
  });

  test.each([
    {
      name: 'a pod with a different UID',
      change: metadata({ uid: serverPod(2).metadata.uid }),
      reason: 'attestation_pod_uid',
    },
    {
      name: 'a terminating pod',
      change: metadata({ deletionTimestamp: '2026-11-24T12:00:00Z' }),
      reason: 'attestation_pod_terminating',
    },
    { name: 'a pod without an owner', change: metadata({ ownerReferences: [] }), reason: 'attestation_owner' },
    {
      name: 'a pod of another StatefulSet',
      change: metadata({ ownerReferences: [{ ...owner, uid: '0b9d8f3e-61c2-4d0e-9a55-2f6f0c7b1a11' }] }),
      reason: 'attestation_owner',
    },
    {
      name: 'an owner of another kind with the same UID',
      change: metadata({ ownerReferences: [{ ...owner, kind: 'Deployment' }] }),
      reason: 'attestation_owner',
    },
    {
      name: 'an owner of another API group with the same UID',
      change: metadata({ ownerReferences: [{ ...owner, apiVersion: 'example.com/v1' }] }),
      reason: 'attestation_owner',
    },
    {
      name: 'an owner that is not the controller',
      change: metadata({ ownerReferences: [{ ...owner, controller: false }] }),
      reason: 'attestation_owner',
    },
    {
      name: 'a pod with two controllers',
      change: metadata({ ownerReferences: [owner, { ...owner, uid: 'x' }] }),
      reason: 'attestation_owner',
    },
    {
      name: 'a pod with another ServiceAccount',
      change: (pod: ServerPodObject) => ({ ...pod, spec: { ...pod.spec, serviceAccountName: 'default' } }),
      reason: 'attestation_service_account',
    },
    {
      name: 'a pod with an ephemeral container in its spec',
      change: (pod: ServerPodObject) => ({ ...pod, spec: { ...pod.spec, ephemeralContainers: [{ name: 'debug' }] } }),
      reason: 'attestation_ephemeral_container',
    },
    {
      name: 'a pod with an ephemeral container in its status',
      change: (pod: ServerPodObject) => ({
        ...pod,
        status: { ...pod.status, ephemeralContainerStatuses: [{ name: 'debug' }] },
      }),
      reason: 'attestation_ephemeral_container',
    },
    {
      name: 'a pod without a server container',
      change: container({ ...status, name: 'other' }),
      reason: 'attestation_container',
    },
    { name: 'a pod with two server containers', change: container(status, status), reason: 'attestation_container' },
    {
      name: 'a server container that has exited',
      change: container({ ...status, state: { terminated: { exitCode: 1 } } }),
      reason: 'attestation_container',
    },
    {
      name: 'an image without a digest',
      change: container({ ...status, imageID: 'registry.example/letterlock/server:1.0.0' }),
      reason: 'attestation_container',
    },
    {
      name: 'a digest that is not at the end of the image id',
      change: container({ ...status, imageID: `x@${serverImage}:latest` }),
      reason: 'attestation_container',
    },
    {
      name: 'a container without an id',
      change: container({ ...status, containerID: '' }),
      reason: 'attestation_container',
    },
    {
      name: 'an object that is not a pod',
      change: () => ({ metadata: right.metadata }),
      reason: 'attestation_pod_gone',
    },
  ])('refuses $name', async ({ change, reason }) => {
    const token = witness.issue(ownOf(right), audience);
    witness.pods.set(`${serverNamespace}/${right.metadata.name}`, change(right));
    await expect(attestorOf(0).verify({ boot, token })).rejects.toMatchObject({ code: 'denied', reason });
  });

  test.each([
    {
      name: 'another trust domain',
      own: ownOf(right),
      audience: `letterlock-boot:x.example:${boot}`,
      reason: 'token_not_authenticated',
    },
    { name: 'the API server itself', own: ownOf(right), audience: 'kubernetes', reason: 'token_not_authenticated' },
    {
      name: 'another namespace',
      own: { ...ownOf(right), namespace: 'shop' },
      audience,
      reason: 'attestation_namespace',
    },
    {
      name: 'another ServiceAccount',
      own: { ...ownOf(right), serviceAccount: 'default' },
      audience,
      reason: 'attestation_service_account',
    },
    {
      name: 'a pod that is gone',
      own: { ...ownOf(right), name: 'letterlock-server-9' },
      audience,
      reason: 'attestation_pod_gone',
    },
  ])('refuses a token for $name', async ({ own, audience: of, reason }) => {
    // Another namespace can contain a pod that looks identical.
    witness.pods.set(`shop/${right.metadata.name}`, { ...right, metadata: { ...right.metadata, namespace: 'shop' } });
    const token = witness.issue(own, of);
    await expect(attestorOf(0).verify({ boot, token })).rejects.toMatchObject({ code: 'denied', reason });
  });

  test('requests a new token only after ten minutes or for different boot keys', async () => {
    const attestor = attestorOf(1);
    const first = await attestor.present(boot);
    clock.advance(599);
    expect(await attestor.present(boot)).toBe(first);
    expect(await attestor.present(hash43('x'))).not.toBe(first);
    const second = await attestor.present(boot);
    clock.advance(600);
    expect(await attestor.present(boot)).not.toBe(second);
  });

  test('refuses every peer if its own pod has no StatefulSet', async () => {
    for (const ordinal of [0, 1]) {
      const pod = serverPod(ordinal);
      witness.put({ ...pod, metadata: { ...pod.metadata, ownerReferences: [] } });
    }
    const token = await attestorOf(1).present(boot);
    await expect(attestorOf(0).verify({ boot, token })).rejects.toMatchObject({ reason: 'attestation_owner' });
  });

  test('rejects a malformed token without calling the API server', async () => {
    for (const token of ['', 'a.b', `a.${'x'.repeat(8192)}.c`, 'a.b.c d']) {
      await expect(attestorOf(0).verify({ boot, token })).rejects.toMatchObject({ reason: 'attestation_malformed' });
    }
    expect(witness.asked).toBe(0);
  });

  test('throws unavailable if the API server is down or does not return its own pod', async () => {
    const token = await attestorOf(1).present(boot);
    witness.pods.delete(`${serverNamespace}/letterlock-server-0`);
    await expect(attestorOf(0).verify({ boot, token })).rejects.toMatchObject({ code: 'unavailable' });
    await expect(attestorOf(0).present(boot)).rejects.toMatchObject({ code: 'unavailable' });
    witness.isAway = true;
    await expect(attestorOf(0).verify({ boot, token })).rejects.toMatchObject({ code: 'unavailable' });
  });
});
