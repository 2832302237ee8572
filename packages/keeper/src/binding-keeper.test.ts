import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import {
  createIdentity,
  type FileKey,
  type KeyRequest,
  type LetterlockClient,
  type PassKeysOptions,
} from '@letterlock/client';
import { KeptBinding, keptBinding, type KeptPod } from '@letterlock/client/testing/kept-binding';
import { verifyKeyset } from '@letterlock/crypto';
import { ProblemError } from '@letterlock/protocol';
import { BindingKeeper, type BindingKeeperOptions, type PodEvent } from './binding-keeper.ts';
import { KeeperError } from './keeper-error.ts';
import type { ReadApi } from './read-api.ts';
import { FakeApiServer, testPins, type AdmitOptions, type TestPod } from './testing/fake-api-server.ts';
import { ClusterWitness } from './verification/index.ts';

type Service = BindingKeeperOptions['client'];

const [one, two, agent, stranger] = [createIdentity(), createIdentity(), createIdentity(), createIdentity()];
const secrets = ['db', 'api'];
const bindingPath = '/apis/letterlock.dev/v1alpha1/namespaces/shop/secretbindings/orders-db';
let world: KeptBinding;
let client: LetterlockClient;
let cluster: FakeApiServer;
let events: PodEvent[];
let milliseconds: number;

beforeAll(async () => {
  world = await KeptBinding.start([one, two], secrets);
  client = world.client(one);
  for (const secret of secrets) await world.write(secret, 1, `first ${secret}`);
});
afterAll(() => world[Symbol.asyncDispose]());
beforeEach(() => {
  [cluster, events, milliseconds] = [new FakeApiServer(), [], 0];
  putBinding();
});

function putBinding(spec: object = {}, metadata: object = {}): void {
  const { namespace, binding: name } = keptBinding;
  const usual = { namespace, name, uid: 'uid-of-the-binding', creationTimestamp: '2026-01-01T00:00:00Z' };
  cluster.putBinding({
    metadata: { ...usual, ...metadata },
    spec: {
      keyHeldBy: 'Pod',
      keepers: [one, two].map(({ id }) => ({ name: 'keeper', thumbprint: id })),
      workload: { serviceAccountNames: ['orders'] },
      secrets: secrets.map((secret) => ({
        name: secret,
        keys: ['password'],
        files: [{ path: secret, key: 'password' }],
      })),
      writers: { identities: [{ name: 'anna', thumbprint: world.writer.id, secrets: ['*'] }] },
      ...spec,
    },
  });
}

function createKeeper(service: Service, change: Partial<BindingKeeperOptions> = {}, read?: ReadApi): BindingKeeper {
  return new BindingKeeper({
    client: service,
    place: keptBinding,
    keeperId: one.id,
    witness: new ClusterWitness({ read: read ?? cluster.read, pins: async () => testPins }),
    report: (event) => void events.push(event),
    milliseconds: () => milliseconds,
    ...change,
  });
}

/** Polls and waits for the pods, a minute apart, so that every pause has passed. */
async function run(keeper: BindingKeeper, rounds = 1): Promise<void> {
  for (let round = 0; round < rounds; round += 1) {
    milliseconds += 60_000;
    await keeper.poll();
    await keeper.settle();
  }
}

describe('a keeper with a real service', () => {
  /** Hides the pods of other tests. */
  function limitTo(pods: readonly KeptPod[], real: LetterlockClient = client): Service {
    return {
      keyRequests: async (place, options) =>
        (await real.keyRequests(place, options)).filter(({ pod }) => pods.some(({ uid }) => uid === pod.uid)),
      readFileKey: (secret, options) => real.readFileKey(secret, options),
      passKeys: (options) => real.passKeys(options),
      refuseKeys: (options) => real.refuseKeys(options),
    };
  }

  async function waitForRequest({ uid }: KeptPod, count = secrets.length): Promise<void> {
    const isWaiting = ({ pod, secrets: wanted }: KeyRequest): boolean => pod.uid === uid && wanted.length === count;
    while (!(await client.keyRequests(keptBinding)).some(isWaiting));
  }

  async function addPod(name: string): Promise<KeptPod> {
    const pod = await world.addPod(name);
    cluster.admitPod({ name, uid: pod.uid, key: pod.identity.id });
    await waitForRequest(pod);
    return pod;
  }

  test('passes the keys that a pod waits for, and then each new version', async () => {
    using pod = await addPod('orders-1');
    await using keeper = createKeeper(limitTo([pod]));
    await run(keeper);
    expect(await Promise.all(secrets.map((secret) => pod.read(secret)))).toEqual(['first db', 'first api']);
    await world.write('db', 2, 'second db');
    await waitForRequest(pod, 1);
    await run(keeper);
    expect(await pod.read('db', 2)).toBe('second db');
    expect(events).toMatchObject([
      { event: 'passed', secrets: [{ ver: 1 }, { ver: 1 }], plan: 1 },
      { event: 'passed', secrets: [{ name: 'db', ver: 2 }], plan: 1 },
    ]);
  });

  test('works beside a replica with the same key and a keeper with another key', async () => {
    const pods = await Promise.all(['a', 'b', 'c'].map((name) => addPod(`together-${name}`)));
    const keepers = [one, one, two].map((identity) =>
      createKeeper(limitTo(pods, world.client(identity)), { keeperId: identity.id }),
    );
    await Promise.all(keepers.map((keeper) => run(keeper, 2)));
    for (const pod of pods) {
      expect(await pod.read('api')).toBe('first api');
      pod[Symbol.dispose]();
    }
    expect(new Set(events.map(({ event }) => event))).toEqual(new Set(['passed']));
  });

  test('serves a new pod although the secret is rewritten before every pass', async () => {
    using pod = await addPod('orders-2');
    const service = limitTo([pod]);
    let version = 0;
    const passKeys: Service['passKeys'] = async (options) => {
      version = options.keys.find(({ secret }) => secret === 'db')!.ver;
      await world.write('db', version + 1, 'newer');
      await service.passKeys(options);
    };
    await using keeper = createKeeper({ ...service, passKeys });
    await run(keeper);
    expect(events).toMatchObject([{ event: 'passed' }]);
    expect(await pod.read('db', version)).toMatch(/ db$/);
  });
});

describe('a keeper with a service that says what a test chooses', () => {
  let requests: KeyRequest[];
  let passes: PassKeysOptions[];
  let refusals: string[];
  let opened: FileKey[];
  let service: Service;

  beforeEach(() => {
    [requests, passes, refusals, opened] = [[], [], [], []];
    service = {
      keyRequests: async () => requests,
      readFileKey: async (secret) => {
        opened.push(await client.readFileKey(secret));
        return opened.at(-1)!;
      },
      passKeys: async (options) => void passes.push(options),
      refuseKeys: async ({ to, reason }) => void refusals.push(`${to.pod.name} ${reason}`),
    };
  });

  /** Creates a pod in the cluster, and a request of the service for it. */
  function addPod(name = 'orders', admit: Partial<AdmitOptions> = {}, request: Partial<KeyRequest> = {}): TestPod {
    const uid = randomUUID();
    const keyset = verifyKeyset(agent.keyset!);
    const pod = { name, uid, serviceAccount: 'orders' };
    requests.push({ pod, keyset, secrets: [{ name: 'api', ver: 1 }], once: [], ...request });
    return cluster.admitPod({ name, uid, key: agent.id, ...admit });
  }

  describe('plans', () => {
    test('signs the plan of the binding in the cluster, even if the service does not ask for one', async () => {
      addPod('orders', {}, { needsPlan: false });
      await run(createKeeper(service));
      expect(passes).toMatchObject([
        { keys: [{ secret: 'api' }], plan: { generation: 1, delivery: { files: [{ path: 'db' }, { path: 'api' }] } } },
      ]);
    });

    test('answers a request for a plan alone with the current generation', async () => {
      addPod('orders', {}, { secrets: [], needsPlan: true });
      const keeper = createKeeper({ ...service, keyRequests: async (_, options) => (options?.plans ? requests : []) });
      await run(keeper);
      putBinding({ delivery: { waitTimeout: '90s' } }, { generation: 2 });
      await run(keeper);
      expect(passes).toMatchObject([
        { keys: [], plan: { generation: 1 } },
        { keys: [], plan: { generation: 2, delivery: { wait_timeout_seconds: 90 } } },
      ]);
    });

    test('sends an older agent keys without a plan, and warns about it once', async () => {
      addPod('old', { understandsPlans: false, derivedKeepers: [] }, { needsPlan: true });
      const keeper = createKeeper(service);
      await run(keeper, 2);
      requests = [{ ...requests[0]!, secrets: [] }];
      await run(keeper);
      expect(passes.map(({ keys, plan }) => [keys.length, plan])).toEqual([
        [1, undefined],
        [1, undefined],
      ]);
      expect(events.filter(({ event }) => event === 'warning')).toMatchObject([
        { says: expect.stringContaining('older release') },
      ]);
    });

    test('does not fall back to passing keys alone when the service cannot carry the plan', async () => {
      addPod();
      const passKeys: Service['passKeys'] = async (options) => {
        if (options.plan !== undefined) throw new ProblemError('unavailable', { reason: 'plans_not_supported' });
        passes.push(options);
      };
      await run(createKeeper({ ...service, passKeys }), 3);
      expect({ passes, refusals }).toEqual({ passes: [], refusals: [] });
      expect(events).toMatchObject([{ event: 'failed', error: { reason: 'plans_not_supported' } }]);
    });

    test('trusts the service and signs no plan without a cluster', async () => {
      addPod('orders', { key: stranger.id });
      await run(createKeeper(service, { witness: undefined }));
      expect(passes.map(({ keys, plan }) => [keys.length, plan])).toEqual([[1, undefined]]);
    });
  });

  describe('refusals', () => {
    test.each<{ name: string; admit?: Partial<AdmitOptions>; spec?: object; reason: string }>([
      { name: 'a key that the agent did not log', admit: { key: stranger.id }, reason: 'key_not_logged' },
      { name: 'a pod that does not exist', admit: { name: 'other' }, reason: 'pod_gone' },
      {
        name: 'a secret that is not in the binding',
        spec: { secrets: [{ name: 'db', keys: ['a'] }] },
        reason: 'not_opened',
      },
      {
        name: 'a secret that the binding says opens once',
        spec: { secrets: [{ name: 'api', keys: ['a'], opens: 'Once' }] },
        reason: 'not_opened',
      },
      {
        name: 'a version whose writer is not listed',
        spec: { writers: { identities: [{ name: 'ben', thumbprint: stranger.id, secrets: ['*'] }] } },
        reason: 'writer_not_listed',
      },
    ])('passes nothing for $name', async ({ admit, spec, reason }) => {
      putBinding(spec);
      addPod('orders', admit);
      await run(createKeeper(service), 2);
      expect({ passes, refusals }).toEqual({ passes: [], refusals: [`orders ${reason}`] });
    });

    test('passes no version that is older than one it has seen', async () => {
      addPod();
      const reader = world.client(one, { versions: new Map([['k8s/shop/orders-db/api', 7]]) });
      await run(createKeeper({ ...service, readFileKey: (secret) => reader.readFileKey(secret) }), 2);
      expect({ passes, refusals }).toEqual({ passes: [], refusals: ['orders version_older'] });
    });

    test('pauses between attempts, logs the second refusal only, and serves the pod once it is right', async () => {
      addPod('orders', { key: stranger.id });
      const keeper = createKeeper(service);
      await run(keeper);
      await keeper.poll();
      await keeper.settle();
      expect(events).toEqual([]);
      await run(keeper, 2);
      cluster.admitPod({ ...requests[0]!.pod, key: agent.id });
      await run(keeper);
      expect(events).toMatchObject([{ event: 'refused', reason: 'key_not_logged' }, { event: 'passed' }]);
    });

    test('passes nothing to a pod that trusts another keeper only, and leaves its request to that keeper', async () => {
      addPod('orders', { derivedKeepers: [two.id] });
      await run(createKeeper(service), 3);
      expect({ passes, refusals }).toEqual({ passes: [], refusals: [] });
      expect(events).toMatchObject([{ event: 'skipped', says: expect.stringContaining(two.id) }]);
    });
  });

  describe('pods whose logs cannot be read', () => {
    const names = Array.from({ length: 20 }, (_, index) => `unreachable-${index}`);
    const isBadLog = (path: string): boolean => /unreachable-\d+\/log/.test(path);

    test('are refused with the cause, while the other pods are served', async () => {
      for (const name of [...names, 'healthy']) addPod(name);
      const read: ReadApi = async (path) => {
        if (isBadLog(path)) throw new KeeperError('unavailable', 'the API server returned 500');
        return cluster.read(path);
      };
      await run(createKeeper(service, {}, read), 2);
      expect(new Set(passes.map(({ to }) => to.pod.name))).toEqual(new Set(['healthy']));
      expect(refusals.toSorted()).toEqual(names.map((name) => `${name} key_not_logged`).toSorted());
      expect(events.find(({ event }) => event === 'refused')).toMatchObject({ says: expect.stringContaining('500') });
    });

    test('do not hold up a pod that arrives while their logs hang, and are not read twice', async () => {
      for (const name of names) addPod(name);
      const [release, served] = [Promise.withResolvers<undefined>(), Promise.withResolvers<string>()];
      let hanging = 0;
      const read: ReadApi = (path) => {
        if (!isBadLog(path)) return cluster.read(path);
        hanging += 1;
        return release.promise;
      };
      const keeper = createKeeper({ ...service, passKeys: async ({ to }) => served.resolve(to.pod.name) }, {}, read);
      await keeper.poll();
      addPod('healthy');
      await keeper.poll();
      expect(await served.promise).toBe('healthy');
      release.resolve(undefined);
      await keeper.settle();
      expect(hanging).toBe(names.length);
    });
  });

  describe('the binding', () => {
    test.each([
      { name: 'does not list the key', change: () => putBinding({ keepers: [{ name: 'two', thumbprint: two.id }] }) },
      { name: 'is being deleted', change: () => putBinding({}, { deletionTimestamp: '2026-01-02T00:00:00Z' }) },
      { name: 'does not exist', change: () => cluster.texts.delete(bindingPath) },
    ])('fails every poll while it $name, even if no pod waits', async ({ change }) => {
      const keeper = createKeeper(service);
      await run(keeper);
      change();
      await expect(run(keeper)).rejects.toMatchObject({ kind: 'denied' });
      await expect(keeper.poll()).rejects.toMatchObject({ kind: 'denied' });
    });

    test('is read again after a slow verification, so that a removed writer is not served', async () => {
      addPod();
      const read: ReadApi = (path) => {
        if (path.includes('/log')) putBinding({ writers: {} }, { generation: 2 });
        return cluster.read(path);
      };
      await run(createKeeper(service, {}, read));
      expect(passes).toEqual([]);
    });

    test('is refused if it is older than one read before, unless it was recreated', async () => {
      const keeper = createKeeper(service);
      putBinding({}, { generation: 2 });
      await run(keeper);
      putBinding();
      await expect(run(keeper)).rejects.toThrow('older generation');
      putBinding({}, { uid: 'recreated' });
      await expect(run(keeper)).resolves.toBeUndefined();
    });
  });

  test('opens a key once for pods that start together, and erases it when no pod waits for it', async () => {
    for (const name of ['a', 'b', 'c']) addPod(name);
    const keeper = createKeeper(service);
    await run(keeper);
    expect([passes.length, opened.length]).toEqual([3, 1]);
    expect(opened[0]!.bytes.expose()).toHaveLength(32);
    requests = [];
    await run(keeper);
    expect(() => opened[0]!.bytes.expose()).toThrow(/./);
  });
});
