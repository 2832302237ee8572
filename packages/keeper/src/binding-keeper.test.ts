import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { createIdentity, type FileKey, type KeyRequest, type LetterlockClient } from '@letterlock/client';
import { KeptBinding, keptBinding, type KeptPod } from '@letterlock/client/testing/kept-binding';
import { verifyKeyset } from '@letterlock/crypto';
import { FakeApiServer, replicaSet, testPins } from './testing/fake-api-server.ts';
import { BindingKeeper, type BindingKeeperOptions, type KeeperEvent } from './binding-keeper.ts';
import { ClusterWitness } from './verification/cluster-witness.ts';

const [one, two, thief] = [createIdentity(), createIdentity(), createIdentity()];
const secrets = ['db', 'api'];
let world: KeptBinding;
let client: LetterlockClient;
let cluster: FakeApiServer;
let told: KeeperEvent[];
let milliseconds: number;

beforeAll(async () => {
  world = await KeptBinding.start([one, two], secrets);
  client = world.client(one);
  for (const secret of secrets) await world.write(secret, 1, `first ${secret}`);
});
afterAll(() => world[Symbol.asyncDispose]());
beforeEach(() => {
  [cluster, told, milliseconds] = [new FakeApiServer(), [], 0];
  showBinding();
});

function showBinding(change: object = {}): void {
  const metadata = { namespace: keptBinding.namespace, name: keptBinding.binding };
  const spec = {
    keyHeldBy: 'Pod',
    keepers: [one, two].map(({ id }) => ({ name: 'keeper', thumbprint: id })),
    workload: { serviceAccountNames: ['orders'] },
    writers: { identities: [{ name: 'anna', thumbprint: world.writer.id, secrets: ['*'] }] },
    ...change,
  };
  cluster.putBinding({ metadata, spec } as never);
}

interface Shown {
  readonly keyId?: string;
  readonly image?: string;
  readonly agent?: object;
  readonly application?: object;
  readonly owners?: readonly object[];
}

/** The pod in the cluster, as the service injected it unless said otherwise. */
function show({ name, uid, identity }: Pick<KeptPod, 'name' | 'uid' | 'identity'>, change: Shown = {}): void {
  const pod = cluster.admitPod({ name, uid, key: change.keyId ?? identity.id, understandsPlans: false });
  if (change.image !== undefined) pod.status.initContainerStatuses[0]!.imageID = change.image;
  Object.assign(pod.metadata, { ownerReferences: change.owners ?? [replicaSet] });
  Object.assign(pod.spec.initContainers[0]!, change.agent);
  Object.assign(pod.spec.containers[0]!, change.application);
  cluster.updatePod(pod);
}

function keeperOf(change: Partial<BindingKeeperOptions> = {}): BindingKeeper {
  return new BindingKeeper({
    client,
    place: keptBinding,
    keeperId: one.id,
    witness: new ClusterWitness({ read: cluster.read, pins: async () => testPins }),
    tell: (event) => void told.push(event),
    milliseconds: () => milliseconds,
    ...change,
  });
}

/** Once its agent waits for so many keys. */
async function waits({ uid }: KeptPod, count = secrets.length): Promise<void> {
  const isWaiting = ({ pod, secrets: wanted }: KeyRequest): boolean => pod.uid === uid && wanted.length === count;
  while (!(await client.keyRequests(keptBinding)).some(isWaiting));
}

describe('a keeper', () => {
  test('passes on what a pod waits for, and each new version', async () => {
    using pod = await world.addPod('orders-1');
    await waits(pod);
    show(pod);
    using keeper = keeperOf();
    await keeper.look();
    expect(await Promise.all(secrets.map((secret) => pod.read(secret)))).toEqual(['first db', 'first api']);
    await world.write('db', 2, 'second db');
    await waits(pod, 1);
    cluster.asked.splice(0);
    await keeper.look();
    expect(await pod.read('db', 2)).toBe('second db');
    expect(told).toMatchObject([{ passed: [{ ver: 1 }, { ver: 1 }] }, { passed: [{ name: 'db', ver: 2 }] }]);
    // The log has named this key before.
    expect(cluster.asked.filter((path) => path.includes('/log'))).toEqual([]);
  });

  test('is not disturbed by another one that does the same', async () => {
    const pods = await Promise.all(['a', 'b', 'c'].map(async (name) => world.addPod(`together-${name}`)));
    for (const pod of pods) {
      await waits(pod);
      show(pod);
    }
    using first = keeperOf();
    using second = keeperOf({ client: world.client(two), keeperId: two.id });
    await Promise.all([first.look(), second.look()]);
    for (const pod of pods) expect(await pod.read('api')).toBe('first api');
  });

  test('goes on asking about a pod that may come right, and says at the second time why it waits', async () => {
    using pod = await world.addPod('orders-2');
    await waits(pod);
    show(pod, { keyId: thief.id });
    using keeper = keeperOf();
    await keeper.look();
    expect(told).toEqual([]);
    await keeper.look();
    expect(told).toEqual([]);
    milliseconds += 1000;
    await keeper.look();
    expect(told).toMatchObject([{ refused: { reason: 'key_not_logged' } }]);
    show(pod);
    milliseconds += 2000;
    await keeper.look();
    expect(await pod.read('api')).toBe('first api');
  });

  test('gives nothing once the binding does not list it', async () => {
    using pod = await world.addPod('orders-3');
    await waits(pod);
    show(pod);
    showBinding({ keepers: [{ name: 'other', thumbprint: two.id }] });
    using keeper = keeperOf();
    await expect(keeper.look()).rejects.toMatchObject({ kind: 'denied', message: expect.stringContaining('list') });
    await expect(pod.read('api')).rejects.toMatchObject({ code: 'not_found' });
  });
});

describe('a service that lies', () => {
  const pod = { name: 'victim', uid: '1f4a1c7e-2b39-4c52-9c0e-5a1f7d3e8b61', identity: createIdentity() };
  /** A request with a key of the service's own. */
  const stolen: KeyRequest = {
    pod: { name: pod.name, uid: pod.uid, serviceAccount: 'orders' },
    keyset: verifyKeyset(thief.keyset!),
    secrets: [{ name: 'api', ver: 1 }],
    once: [],
  };

  /** Looks twice at such a service. */
  async function look(change: Partial<BindingKeeperOptions> = {}, reader = client) {
    const passed: (readonly FileKey[])[] = [];
    const refused: string[] = [];
    const lying: BindingKeeperOptions['client'] = {
      keyRequests: async () => [stolen],
      readFileKey: (secret) => reader.readFileKey(secret),
      passKeys: async ({ keys }) => void passed.push(keys),
      refuseKeys: async ({ reason }) => void refused.push(reason),
    };
    using keeper = keeperOf({ client: lying, ...change });
    await keeper.look();
    milliseconds += 1000;
    await keeper.look();
    return { passed: passed.length, refused };
  }

  test.each<{
    readonly name: string;
    readonly shown: Shown | undefined;
    readonly binding?: object;
    readonly reason: string;
  }>([
    { name: 'a pod that exists', shown: {}, reason: 'key_not_logged' },
    { name: 'a pod that does not', shown: undefined, reason: 'pod_gone' },
    {
      name: 'a pod that the binding does not select',
      shown: { keyId: thief.id },
      binding: { workload: { serviceAccountNames: ['other'] } },
      reason: 'pod_not_selected',
    },
    {
      name: 'a pod with another agent',
      shown: { keyId: thief.id, image: `sha256:${'0'.repeat(64)}` },
      reason: 'agent_image',
    },
    {
      name: 'a pod whose agent runs something else',
      shown: { keyId: thief.id, agent: { command: ['x'] } },
      reason: 'agent_changed',
    },
    {
      name: 'a pod whose application it has changed',
      shown: { keyId: thief.id, application: { command: ['x'] } },
      reason: 'pod_changed',
    },
    { name: 'a pod that nobody has made', shown: { keyId: thief.id, owners: [] }, reason: 'template_unknown' },
    {
      name: 'a version of its own',
      shown: { keyId: thief.id },
      binding: { writers: { identities: [{ name: 'ben', thumbprint: thief.id, secrets: ['*'] }] } },
      reason: 'writer_not_listed',
    },
  ])('gets no key for $name', async ({ shown, binding, reason }) => {
    if (shown !== undefined) show(pod, shown);
    showBinding(binding);
    expect(await look()).toEqual({ passed: 0, refused: [reason] });
  });

  test('gets no key of an older version than the keeper has seen', async () => {
    show(pod, { keyId: thief.id });
    const reader = world.client(one, { versions: new Map([['k8s/shop/orders-db/api', 7]]) });
    expect(await look({}, reader)).toEqual({ passed: 0, refused: ['version_older'] });
  });

  test('is believed by a keeper that asks no cluster', async () => {
    expect(await look({ witness: undefined })).toEqual({ passed: 2, refused: [] });
  });
});
