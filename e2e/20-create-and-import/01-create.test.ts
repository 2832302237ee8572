/** A namespace admin creates secrets, and adds a key to a binding whose pods use `envFrom`. @module */
import assert from 'node:assert/strict';
import { installSteps } from '../run/install-steps.ts';
import { namespaceObject, prepareValues } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { account } from '../run/workloads.ts';
import { apply, buildPod, buildSpec, getUser, runInPod, service, shop, store } from './tenant.ts';

const createOrders =
  'letterlock create secret orders-db --service-account orders --from-literal user=a,b=c --generate password:32';

export const steps: readonly Step[] = [
  ...installSteps(service, async (world, namespace) => ({
    ...(await prepareValues(world, namespace)),
    publisher: { enabled: true },
  })),
  {
    title: 'a namespace admin gets from nothing to a running pod with one command and one kubectl apply',
    async run(world) {
      world.apply([namespaceObject(shop), namespaceObject(store)]);
      const { status, stdout, stderr } = getUser(world).tryKubectl(createOrders);
      assert.equal(status, 0, stderr);
      assert.equal(stdout, 'secretbinding.letterlock.dev/orders-db created\n');
      assert.match(stderr, /Created your key [^]*ServiceAccount orders does not exist yet/);
      apply(world, account(shop, 'orders'), buildPod('orders', buildSpec(await world.image('app'), 'orders')));
      assert.match(runInPod(world, 'orders', 'cd /run/letterlock/orders-db; cat user password'), /^a,b=c\w{32}$/);
    },
  },
  {
    title: 'create secret replaces neither an existing value nor, without its option, a retained one',
    run(world) {
      const user = getUser(world);
      assert.match(user.tryKubectl(createOrders).stderr, /already has version 1/);
      user.kubectl('delete secretbinding orders-db');
      assert.match(user.tryKubectl(createOrders).stderr, /retains the values of a deleted binding/);
      assert.equal(user.kubectl('get secretbindings -o name'), '');
      assert.match(user.tryKubectl(`${createOrders} --replace-retained`).stderr, /Wrote version 2/);
    },
  },
  {
    title: 'a binding from a dry run receives its value later, and --readable lets the user read it',
    run(world) {
      const user = getUser(world);
      const create =
        'letterlock create secret generic pg --service-account pg --as-secret pg-auth --generate on:32 --readable';
      user.kubectl(`${create} --dry-run=server`);
      user.kubectl('create -f -', { input: user.kubectl(`${create} --dry-run=client -o yaml`) });
      assert.equal(user.kubectl(create), 'secretbinding.letterlock.dev/pg unchanged\n');
      assert.match(user.kubectl(`letterlock secret read pg --binding ${shop}/pg`), /^\w{32}$/);
    },
  },
  {
    title: 'after a key is added, new pods with envFrom, a volume or default files start, and the bindings stay Ready',
    seconds: 240,
    async run(world) {
      const [user, image] = [getUser(world), await world.image('app')];
      const patch = JSON.stringify([{ op: 'add', path: '/spec/secrets/0/keys/-', value: 'TOKEN' }]);
      user.kubectl(['patch', 'secretbinding/pg', 'secretbinding/orders-db', '--type=json', '-p', patch]);
      user.kubectl('wait --for=condition=Ready secretbinding/pg secretbinding/orders-db');
      const spec = buildSpec(
        image,
        'pg',
        { envFrom: [{ secretRef: { name: 'pg-auth' } }], volumeMounts: [{ name: 'auth', mountPath: '/auth' }] },
        { volumes: [{ name: 'auth', secret: { secretName: 'pg-auth' } }] },
      );
      const script = 'echo ${#on} ${TOKEN-unset} $(ls /auth)';
      apply(world, account(shop, 'pg'), buildPod('before', spec), buildPod('files', buildSpec(image, 'orders')));
      assert.equal(runInPod(world, 'before', script), '32 unset on\n');
      assert.equal(runInPod(world, 'files', 'ls /run/letterlock/orders-db'), 'password\nuser\n');
      user.kubectl('wait --for=condition=Populated=False secretbinding/pg --timeout=40s');
      user.kubectl('wait --for=condition=Ready secretbinding/pg --timeout=0s');

      user.kubectl(`letterlock secret update pg --binding ${shop}/pg --from-literal TOKEN=added`);
      apply(world, buildPod('after', spec));
      assert.equal(runInPod(world, 'after', script), '32 added TOKEN on\n');
    },
  },
];
