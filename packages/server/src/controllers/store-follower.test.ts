import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import {
  announceWrites,
  ChangeSubscribers,
  RetainedBindings,
  StatusFeed,
  WorkloadLedger,
  type Condition,
  type Store,
} from '@letterlock/core';
import {
  agentImageDigest,
  buildLivePod,
  buildStuckPod,
  EnvelopeWorld,
  injectionSettings,
  mountingSinceSeconds,
  podStatuses,
  readerPod,
  secretVolumeSpec,
} from '@letterlock/core/testing';
import { randomIdentifier } from '@letterlock/crypto';
import { pino } from 'pino';
import { buildApiPath } from '../kube/api-client.ts';
import { createEventRecorder } from '../kube/events.ts';
import { getField, getList } from '../kube/kubernetes-object.ts';
import { FakeApi } from '../kube/testing/fake-api.ts';
import type { KubernetesServices } from '../session/kubernetes-ports.ts';
import { apiVersion, type UnsealedSources } from './controller-ports.ts';
import { Controller } from './controller.ts';
import { createUnsealedSources } from './unsealed-sources.ts';

const bindings = buildApiPath({ apiVersion, resource: 'secretbindings', namespace: 'shop' });
const recipients = buildApiPath({ apiVersion, resource: 'secretrecipients', namespace: 'shop' });
const pods = buildApiPath({ apiVersion: 'v1', resource: 'pods', namespace: 'shop' });
const secretPath = 'k8s/shop/orders-db/db';
const once = { secrets: [{ name: 'db', keys: ['password'], opens: 'Once' }] } as const;
const running: Controller[] = [];

beforeEach(() => void jest.useFakeTimers());

afterEach(async () => {
  await Promise.all(running.splice(0).map((controller) => controller.stop()));
  jest.useRealTimers();
});

/**
 * Starts the real controller with the real core logic, and by default without a resync. `other` is a second replica,
 * whose writes the controller can learn of only through the store.
 */
async function start(spec: object = {}, resyncSeconds = Infinity) {
  const api = new FakeApi();
  const own = new EnvelopeWorld();
  const announced = announceWrites(own.store);
  const other = new EnvelopeWorld({ of: own, through: announced.store });
  const { barrier, clock } = own;
  const facts = { isLeading: true, isSealed: false, isWatching: true, isStoreDown: false, observed: [] as string[] };
  const changes = new ChangeSubscribers();
  announced.changes.subscribe([''], {
    changed: (change) => facts.isWatching && changes.changed(change),
    missed: () => changes.missed(),
  });
  const store: Store = {
    range: (request) => (facts.isStoreDown ? Promise.reject(new Error('down')) : own.store.range(request)),
    transact: (transaction) => own.store.transact(transaction),
  };
  const ledger = new WorkloadLedger({ store, barrier });
  const services: Partial<KubernetesServices> = {
    ledger,
    bindingKeys: own.keys,
    retained: new RetainedBindings({ store, barrier, clock }),
    followStatus: (listener) => new StatusFeed({ store, barrier, changes, ledger }, listener),
  };
  const real = createUnsealedSources(services as KubernetesServices, own.secrets, own.wraps, {} as never);
  const sources: UnsealedSources = {
    ...real,
    observeSecret: (path, opens) => {
      facts.observed.push(path);
      return real.observeSecret(path, opens);
    },
    sweepKeys: async () => false,
    podChanged: async () => undefined,
    podGone: async () => undefined,
    podsListed: async () => undefined,
    trust: () => ({}),
  };
  const log = pino({ level: 'silent' });
  const nowSeconds = (): number => clock.nowSeconds();
  const controller = new Controller({
    api,
    log,
    store,
    resyncSeconds,
    trustDomain: 'prod.example',
    service: 'the service',
    publisher: { namespace: 'letterlock-system', serviceAccount: 'publisher', namespaces: [] },
    forms: () => ({ settings: [injectionSettings], imageDigests: [agentImageDigest] }),
    events: createEventRecorder({ api, log, nowSeconds, instance: 'test' }),
    nowSeconds,
    monotonicSeconds: nowSeconds,
    isLeading: () => facts.isLeading,
    unsealed: () => (facts.isSealed ? undefined : sources),
  });
  /** Advances the timers and the core's clock together. */
  const pass = async (seconds: number, eachSecond?: () => void): Promise<void> => {
    for (let second = 0; second < seconds; second += 1) {
      clock.advance(1);
      eachSecond?.();
      await jest.advanceTimersByTimeAsync(1000);
    }
  };
  /** Lets the reconciliations that status updates cause finish, so that only a new change can cause another. */
  const settle = async (): Promise<void> => {
    await pass(4);
    facts.observed.length = 0;
  };
  const addBinding = (name: string, more: object = {}) => {
    const base = { workload: { serviceAccountNames: ['orders'] }, secrets: [{ name: 'db', keys: ['password'] }] };
    const body = { apiVersion, kind: 'SecretBinding', metadata: { name }, spec: { ...base, ...more } };
    return api.send({ method: 'POST', path: bindings, body });
  };
  /** Adds the pod for which `other` delivers secrets. */
  const addPod = async (pod: object = buildServedPod()): Promise<void> => {
    const metadata = { ...(getField(pod, 'metadata') as object), name: 'orders-1', resourceVersion: undefined };
    await api.send({ method: 'POST', path: pods, body: { ...pod, metadata } });
    const creationTimestamp = new Date(nowSeconds() * 1000).toISOString();
    const body = { metadata: { uid: readerPod.workload.pod, creationTimestamp } };
    await api.send({ method: 'PATCH', path: `${pods}/orders-1`, body });
  };
  const readStatus = async (path = `${bindings}/orders-db`) =>
    getField(await api.send({ method: 'GET', path }), 'status') as Record<string, unknown>;
  const readReason = async (type: string, name = 'orders-db') =>
    (getList(await readStatus(`${bindings}/${name}`), 'conditions') as Condition[]).find((each) => each.type === type)
      ?.reason;
  await addBinding('orders-db', spec);
  running.push(controller);
  controller.start();
  await settle();
  const parts = { api, own, other, facts, changes, controller, announced };
  return { ...parts, pass, settle, addBinding, addPod, readStatus, readReason };
}

function buildServedPod(): object {
  const agent = { name: 'letterlock-agent' };
  return {
    metadata: { labels: { app: 'orders' } },
    spec: { serviceAccountName: 'orders', initContainers: [agent] },
    status: { phase: 'Running', initContainerStatuses: [{ ...agent, started: true }] },
  };
}

describe('an idle controller', () => {
  test('does not reconcile a binding whose pod has its secret', async () => {
    const { other, facts, pass, settle, addPod, readReason } = await start();
    await addPod();
    await other.writeDirectly();
    await other.contentFor(readerPod);
    await settle();
    expect(await readReason('Delivered')).toBe('Delivered');
    await pass(70);
    expect(facts.observed).toEqual([]);
  });

  test('does not reconcile a binding whose one-time secret waits to be opened', async () => {
    const { other, facts, pass, settle } = await start(once);
    other.bind(once);
    await other.storeOnce(await other.makeOnce());
    await settle();
    await pass(30);
    expect(facts.observed).toEqual([]);
  });

  test('finds an unreported write and an unreported delivery at the resync', async () => {
    const { other, facts, pass, settle, addPod, readStatus } = await start({}, 20);
    await addPod();
    await settle();
    facts.isWatching = false;
    await other.writeDirectly();
    await other.contentFor(readerPod);
    await pass(32);
    expect(await readStatus()).toMatchObject({ secrets: [{ latestVersion: 1, delivered: 1 }] });
  });
});

describe("without a resync, a binding's status", () => {
  test('shows a write within a second, and no other binding is reconciled', async () => {
    const { other, facts, pass, settle, addBinding, readStatus } = await start();
    await addBinding('mail');
    await settle();
    await other.writeDirectly();
    await pass(1);
    expect(await readStatus()).toMatchObject({ secrets: [{ name: 'db', latestVersion: 1 }] });
    expect(new Set(facts.observed)).toEqual(new Set([secretPath]));
  });

  test('shows the write of a secret that was added to the binding later', async () => {
    const { api, other, pass, settle, readReason } = await start({ secrets: [{ name: 'former', keys: ['a'] }] });
    const spec = { workload: { serviceAccountNames: ['orders'] }, secrets: [{ name: 'db', keys: ['password'] }] };
    await api.send({ method: 'PATCH', path: `${bindings}/orders-db`, body: { spec } });
    await settle();
    await other.writeDirectly();
    await pass(1);
    expect(await readReason('Populated')).toBe('Written');
  });

  test.each([
    { event: 'has expired', act: (other: EnvelopeWorld) => other.secrets.sweep({ limit: 10 }) },
    { event: 'was destroyed', act: (other: EnvelopeWorld) => other.secrets.purge('k8s/shop/orders-db') },
  ])('shows within a second that a version $event', async ({ event, act }) => {
    const { other, pass, settle, readStatus } = await start();
    await other.write(await other.make({ exp: other.clock.nowSeconds() + 600 }));
    await settle();
    other.clock.advance(600);
    await act(other);
    await pass(1);
    expect(JSON.stringify(await readStatus())).toContain(`db ${event}`);
  });

  test.each([
    { event: 'is rotated', act: (other: EnvelopeWorld) => other.renewKey() },
    { event: 'is destroyed', act: (other: EnvelopeWorld) => other.keys.destroy('shop', 'orders-db') },
  ])("shows a new public key within a second when the binding's key $event", async ({ act }) => {
    const { other, pass, readStatus } = await start();
    const before = getField(await readStatus(), 'publicKey', 'x');
    await act(other);
    await pass(1);
    const x = getField(await other.keys.findCurrentKey('shop', 'orders-db'), 'jwk', 'x');
    expect(x).not.toBe(before);
    expect(await readStatus()).toMatchObject({ publicKey: { x } });
  });

  test('is reconciled when its retention record is deleted', async () => {
    const { own, announced, facts, pass } = await start();
    const retained = new RetainedBindings({ store: announced.store, barrier: own.barrier, clock: own.clock });
    await retained.forget({ namespace: 'shop', name: 'orders-db' });
    await pass(1);
    expect(facts.observed).toEqual([secretPath]);
  });

  test.each([
    { message: 'db was revoked', act: (other: EnvelopeWorld) => other.wraps.purge(secretPath) },
    {
      message: 'No pod opened db in time',
      act: (other: EnvelopeWorld) => {
        other.clock.advance(3600);
        return other.wraps.sweep({ limit: 10 });
      },
    },
    {
      message: 'A pod began to open db and did not finish in time',
      isClaimed: true,
      act: (other: EnvelopeWorld) => {
        other.clock.advance(60);
        return other.wraps.sweep({ limit: 10 });
      },
    },
  ])('shows a new one-time secret within a second, and "$message" within six', async ({ message, isClaimed, act }) => {
    const { other, pass, settle, readStatus, readReason } = await start(once);
    other.bind(once);
    const made = await other.makeOnce();
    await other.storeOnce(made);
    await pass(1);
    expect(await readReason('Populated')).toBe('Written');
    if (isClaimed === true) await other.openOnce(readerPod, made.id, randomIdentifier());
    await pass(6);
    await settle();
    await act(other);
    await pass(6);
    expect(JSON.stringify(await readStatus())).toContain(message);
  });

  test("shows a delivery within a second, as does the pod's SecretRecipient", async () => {
    const { other, facts, pass, settle, addBinding, addPod, readStatus } = await start();
    await addBinding('mail', { workload: { serviceAccountNames: ['mail'] } });
    await addPod();
    await other.writeDirectly();
    await settle();
    await other.contentFor(readerPod);
    await pass(1);
    expect(await readStatus()).toMatchObject({ secrets: [{ delivered: 1, opened: 1 }] });
    expect(await readStatus(`${recipients}/orders-1`)).toMatchObject({ phase: 'Opened' });
    expect(new Set(facts.observed)).toEqual(new Set([secretPath]));
  });

  test.each([
    { event: 'is deleted', request: { method: 'DELETE' } },
    { event: 'loses its label', request: { method: 'PATCH', body: { metadata: { labels: {} } } } },
    { event: 'finishes', request: { method: 'PATCH', body: { status: { phase: 'Succeeded' } } }, suffix: '/status' },
  ] as const)('stops counting a pod that $event', async ({ request, ...row }) => {
    const workload = { serviceAccountNames: ['orders'], podSelector: { matchLabels: { app: 'orders' } } };
    const { api, pass, settle, addPod, readStatus } = await start({ workload });
    await addPod();
    await settle();
    expect(await readStatus()).toMatchObject({ recipientCount: 1 });
    await api.send({ ...request, path: `${pods}/orders-1${'suffix' in row ? row.suffix : ''}` });
    await pass(1);
    expect(await readStatus()).toMatchObject({ recipientCount: 0 });
  });

  test('shows within two seconds that its pod waits for the secret of another binding', async () => {
    const { other, pass, settle, addBinding, addPod, readReason } = await start();
    await other.writeDirectly();
    await addPod({ ...buildServedPod(), status: { phase: 'Pending' } });
    await pass(12);
    await settle();
    expect(await readReason('Delivered')).toBe('Delivering');
    await addBinding('mail');
    await pass(2);
    expect(await readReason('Delivered')).toBe('NotWritten');
  });

  test('changes from a slow agent to an unreachable one as time passes', async () => {
    const { other, pass, addPod, readReason } = await start();
    await other.writeDirectly();
    const startedAt = new Date(other.clock.nowSeconds() * 1000).toISOString();
    await addPod(buildLivePod({ agent: { state: { running: { startedAt } } } }));
    await pass(52);
    expect(await readReason('Delivered')).toBe('AwaitingAgent');
    other.clock.advance(250);
    await pass(16);
    expect(await readReason('Delivered')).toBe('ServerUnreachable');
  });

  test('reports a pod that is stuck on a claimed Secret once the time for mounting has passed', async () => {
    const secrets = [{ name: 'db', keys: ['password'], asSecret: { name: 'pg-auth' } }];
    const { other, pass, settle, addPod, readReason } = await start({ secrets });
    await other.writeDirectly();
    const stuck = buildStuckPod({
      spec: { ...secretVolumeSpec, serviceAccountName: 'orders' },
      status: podStatuses.mounting,
    });
    const since = (seconds: number): string => new Date(seconds * 1000).toISOString().replace('.000', '');
    await addPod(
      JSON.parse(JSON.stringify(stuck).replaceAll(since(mountingSinceSeconds), since(other.clock.nowSeconds()))),
    );
    await settle();
    expect(await readReason('Delivered')).toBe('Delivering');
    await pass(30);
    expect(await readReason('Delivered')).toBe('SecretNotRewritten');
  });

  test('shows a seal within a second, and after the unseal the writes in between and later ones', async () => {
    const { other, facts, pass, settle, readStatus, readReason } = await start();
    facts.isSealed = true;
    await pass(1);
    expect(await readReason('Populated')).toBe('Sealed');
    await other.writeDirectly();
    await settle();
    facts.isSealed = false;
    await pass(1);
    expect(await readReason('Populated')).toBe('Written');
    await settle();
    await other.writeDirectly();
    await pass(1);
    expect(await readStatus()).toMatchObject({ secrets: [{ latestVersion: 2 }] });
  });

  test('shows within a second of becoming the leader what was written and delivered before', async () => {
    const { api, other, facts, changes, pass, settle, addPod, readStatus } = await start();
    await addPod();
    await settle();
    facts.isLeading = false;
    await pass(1);
    expect(changes.prefixes).toEqual([]);
    await other.writeDirectly();
    await other.contentFor(readerPod);
    await settle();
    api.requests.length = 0;
    facts.isLeading = true;
    await pass(1);
    // The first status already has the delivery, so the pod never seems to have lost its secret.
    expect(api.requests.find(({ path }) => path === `${bindings}/orders-db/status`)?.body).toMatchObject({
      status: { secrets: [{ latestVersion: 1, delivered: 1 }] },
    });
    await settle();
    await other.writeDirectly();
    await pass(1);
    expect(await readStatus()).toMatchObject({ secrets: [{ latestVersion: 2 }] });
  });

  test('shows an unreported write and delivery within a second after the watch on the store restarts', async () => {
    const { other, facts, changes, pass, settle, addPod, readStatus } = await start();
    await addPod();
    await settle();
    facts.isWatching = false;
    await other.writeDirectly();
    await other.contentFor(readerPod);
    await settle();
    expect(await readStatus()).not.toHaveProperty('lastWrittenAt');
    changes.missed();
    await pass(2);
    expect(await readStatus()).toMatchObject({ secrets: [{ latestVersion: 1, delivered: 1 }] });
  });
});

describe('while the store reports no changes, the controller', () => {
  test('reconciles each binding every 15 seconds, and once more after the last report of missed changes', async () => {
    const { other, facts, changes, pass, readReason } = await start();
    facts.isWatching = false;
    await pass(35, () => changes.missed());
    expect(facts.observed).toHaveLength(3);
    await other.writeDirectly();
    await pass(12);
    expect(await readReason('Populated')).toBe('Written');
  });

  test('shows a delivery within two seconds', async () => {
    const { other, facts, changes, pass, addPod, readStatus } = await start();
    await addPod();
    await other.writeDirectly();
    facts.isWatching = false;
    await pass(4, () => changes.missed());
    await other.contentFor(readerPod);
    await pass(2, () => changes.missed());
    expect(await readStatus()).toMatchObject({ secrets: [{ delivered: 1 }] });
  });

  test("retries reading the pods' records until the store responds", async () => {
    const { other, facts, changes, pass, settle, addPod, readStatus } = await start();
    await addPod();
    await other.writeDirectly();
    await settle();
    Object.assign(facts, { isWatching: false, isStoreDown: true });
    await other.contentFor(readerPod);
    changes.missed();
    await pass(3);
    facts.isStoreDown = false;
    await pass(3);
    expect(await readStatus()).toMatchObject({ secrets: [{ delivered: 1 }] });
  });
});

describe('the finalizer of a binding that is deleted while the service is sealed', () => {
  test.each([
    { event: 'at the unseal', isUnsealed: true, seconds: 1 },
    { event: 'after five minutes', isUnsealed: false, seconds: 7 },
  ])('is removed $event', async ({ isUnsealed, seconds }) => {
    const { api, own, facts, pass, settle } = await start({ deletionPolicy: 'Purge' });
    const path = `${bindings}/orders-db`;
    facts.isSealed = true;
    await settle();
    const deletionTimestamp = new Date((own.clock.nowSeconds() - 290) * 1000).toISOString();
    await api.send({ method: 'PATCH', path, body: { metadata: { deletionTimestamp } } });
    await settle();
    await expect(api.send({ method: 'GET', path })).resolves.toBeDefined();
    facts.isSealed = !isUnsealed;
    await pass(seconds);
    await expect(api.send({ method: 'GET', path })).rejects.toMatchObject({ status: 404 });
  });
});
