/** Delivers secrets that the service cannot read, with two keepers running, with one, and with none. @module */
import { asPerson, readBindingFileKey, readKeyId, scaleKeeper } from '../run/keepers.ts';
import { ownClusterStep } from '../run/own-cluster-step.ts';
import { searchMemory } from '../run/search-memory.ts';
import type { Step } from '../run/story.ts';
import { waitForPassword, readPassword, readerPod, readerWorkload, readingJob } from '../run/workloads.ts';
import { checkChangedPodRefused } from './changed-pod.ts';
import { keepers, keeping, scaleOrders, serviceNamespace, shop, writePassword } from './tenant.ts';

const password = 'only-for-pods';

export const steps: readonly Step[] = [
  {
    title: "a secret that a person encrypts to the binding's keepers reaches three pods",
    async run(world) {
      await writePassword(world, password);
      await scaleOrders(world, 3);
      await waitForPassword(world, { namespace: shop, count: 3, password, seconds: 90 });
    },
  },
  {
    title: 'a Job and a StatefulSet get the secret through the keepers',
    async run(world) {
      const image = await world.image('app');
      world.apply([
        readingJob(image, shop, 'migrate'),
        readerWorkload(image, shop, { kind: 'StatefulSet', name: 'ledger', replicas: 2 }),
      ]);
      world.kubectl(`-n ${shop} wait --for=condition=Complete job/migrate --timeout=80s`, { seconds: 90 });
      const output = world.kubectl(`-n ${shop} logs job/migrate -c app`);
      if (output !== password) throw new Error(`The Job read ${output}`);
      await waitForPassword(world, { namespace: shop, app: 'ledger', count: 2, password });
    },
  },
  {
    title: 'while no keeper runs, new pods wait with the reason AwaitingKeeper and running pods stay Ready',
    async run(world) {
      for (const name of keepers) scaleKeeper(world, name, 0);
      await scaleOrders(world, 5);
      await world.eventually('no SecretRecipient had the phase AwaitingKeeper', () =>
        world.kubectl(`-n ${shop} get lsr -o jsonpath={.items[*].status.phase}`).includes('AwaitingKeeper'),
      );
      const events = `-n ${shop} get events --field-selector reason=AwaitingKeeper -o name`;
      await world.eventually('no AwaitingKeeper event appeared', () => world.kubectl(events) !== '');
      const ready = world.kubectl(`-n ${shop} get deployment orders -o jsonpath={.status.readyReplicas}`);
      if (ready !== '3') throw new Error(`${ready} replicas are ready`);
    },
  },
  {
    title: 'the waiting pods get the secret as soon as one of the two keepers returns',
    async run(world) {
      scaleKeeper(world, keepers[1], 1);
      await waitForPassword(world, { namespace: shop, count: 5, password, seconds: 90 });
    },
  },
  {
    title: 'a version written during a rolling update reaches every pod',
    async run(world) {
      scaleKeeper(world, keepers[0], 1);
      world.kubectl(`-n ${shop} rollout restart deployment/orders`);
      await writePassword(world, 'second');
      world.kubectl(`-n ${shop} rollout status deployment/orders --timeout=120s`, { seconds: 130 });
      await waitForPassword(world, { namespace: shop, count: 5, password: 'second' });
    },
  },
  ownClusterStep({
    title: "the server's memory contains neither the secret nor its key",
    async run(world) {
      const path = '{.status.containerStatuses[0].containerID}';
      const id = world.kubectl(`-n ${serviceNamespace} get pod letterlock-server-0 -o jsonpath=${path}`);
      const known = `k8s/${shop}/orders-db/db`;
      const found = searchMemory(id.replace('containerd://', ''), {
        secret: 'only-for-pods',
        key: await readBindingFileKey(world, keeping, keepers[0]),
        known,
      });
      if (found.join() !== 'known')
        throw new Error(
          `Expected only the secret's path in the server's memory, found: ${found.join(', ') || 'nothing'}`,
        );
    },
  }),
  {
    title: 'the keepers refuse a pod that was changed during admission, and their log names the change',
    isRow: true,
    skipReason: ({ isOwnCluster }) =>
      isOwnCluster ? undefined : 'the cluster may not support MutatingAdmissionPolicy',
    run: checkChangedPodRefused,
  },
  {
    title: 'a one-time secret is encrypted directly to the pod that is waiting for it',
    async run(world) {
      const spec = {
        keyHeldBy: 'Pod',
        workload: { serviceAccountNames: ['orders'], podSelector: { matchLabels: { app: 'once' } } },
        secrets: [{ name: 'db', keys: ['password'], opens: 'Once' }],
        writers: { identities: [{ name: 'person', thumbprint: readKeyId(world, 'person'), secrets: ['*'] }] },
      };
      const annotations = { 'letterlock.dev/inject': 'true', 'letterlock.dev/binding': 'once' };
      const pod = readerPod(await world.image('app'), shop, 'once') as { readonly metadata: object };
      world.apply([
        {
          apiVersion: 'letterlock.dev/v1alpha1',
          kind: 'SecretBinding',
          metadata: { name: 'once', namespace: shop },
          spec,
        },
      ]);
      world.kubectl(`-n ${shop} wait --for=condition=Accepted secretbinding/once --timeout=40s`);
      world.apply([{ ...pod, metadata: { ...pod.metadata, labels: { app: 'once' }, annotations } }]);
      // This is a bare pod, so the writer has no template to compare it with.
      const words = `secret write db --binding ${shop}/once --from-env-file - --wait-for-pods --without-template`;
      await asPerson(world, serviceNamespace, words, 'password=for-one\n');
      await world.eventually(
        'the pod did not get the one-time secret',
        () => readPassword(world, shop, 'once') === 'for-one',
      );
    },
  },
  {
    title: 'a person outside the cluster writes and reads a secret of a binding with keyHeldBy: Reader',
    async run(world) {
      const id = readKeyId(world, 'person');
      const spec = {
        keyHeldBy: 'Reader',
        recipients: [{ name: 'person', thumbprint: id }],
        secrets: [{ name: 'report', keys: ['token'] }],
        writers: { identities: [{ name: 'person', thumbprint: id, secrets: ['*'] }] },
      };
      const metadata = { name: 'reports', namespace: shop };
      world.apply([{ apiVersion: 'letterlock.dev/v1alpha1', kind: 'SecretBinding', metadata, spec }]);
      const binding = `--binding ${shop}/reports`;
      await world.eventually('no write to the new binding succeeded', async () => {
        try {
          await asPerson(
            world,
            serviceNamespace,
            `secret write report ${binding} --from-env-file -`,
            'token=for-people\n',
          );
          return true;
        } catch {
          return false;
        }
      });
      const output = await asPerson(world, serviceNamespace, `secret read report ${binding}`);
      if (output.trim() !== 'for-people') throw new Error(`The reader read ${output}`);
    },
  },
];
