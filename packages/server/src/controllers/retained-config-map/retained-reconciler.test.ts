import { afterEach, describe, expect, test } from '@jest/globals';
import type { RetainedValues } from '@letterlock/core';
import { pino } from 'pino';
import { ignoreStatus } from '../../kube/api-client.ts';
import { getField } from '../../kube/kubernetes-object.ts';
import { FakeApi } from '../../kube/testing/fake-api.ts';
import type { ControllerView } from '../controller-ports.ts';
import { buildRetainedList, createRetainedPublisher, type RetainedPublisher } from './retained-reconciler.ts';

const collection = '/api/v1/namespaces/shop/configmaps';
const path = `${collection}/letterlock-retained`;
const ordersDb: RetainedValues = {
  name: 'orders-db',
  destroyAtSeconds: 1_790_000_000,
  secrets: [{ name: 'db', version: 3, isKeyHeldByService: true }],
};
const running: RetainedPublisher[] = [];
afterEach(() => Promise.all(running.splice(0).map(({ informer }) => informer.stop())));

function start() {
  const api = new FakeApi();
  const facts = { retained: [ordersDb], existing: new Set<string>(), isCurrent: true };
  const listRetained = async (_: string, exists: (name: string) => boolean) =>
    facts.retained.filter(({ name }) => !exists(name));
  const view = {
    options: { api, log: pino({ level: 'silent' }), nowSeconds: () => 0, unsealed: () => ({ listRetained }) },
    bindings: { get: (key: string) => (facts.existing.has(key) ? {} : undefined) },
    namespaces: new Map(),
    readDeletions: async () => ({}),
    world: { isCurrent: () => facts.isCurrent },
  } as unknown as ControllerView;
  const queued: string[] = [];
  const publisher = createRetainedPublisher(view, (namespace) => queued.push(namespace));
  running.push(publisher);
  publisher.informer.start();
  const takeQueued = async (): Promise<readonly string[]> => {
    while (queued.length === 0) await new Promise((resolve) => setTimeout(resolve, 5));
    return queued.splice(0);
  };
  const read = async () =>
    getField(await ignoreStatus(api.send({ method: 'GET', path }), 404), 'data', 'retained.json');
  return { api, facts, publisher, queued, takeQueued, read };
}

describe('the ConfigMap letterlock-retained', () => {
  test('lists the retained values, and is not written again while they are unchanged', async () => {
    const { api, publisher, takeQueued, read } = start();
    await expect(publisher.reconcile('shop')).resolves.toBeUndefined();
    expect(JSON.parse(String(await read()))).toEqual({
      bindings: [
        {
          name: 'orders-db',
          destroyAt: '2026-09-21T14:13:20Z',
          secrets: [{ name: 'db', version: 3, keyHeldBy: 'Service' }],
        },
      ],
    });
    await takeQueued();
    await publisher.reconcile('shop');
    expect(api.requests.filter(({ method }) => method === 'PATCH')).toHaveLength(1);
    const lists = api.requests.filter((request) => request.path === '/api/v1/configmaps');
    expect(new Set(lists.map(({ query }) => query?.['fieldSelector']))).toEqual(
      new Set(['metadata.name=letterlock-retained']),
    );
  });

  test('is deleted when the binding is recreated', async () => {
    const { facts, publisher, takeQueued, read } = start();
    await publisher.reconcile('shop');
    await takeQueued();
    facts.existing.add('shop/orders-db');
    publisher.created('shop');
    await expect(takeQueued()).resolves.toEqual(['shop']);
    await publisher.reconcile('shop');
    await expect(read()).resolves.toBeUndefined();
  });

  test('is restored after a user deletes it', async () => {
    const { api, publisher, takeQueued, read } = start();
    await publisher.reconcile('shop');
    await takeQueued();
    await api.send({ method: 'DELETE', path });
    await expect(takeQueued()).resolves.toEqual(['shop']);
    await publisher.reconcile('shop');
    await expect(read()).resolves.toContain('orders-db');
  });

  test('is left alone if a user created it and nothing is retained', async () => {
    const { api, facts, publisher, takeQueued, read } = start();
    facts.retained = [];
    const body = { metadata: { name: 'letterlock-retained' }, data: { 'retained.json': 'mine' } };
    await api.send({ method: 'POST', path: collection, body });
    await takeQueued();
    await publisher.reconcile('shop');
    await expect(read()).resolves.toBe('mine');
  });

  test('is recreated if a user made it immutable', async () => {
    const { api, publisher, takeQueued } = start();
    const body = { metadata: { name: 'letterlock-retained' }, immutable: true, data: { 'retained.json': 'false' } };
    await api.send({ method: 'POST', path: collection, body });
    await takeQueued();
    await publisher.reconcile('shop');
    const stored = await api.send({ method: 'GET', path });
    expect(getField(stored, 'immutable')).toBeUndefined();
    expect(getField(stored, 'data', 'retained.json')).toContain('orders-db');
  });

  test('is not changed while the cache of bindings is stale', async () => {
    const { facts, publisher, takeQueued, read } = start();
    await publisher.reconcile('shop');
    await takeQueued();
    facts.isCurrent = false;
    await expect(publisher.reconcile('shop')).resolves.toBeGreaterThan(0);
    await expect(read()).resolves.toContain('orders-db');
  });

  test('is queued only for the namespaces in which a sweep finds a change', () => {
    const { publisher, queued } = start();
    const sweep = (deleted: Readonly<Record<string, string>>): readonly string[] => {
      publisher.swept(new Map(Object.entries(deleted)));
      return queued.splice(0);
    };
    expect(sweep({ shop: 'a', web: 'b' })).toEqual(['shop', 'web']);
    expect(sweep({ shop: 'a', web: 'b' })).toEqual([]);
    expect(sweep({ shop: 'a' })).toEqual(['web']);
  });
});

describe('buildRetainedList()', () => {
  test('leaves out the bindings that are destroyed last if the list does not fit into a ConfigMap', () => {
    const many = Array.from({ length: 10_000 }, (_, index) => ({
      ...ordersDb,
      name: `binding-${index}`,
      destroyAtSeconds: 1_790_000_000 - index,
    }));
    const list = buildRetainedList(many);
    expect(JSON.stringify(list).length).toBeLessThan(1024 * 1024);
    expect(list.bindings[0]?.name).toBe('binding-9999');
    expect(list.omitted).toBe(many.length - list.bindings.length);
  });
});
