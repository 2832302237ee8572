import { beforeEach, describe, expect, test } from '@jest/globals';
import type { ImageApprovals } from '@letterlock/core';
import { generateSigningKey, signRelease } from '@letterlock/crypto';
import pino from 'pino';
import { FakeApi } from '../kube/testing/fake-api.ts';
import { createUpgradeFollower, type BlockedReplica, type UpgradeOptions } from './follow-upgrades.ts';

const key = generateSigningKey();
const [oldImage, newImage] = [`sha256:${'01'.repeat(32)}`, `sha256:${'02'.repeat(32)}`];
const sign = (server: string): string =>
  signRelease(key, { n: 3, version: '1.0.0', iat: 1, server: [server], agent: [server] });
const podsPath = '/api/v1/namespaces/ll/pods';
const setPath = '/apis/apps/v1/namespaces/ll/statefulsets/server';
const pausedLabel = 'letterlock.dev/upgrade-paused';

let api: FakeApi;
let approvals: ImageApprovals | undefined;
let reported: BlockedReplica[];
let changes: number;

beforeEach(() => {
  api = new FakeApi();
  approvals = { isPeerUnsealOn: true, images: [oldImage], policy: { keys: [key.thumbprint], minNumber: 1 } };
  reported = [];
  changes = 0;
});

const createFollower = (change: Partial<UpgradeOptions> = {}) =>
  createUpgradeFollower({
    api,
    namespace: 'll',
    pod: 'server-0',
    container: 'server',
    mayPause: true,
    configured: { settings: [], imageDigests: [] },
    readApprovals: () => approvals && Promise.resolve(approvals),
    onAgentsChanged: () => (changes += 1),
    onBlocked: (replica) => reported.push(replica),
    log: pino({ enabled: false }),
    ...change,
  });

interface World {
  /** The signed release and the status of the new pod. */
  readonly release?: string;
  readonly status?: object;
  readonly isPaused?: boolean;
  readonly updateRevision?: string;
  readonly observedGeneration?: number;
}

/** Serves a StatefulSet whose rollout has replaced the second of two pods. */
function serve({
  release,
  status = {},
  isPaused = false,
  updateRevision = 'new',
  observedGeneration = 2,
}: World): void {
  const buildPod = (name: string, revision: string, image: string, podStatus: object) => ({
    metadata: {
      name,
      uid: `uid-${name}`,
      resourceVersion: '1',
      labels: {
        'letterlock.dev/mode': 'durable',
        'controller-revision-hash': revision,
        ...(isPaused ? { [pausedLabel]: 'true' } : {}),
      },
      annotations: { 'letterlock.dev/release': release },
    },
    spec: { containers: [{ name: 'server', image: `server@${image}` }] },
    status: podStatus,
  });
  const items = [buildPod('server-0', 'old', oldImage, ready), buildPod('server-1', 'new', newImage, status)];
  api.responses.set(podsPath, () => ({ items }));
  const annotations = isPaused ? { 'letterlock.dev/paused-revision': 'new' } : {};
  api.responses.set(setPath, () => ({
    metadata: { name: 'server', uid: 'set', resourceVersion: '7', generation: 2, annotations },
    spec: { updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: isPaused ? 1 : 0 } } },
    status: { observedGeneration, currentRevision: 'old', updateRevision },
  }));
}

const ready = { conditions: [{ type: 'Ready', status: 'True' }] };
const listWrites = () => api.requests.filter(({ method }) => method !== 'GET');
const buildSetPatch = (partition: number, revision: string | null) => ({
  path: setPath,
  body: {
    metadata: { resourceVersion: '7', annotations: { 'letterlock.dev/paused-revision': revision } },
    spec: { updateStrategy: { rollingUpdate: { partition } } },
  },
});
const buildLabelPatch = (name: string, value: string | null) => ({
  path: `${podsPath}/${name}`,
  body: { metadata: { uid: `uid-${name}`, labels: { [pausedLabel]: value } } },
});

describe('a rollout to an image that is not approved', () => {
  test('is reported and paused, even if the image never starts', async () => {
    serve({ release: sign(oldImage) });
    const follower = createFollower();
    await follower.poll();
    expect(follower.listBlocked()).toEqual(['release_image']);
    expect(reported).toMatchObject([{ name: 'server-1', image: newImage, says: expect.stringContaining('release 3') }]);
    expect(listWrites()).toMatchObject([
      buildSetPatch(1, 'new'),
      buildLabelPatch('server-0', 'true'),
      buildLabelPatch('server-1', 'true'),
    ]);
  });

  test('is only reported if the server may not change its StatefulSet', async () => {
    serve({});
    const follower = createFollower({ mayPause: false });
    await follower.poll();
    expect([follower.listBlocked(), listWrites()]).toEqual([['release_unsigned'], []]);
  });

  test.each([
    { name: 'it is paused already', world: { isPaused: true } },
    { name: 'the status of the StatefulSet is out of date', world: { observedGeneration: 1 } },
  ])('causes no write while $name', async ({ world }) => {
    serve(world);
    await createFollower().poll();
    expect(listWrites()).toEqual([]);
  });

  test('is resumed after a revert, and its blocked pod is deleted', async () => {
    serve({ isPaused: true, updateRevision: 'old' });
    await createFollower().poll();
    expect(listWrites()).toMatchObject([
      buildSetPatch(0, null),
      buildLabelPatch('server-0', null),
      { method: 'DELETE', path: `${podsPath}/server-1`, body: { preconditions: { uid: 'uid-server-1' } } },
    ]);
  });

  test('is no longer reported once this replica is sealed', async () => {
    serve({});
    const follower = createFollower();
    await follower.poll();
    approvals = undefined;
    await follower.poll();
    expect(follower.listBlocked()).toEqual([]);
  });
});

test.each<{ name: string; world?: World; change?: Partial<ImageApprovals> }>([
  { name: 'an approved key signed its image', world: { release: sign(newImage) } },
  { name: 'its image is on the allowlist', change: { images: [newImage] } },
  { name: 'admins have unsealed its pod', world: { status: ready } },
  { name: 'replicas do not unseal each other', change: { isPeerUnsealOn: false } },
  {
    name: 'the kubelet reports a listed digest',
    world: { status: { containerStatuses: [{ name: 'server', imageID: `server@${oldImage}` }] } },
  },
])('a rollout is not paused if $name', async ({ world = {}, change }) => {
  serve(world);
  approvals = { ...approvals!, ...change };
  const follower = createFollower();
  await follower.poll();
  expect([follower.listBlocked(), reported, listWrites()]).toEqual([[], [], []]);
});

test('the agents of a release are accepted until the admins raise the lowest number above it', async () => {
  const follower = createFollower({ container: undefined });
  const isAccepted = () => follower.forms().verifyRelease?.(sign(oldImage)).isAccepted;
  expect(isAccepted()).toBeUndefined();
  await follower.poll();
  await follower.poll();
  expect([isAccepted(), changes]).toEqual([true, 1]);
  approvals = { ...approvals!, policy: { keys: [key.thumbprint], minNumber: 4 } };
  await follower.poll();
  expect([isAccepted(), changes]).toEqual([false, 2]);
});
