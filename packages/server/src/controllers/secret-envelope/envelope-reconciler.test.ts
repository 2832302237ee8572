import { afterAll, describe, expect, test } from '@jest/globals';
import { announceWrites, SecretEnvelopes, StatusFeed, WorkloadLedger, type EnvelopeStatus } from '@letterlock/core';
import { EnvelopeWorld } from '@letterlock/core/testing';
import { pino } from 'pino';
import { ApiError, buildApiPath, contentTypes, type ApiClient } from '../../kube/api-client.ts';
import { createEventRecorder } from '../../kube/events.ts';
import { FakeApi } from '../../kube/testing/fake-api.ts';
import { apiVersion, type UnsealedSources } from '../controller-ports.ts';
import { Controller } from '../controller.ts';
import { createUnsealedSources } from '../unsealed-sources.ts';
import { trimEnvelope } from './cached-envelope.ts';

const bindings = buildApiPath({ apiVersion, resource: 'secretbindings', namespace: 'shop' });
const envelopes = buildApiPath({ apiVersion, resource: 'secretenvelopes', namespace: 'shop' });
const running: Controller[] = [];

afterAll(async () => {
  await Promise.all(running.splice(0).map((controller) => controller.stop()));
});

/** Starts the real controller and the real core logic on an in-memory API server and store. */
function start(initial: { readonly hasDefinition?: boolean } = {}) {
  const fake = new FakeApi();
  const of = new EnvelopeWorld();
  const { store, changes } = announceWrites(of.store);
  const world = new EnvelopeWorld({ of, through: store });
  const { barrier } = world;
  const facts = { isSealed: false, hasDefinition: true, applied: 0, ...initial };
  const logged: string[] = [];
  const log = pino({ level: 'info' }, { write: (line) => void logged.push(line) });
  const api: ApiClient = {
    send: async (request) => {
      if (!facts.hasDefinition && request.path.includes('secretenvelopes')) throw new ApiError(404, 'NotFound');
      return fake.send(request);
    },
    watch: (request) => fake.watch(request),
  };
  const nowSeconds = (): number => world.clock.nowSeconds();
  const apply: SecretEnvelopes['apply'] = (request) => {
    facts.applied += 1;
    return new SecretEnvelopes({ ...world.options, bindings: controller.world }).apply(request);
  };
  const sources: UnsealedSources = {
    ...createUnsealedSources({ bindingKeys: world.keys } as never, world.secrets, world.wraps, { apply }),
    retain: async () => undefined,
    sweepKeys: async () => false,
    followStore: (listener) => new StatusFeed({ store, barrier, changes, ledger: new WorkloadLedger(world) }, listener),
    podsListed: async () => undefined,
    trust: () => ({}),
  };
  const controller: Controller = new Controller({
    api,
    log,
    store: world.store,
    trustDomain: 'prod.example',
    service: 'the service',
    forms: () => ({ settings: [], imageDigests: [] }),
    events: createEventRecorder({ api, log, nowSeconds, instance: 'test' }),
    nowSeconds,
    monotonicSeconds: nowSeconds,
    isLeading: () => true,
    unsealed: () => (facts.isSealed ? undefined : sources),
  });
  running.push(controller);
  controller.start();
  const put = (collection: string, name: string, fields: object) =>
    fake.send({
      method: 'PATCH',
      path: `${collection}/${name}`,
      contentType: contentTypes.apply,
      query: { fieldManager: 'test' },
      body: { apiVersion, metadata: { name }, ...fields },
    });
  const writers = { identities: [{ name: 'ada', thumbprint: world.writerId, secrets: ['*'] }] };
  const spec = {
    workload: { serviceAccountNames: ['orders'] },
    secrets: [{ name: 'db', keys: ['password'] }],
    writers,
  };
  const readStatus = async (name: string): Promise<EnvelopeStatus | undefined> =>
    ((await fake.send({ method: 'GET', path: `${envelopes}/${name}` })) as { status?: EnvelopeStatus }).status;
  return {
    fake,
    world,
    facts,
    logged,
    controller,
    readStatus,
    putBinding: (metadata = {}) => put(bindings, 'orders-db', { spec, metadata: { name: 'orders-db', ...metadata } }),
    putEnvelope: async (name: string) => put(envelopes, name, { spec: await world.sign() }),
    /** Waits for the reason of the condition `Current`, and returns the types of the conditions that are true. */
    async waitFor(name: string, reason: string): Promise<readonly string[]> {
      await until(async () => (await readStatus(name))?.conditions[1]?.reason === reason);
      return (await readStatus(name))!.conditions.filter(({ status }) => status === 'True').map(({ type }) => type);
    },
  };
}

async function until(isMet: () => Promise<boolean> | boolean): Promise<void> {
  const deadline = Date.now() + 10_000;
  while (!(await isMet())) {
    if (Date.now() > deadline) throw new Error('The condition was not met in time');
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

describe('the SecretEnvelope reconciler', () => {
  test.concurrent(
    'stores an envelope when its binding appears, and reports a direct write and the deletion of the binding',
    async () => {
      const { fake, world, controller, putBinding, putEnvelope, waitFor, readStatus } = start();
      await putEnvelope('db');
      expect(await waitFor('db', 'BindingMissing')).toEqual(['Reconciling']);
      await putBinding();
      expect(await waitFor('db', 'Stored')).toEqual(['Ready', 'Current']);
      expect(await readStatus('db')).toMatchObject({ observedGeneration: 1, version: 1, signedBy: 'id:ada' });
      expect(fake.requests.find(({ path }) => path.endsWith('/db/status'))?.body).toMatchObject({
        metadata: { resourceVersion: expect.any(String) },
      });
      await until(() => controller.countEnvelopes().some(([state, count]) => state === 'current' && count === 1));
      // Let the reconciliations that the status updates cause finish, so that only the new version can cause another.
      await new Promise((resolve) => setTimeout(resolve, 1500));
      await world.writeDirectly();
      expect(await waitFor('db', 'Overwritten')).toEqual(['Ready']);
      expect((await readStatus('db'))?.conditions[1]?.message).toMatch(/--from-version 2$/);
      await fake.send({ method: 'DELETE', path: `${bindings}/orders-db` });
      expect(await waitFor('db', 'BindingMissing')).toEqual(['Reconciling']);
      expect(fake.requests.filter(({ path }) => path.endsWith('/events')).map(({ body }) => body)).toMatchObject([
        {
          type: 'Normal',
          reason: 'BindingMissing',
          involvedObject: { apiVersion, kind: 'SecretEnvelope', name: 'db' },
        },
        { type: 'Normal', reason: 'Stored' },
        { type: 'Warning', reason: 'Overwritten' },
      ]);
    },
    30_000,
  );

  test.concurrent(
    'reports the older of two envelopes, and destroys nothing when the newer one is deleted',
    async () => {
      const { fake, world, putBinding, putEnvelope, waitFor } = start();
      await putBinding();
      await putEnvelope('older');
      await waitFor('older', 'Stored');
      await putEnvelope('newer');
      expect(await waitFor('older', 'Duplicate')).toEqual(['Stalled']);
      await fake.send({ method: 'DELETE', path: `${envelopes}/newer` });
      expect(await waitFor('older', 'Replayed')).toEqual(['Stalled']);
      expect([await world.latestVersion(), await world.readPassword()]).toEqual([2, 'first']);
    },
    30_000,
  );

  test.concurrent(
    'leaves a stored envelope Ready while sealed, and stores an edited one after the unseal',
    async () => {
      const { facts, controller, putBinding, putEnvelope, waitFor, readStatus } = start();
      await putBinding();
      await putEnvelope('db');
      await waitFor('db', 'Stored');
      facts.isSealed = true;
      controller.refresh();
      await new Promise((resolve) => setTimeout(resolve, 1300));
      expect(await waitFor('db', 'Stored')).toEqual(['Ready', 'Current']);
      await putEnvelope('db');
      expect(await waitFor('db', 'Sealed')).toEqual(['Reconciling']);
      facts.isSealed = false;
      controller.refresh();
      await waitFor('db', 'Stored');
      expect(await readStatus('db')).toMatchObject({ observedGeneration: 2, version: 2 });
    },
    30_000,
  );

  test.concurrent(
    'does not store content that was fetched for a different generation than the cached one',
    async () => {
      const { fake, world, putBinding, putEnvelope } = start();
      const path = `${envelopes}/db`;
      await putBinding();
      const cached = (await putEnvelope('db')) as { readonly metadata: object };
      const spec = await world.sign();
      fake.responses.set(path, () => ({ metadata: { ...cached.metadata, generation: 2 }, spec }));
      await until(() => fake.requests.some((request) => request.method === 'GET' && request.path === path));
      await new Promise((resolve) => setTimeout(resolve, 1500));
      expect(await world.latestVersion()).toBe(0);
    },
    30_000,
  );

  test.concurrent(
    'does no work for a stored envelope when its unchanged binding is reconciled',
    async () => {
      const { fake, facts, putBinding, putEnvelope, waitFor } = start();
      await putBinding();
      await putEnvelope('db');
      await waitFor('db', 'Stored');
      await new Promise((resolve) => setTimeout(resolve, 2500));
      const count = () => [facts.applied, fake.requests.filter(({ path }) => path.includes('secretenvelopes')).length];
      const before = count();
      await putBinding({ labels: { reconcile: 'now' } });
      await new Promise((resolve) => setTimeout(resolve, 1300));
      expect(count()).toEqual(before);
    },
    30_000,
  );

  test.concurrent(
    'serves bindings without the CRD, logs that once, and stores envelopes when the CRD appears',
    async () => {
      const { fake, facts, logged, putBinding, putEnvelope, waitFor } = start({ hasDefinition: false });
      await putBinding();
      await until(() => fake.requests.some(({ path }) => path.endsWith('/orders-db/status')));
      await new Promise((resolve) => setTimeout(resolve, 600));
      facts.hasDefinition = true;
      await putEnvelope('db');
      await waitFor('db', 'Stored');
      expect(logged.filter((line) => line.includes('secretenvelopes'))).toEqual([
        expect.stringContaining('lacks the CRD'),
      ]);
    },
    30_000,
  );
});

describe('trimEnvelope()', () => {
  const metadata = { name: 'db', namespace: 'shop', uid: 'u', resourceVersion: '1' };

  test("caches neither the content nor kubectl's copy of it", () => {
    const payload = 'x'.repeat(100_000);
    const cached = trimEnvelope({ metadata: { ...metadata, annotations: { applied: payload } }, spec: { payload } });
    expect(JSON.stringify(cached).length).toBeLessThan(500);
  });

  test('replaces a name that the CRD would have rejected', () => {
    const { target } = trimEnvelope({ metadata, spec: { binding: '../bank/ledger', secret: 'db; rm' } });
    expect(target).toEqual({ namespace: 'shop', binding: 'invalid_name', secret: 'invalid_name' });
  });

  test("takes the time of the last change from the API server, ignoring the controller's own changes", () => {
    const managedFields = [{ time: '1970-01-01T00:00:20Z' }, { time: '1970-01-01T00:00:30Z', subresource: 'status' }];
    const object = { metadata: { ...metadata, creationTimestamp: '1970-01-01T00:00:10Z', managedFields } };
    expect(trimEnvelope(object).changedAtSeconds).toBe(20);
  });
});
