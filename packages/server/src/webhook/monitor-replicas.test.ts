import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { beforeEach, describe, expect, test } from '@jest/globals';
import { FixedClock } from '@letterlock/core/testing';
import pino from 'pino';
import { ApiError, buildApiPath } from '../kube/api-client.ts';
import { createReplicaMonitor, runReplicaMonitor } from './monitor-replicas.ts';
import { FakeApi } from '../kube/testing/fake-api.ts';

const namespace = 'letterlock-system';
const place = { apiVersion: 'v1', resource: 'pods', namespace };
/** The deletion timestamp that the fake API server sets. */
const deletedSeconds = Date.parse('2026-01-01T00:00:00Z') / 1000;

let api: FakeApi;
let gone: Set<string>;
let nowSeconds: number;

async function createPod(name: string, labels: object = { 'letterlock.dev/mode': 'durable' }): Promise<void> {
  const body = { metadata: { name, labels }, status: { podIP: name } };
  await api.send({ method: 'POST', path: buildApiPath(place), body });
}

/** Returns, for each pod name, whether the webhook's Service selects that pod. */
async function serving(): Promise<Readonly<Record<string, boolean>>> {
  const { items } = (await api.send({ method: 'GET', path: buildApiPath(place) })) as {
    items: { metadata: { name: string; labels: Record<string, string> } }[];
  };
  return Object.fromEntries(
    items.map(({ metadata }) => [metadata.name, metadata.labels['letterlock.dev/mode'] === 'durable']),
  );
}

const createMonitor = (number: number, canAdmit = () => true, isSealed = () => false, hasWrongClock = () => false) =>
  createReplicaMonitor({
    api,
    namespace,
    pod: `letterlock-server-${number}`,
    canAdmit,
    isSealed,
    hasWrongClock,
    responds: async (address) => !gone.has(address),
    nowSeconds: () => nowSeconds,
    log: pino({ enabled: false }),
  });

beforeEach(async () => {
  api = new FakeApi();
  gone = new Set();
  nowSeconds = deletedSeconds;
  for (const number of [0, 1, 2]) await createPod(`letterlock-server-${number}`);
  await createPod('letterlock-etcd-0', {});
});

test('a replica whose clock is wrong leaves the Service until the clock is corrected, unless it is the last one', async () => {
  let isWrong = true;
  const monitors = [0, 1, 2].map((number) => createMonitor(number, undefined, undefined, () => isWrong));
  for (const { check } of monitors) await check();
  expect(await serving()).toMatchObject({
    'letterlock-server-0': false,
    'letterlock-server-1': false,
    'letterlock-server-2': true,
  });
  isWrong = false;
  await monitors[0]!.check();
  expect(await serving()).toMatchObject({ 'letterlock-server-0': true });
});

describe('a replica that does not respond', () => {
  test('is taken out of the Service at the second miss, and only it can put itself back', async () => {
    const { check } = createMonitor(0);
    gone.add('letterlock-server-2');
    await check();
    expect(await serving()).toMatchObject({ 'letterlock-server-2': true });
    await check();
    expect(await serving()).toMatchObject({ 'letterlock-server-0': true, 'letterlock-server-2': false });
    gone.clear();
    await check();
    expect(await serving()).toMatchObject({ 'letterlock-server-2': false });
    await createMonitor(2).check();
    expect(await serving()).toMatchObject({ 'letterlock-server-2': true });
  });

  test.each([
    { name: 'the first responding replica', number: 1, away: [0], outcome: 'is removed from', acts: true },
    { name: 'a later responding replica', number: 2, away: [0], outcome: 'stays in', acts: false },
    { name: 'a replica without a majority', number: 1, away: [0, 2], outcome: 'stays in', acts: false },
  ])('$outcome the Service when $name checks it', async ({ number, away, acts }) => {
    const { check } = createMonitor(number);
    for (const each of away) gone.add(`letterlock-server-${each}`);
    await check();
    await check();
    expect(await serving()).toMatchObject({ 'letterlock-server-0': !acts });
  });

  test('is the only pod that is changed: the patch names its UID, and skips other StatefulSets', async () => {
    await createPod('stranger-0');
    gone.add('stranger-0').add('letterlock-server-2');
    const path = buildApiPath({ ...place, name: 'letterlock-server-2' });
    const { metadata } = (await api.send({ method: 'GET', path })) as { readonly metadata: { readonly uid: string } };
    api.requests.length = 0;
    const { check } = createMonitor(0);
    await check();
    await check();
    const changes = api.requests.filter(({ method }) => method === 'PATCH');
    expect(changes).toEqual([expect.objectContaining({ path })]);
    expect(changes[0]).toMatchObject({ body: { metadata: { uid: metadata.uid } } });
  });

  test('adds itself to the Service again even if it can reach no peer', async () => {
    await api.send({ method: 'DELETE', path: buildApiPath({ ...place, name: 'letterlock-server-2' }) });
    await createPod('letterlock-server-2', { 'letterlock.dev/mode': 'durable-away' });
    gone = new Set(['letterlock-server-0', 'letterlock-server-1']);
    await createMonitor(2).check();
    expect(await serving()).toMatchObject({ 'letterlock-server-2': true });
  });
});

describe('a replica in a rolling upgrade', () => {
  const name = 'letterlock-server-2';

  beforeEach(async () => {
    await api.send({ method: 'DELETE', path: buildApiPath({ ...place, name }) });
    await createPod(name, { 'letterlock.dev/mode': 'durable-away' });
  });

  test('joins the Service only once it can admit pods', async () => {
    let canAdmit = false;
    const monitor = createMonitor(2, () => canAdmit);
    await monitor.check();
    expect([(await serving())[name], monitor.hasJoined()]).toEqual([false, false]);
    canAdmit = true;
    await monitor.check();
    expect([(await serving())[name], monitor.hasJoined()]).toEqual([true, true]);
  });

  test('does not count as joined if the API server refuses the label', async () => {
    api.rejects = ({ method }) => method === 'PATCH';
    const monitor = createMonitor(2);
    await expect(monitor.check()).rejects.toBeInstanceOf(ApiError);
    expect(monitor.hasJoined()).toBe(false);
  });

  test('leaves the Service right after it has joined, and its peers do not put it back', async () => {
    const monitor = createMonitor(2);
    await monitor.check();
    expect(await monitor.leave()).toBe(true);
    await createMonitor(0).check();
    expect(await serving()).toMatchObject({ 'letterlock-server-0': true, [name]: false });
  });

  test('has nothing to join or leave if its pod has no label', async () => {
    const monitor = createMonitor(7);
    await monitor.check();
    expect([monitor.hasJoined(), await monitor.leave()]).toEqual([true, false]);
  });
});

describe('a replica that is being deleted', () => {
  test.each([
    { name: 'is force-deleted when it is 30 s overdue and does not respond', since: 30, isGone: true, isLeft: false },
    { name: 'is not force-deleted when it is less than 30 s overdue', since: 29, isGone: true, isLeft: true },
    { name: 'is not force-deleted while it still responds', since: 1000, isGone: false, isLeft: true },
  ])('$name', async ({ since, isGone, isLeft }) => {
    const name = 'letterlock-server-2';
    const path = buildApiPath({ ...place, name });
    // A finalizer holds the pod in the terminating state, as an unreachable kubelet would.
    await api.send({ method: 'PATCH', path, body: { metadata: { finalizers: ['kubelet'] } } });
    const { metadata } = (await api.send({ method: 'GET', path })) as { readonly metadata: { readonly uid: string } };
    await api.send({ method: 'DELETE', path });
    api.requests.length = 0;
    if (isGone) gone.add(name);
    nowSeconds = deletedSeconds + since;
    const { check } = createMonitor(0);
    await check();
    await check();
    const deletions = api.requests.filter(({ method }) => method === 'DELETE');
    const found = deletions.map((request) => [request.path, request.body]);
    expect(JSON.parse(JSON.stringify(found))).toMatchObject(
      isLeft ? [] : [[path, { gracePeriodSeconds: 0, preconditions: { uid: metadata.uid } }]],
    );
  });
});

test('polls the health listener of each peer, and removes the peer that refuses the connection', async () => {
  const paths: (string | undefined)[] = [];
  const server = createServer((request, response) => {
    paths.push(request.url);
    response.end('ok');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  api = new FakeApi();
  // The third address is also a loopback address, but nothing listens on it.
  for (const [number, podIP] of ['10.0.0.1', '127.0.0.1', '127.0.0.2'].entries()) {
    const metadata = { name: `letterlock-server-${number}`, labels: { 'letterlock.dev/mode': 'durable' } };
    await api.send({ method: 'POST', path: buildApiPath(place), body: { metadata, status: { podIP } } });
  }
  const { promise, resolve } = Promise.withResolvers<string>();
  api.rejects = ({ method, path }) => {
    if (method === 'PATCH') resolve(path);
    return false;
  };
  const { port } = server.address() as AddressInfo;
  const clock = new FixedClock();
  const log = pino({ enabled: false });
  const pod = 'letterlock-server-0';
  const { stop } = runReplicaMonitor({
    api,
    namespace,
    pod,
    canAdmit: () => true,
    isSealed: () => false,
    port,
    clock,
    log,
    everyMilliseconds: 1,
  });
  expect(await promise).toBe(buildApiPath({ ...place, name: 'letterlock-server-2' }));
  await stop();
  server.close();
  expect(new Set(paths)).toEqual(new Set(['/livez']));
});

describe('a sealed replica', () => {
  const own = 'letterlock-server-1';

  /** Replaces a pod. `state` lists its revision, and any of the words `ready` and `away`. */
  async function replacePod(number: number, state: string): Promise<void> {
    const name = `letterlock-server-${number}`;
    const [revision, ...words] = state.split(' ');
    const mode = words.includes('away') ? 'durable-away' : 'durable';
    const labels = { 'letterlock.dev/mode': mode, 'controller-revision-hash': revision };
    const conditions = [{ type: 'Ready', status: words.includes('ready') ? 'True' : 'False' }];
    await api.send({ method: 'DELETE', path: buildApiPath({ ...place, name }) });
    const body = { metadata: { name, labels }, status: { podIP: name, conditions } };
    await api.send({ method: 'POST', path: buildApiPath(place), body });
  }

  test.each([
    { name: 'a ready replica has another revision', pods: ['new away', 'new away', 'old ready'], serves: false },
    { name: 'it joined before a lower ordinal of another revision', pods: ['old', 'new', 'new'], serves: false },
    { name: 'only a higher ordinal has another revision', pods: ['old', 'old away', 'new'], serves: true },
    { name: 'the replicas of another revision do not serve it', pods: ['old away', 'new away', 'new'], serves: true },
    { name: 'all replicas have one revision', pods: ['old ready', 'old away', 'old ready'], serves: true },
  ])('serves the webhook: $serves, if $name', async ({ pods, serves }) => {
    for (const [number, state] of pods.entries()) await replacePod(number, state);
    const monitor = createMonitor(1, undefined, () => true);
    await monitor.check();
    expect([(await serving())[own], monitor.hasJoined()]).toEqual([serves, serves]);
  });

  test.each([
    { name: 'it is unsealed', staysSealed: false, lost: [] },
    { name: 'the other revision stops responding', staysSealed: true, lost: ['letterlock-server-0'] },
  ])('joins the Service during a rollout once $name', async ({ staysSealed, lost }) => {
    for (const [number, state] of ['old ready', 'new away', 'new away'].entries()) await replacePod(number, state);
    let isSealed = true;
    const monitor = createMonitor(1, undefined, () => isSealed);
    gone = new Set(lost);
    await monitor.check();
    expect(await api.send({ method: 'GET', path: buildApiPath({ ...place, name: own }) })).toMatchObject({
      metadata: { labels: { 'letterlock.dev/mode': 'durable-waiting' } },
    });
    isSealed = staysSealed;
    await monitor.check();
    expect((await serving())[own]).toBe(true);
  });
});
