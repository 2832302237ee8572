/**
 * Stops the API server for a minute. Running pods carry on, writes that need a TokenReview fail, and the service
 * recovers by itself.
 * @module
 */
import { setTimeout as pause } from 'node:timers/promises';
import { ownClusterStep } from '../run/own-cluster-step.ts';
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import {
  writeOrThrow,
  waitForPassword,
  readerWorkload,
  listRunningPods,
  write,
  writeCommand,
} from '../run/workloads.ts';
import { ci, demandSameServer, other, service, shop, buildWrite, writers } from './outages.ts';

const outageMilliseconds = 60_000;
/** How long the service caches the result of a TokenReview. */
const reviewMilliseconds = 10_000;

const readLease = (world: World): { readonly holder: string; readonly renewed: string } => {
  const { spec } = world.read(`lease letterlock-controller -n ${service}`) as {
    readonly spec: { readonly holderIdentity: string; readonly renewTime: string };
  };
  return { holder: spec.holderIdentity, renewed: spec.renewTime };
};

const getAppContainer = (world: World, namespace: string, pod: string): string =>
  world.kubectl(`-n ${namespace} get ${pod} -o jsonpath={.status.containerStatuses[?(@.name=="app")].containerID}`);

const readCommand = ['cat', '/run/letterlock/db/password'];
const socketCommand = [
  'curl',
  '-s',
  '-w',
  '%{http_code}',
  '-o',
  '/dev/null',
  '--unix-socket',
  '/run/letterlock/agent.sock',
  'http://localhost/v1/secrets/orders-db/db',
];

/** Writes from inside a container without going through the API server, and returns the HTTP status. */
function writeInside(world: World, container: string, password: string): string {
  const { words, input } = writeCommand({ to: shop, password });
  return world.runInContainer(container, words, { input }).slice(-3);
}

async function outage(world: World): Promise<void> {
  const readerContainers = listRunningPods(world, shop).map((pod) => getAppContainer(world, shop, pod));
  const writer = getAppContainer(world, ci, `pod/${writers[shop]}`);
  const server = world.kubectl(`-n ${service} get pod letterlock-server-0 -o jsonpath={.status.podIP}`);
  const every = (failure: string, predicate: (container: string) => boolean): Promise<void> =>
    world.eventually(failure, () => readerContainers.every(predicate), 30);
  const has = (password: string) => (container: string) => world.runInContainer(container, readCommand) === password;

  writeOrThrow(world, buildWrite(shop, 'before-outage'));
  await every('the write did not arrive', has('before-outage'));
  const started = Date.now();
  world.stop('kube-apiserver');
  try {
    if (world.tryKubectl('get nodes --request-timeout=2s').status === 0)
      throw new Error('The API server still responds');
    // The token's review is still cached, so neither this write nor the reads after it need the API server.
    if (Date.now() - started < reviewMilliseconds / 2) {
      const status = writeInside(world, writer, 'in-outage');
      if (status !== '201') throw new Error(`A write with a cached TokenReview returned ${status}`);
      await every('an update did not arrive without the API server', has('in-outage'));
    } else world.note('the machine was too slow to write before the cached TokenReview expired');
    await every(
      "an agent's socket did not return the secret",
      (container) => world.runInContainer(container, socketCommand) === '200',
    );

    await pause(Math.max(0, started + outageMilliseconds - Date.now()));
    const late = writeInside(world, writer, 'unreviewed');
    if (late !== '503') throw new Error(`A write whose token could not be reviewed returned ${late}`);
    for (const container of readerContainers) {
      const found = world.runInContainer(container, readCommand);
      if (found === 'unreviewed' || found === '') throw new Error(`A reader has ${JSON.stringify(found)}`);
      if (world.runInContainer(container, socketCommand) !== '200')
        throw new Error("An agent's socket did not return the secret");
    }
    // Send the request from a pod, because the chart's NetworkPolicy opens this port only to pods.
    const curl = `curl -s --max-time 5 -w %{http_code} -o /dev/null http://${server}:9090/readyz`;
    const status = world.runInContainer(writer, curl.split(' '));
    if (status !== '200') throw new Error(`The server's /readyz returned ${status}`);
    world.note(`the API server was down for ${Math.round((Date.now() - started) / 1000)} s`);
  } finally {
    await world.start('kube-apiserver');
  }
}

export const steps: readonly Step[] = [
  ownClusterStep({
    title: 'while the API server is down, pods still read their secrets and writes that need a TokenReview fail',
    run: outage,
  }),
  ownClusterStep({
    title: 'after the API server returns, the same server renews the Lease',
    async run(world) {
      const { renewed } = readLease(world);
      await world.eventually('the Lease was not renewed', () => {
        const now = readLease(world);
        return now.holder === 'letterlock-server-0' && now.renewed !== renewed;
      });
    },
  }),
  ownClusterStep({
    title: 'after the API server returns, the nodes are Ready and the server has not restarted',
    run(world) {
      world.kubectl('wait --for=condition=Ready node --all --timeout=100s', { seconds: 110 });
      demandSameServer(world);
    },
  }),
  ownClusterStep({
    title: 'after the API server returns, the watches resume and a new binding becomes Ready',
    async run(world) {
      const binding = {
        apiVersion: 'letterlock.dev/v1alpha1',
        kind: 'SecretBinding',
        metadata: { name: 'afterwards', namespace: other },
        spec: { workload: { serviceAccountNames: ['late'] }, secrets: [{ name: 'db', keys: ['password'] }] },
      };
      world.apply([binding]);
      await world.eventually(
        'the binding was not reconciled',
        () =>
          world.tryKubectl(`-n ${other} wait --for=condition=Ready secretbinding/afterwards --timeout=2s`).status === 0,
        80,
      );
      world.kubectl(`-n ${other} delete secretbinding afterwards --timeout=30s`);
    },
  }),
  ownClusterStep({
    title: 'after the API server returns, writes succeed and new pods get their files without any agent restarting',
    async run(world) {
      await world.eventually('the write was refused', () =>
        write(world, buildWrite(shop, 'after-outage')).stdout.endsWith(' 201'),
      );
      world.apply([readerWorkload(await world.image('app'), shop, { replicas: 4 })]);
      await waitForPassword(world, { namespace: shop, count: 4, password: 'after-outage', seconds: 90 });
      const path = '{.items[*].status.initContainerStatuses[*].restartCount}';
      const restarts = world.kubectl(`-n ${shop} get pods -l app=orders -o jsonpath=${path}`);
      if (restarts !== '0 0 0 0') throw new Error(`The agents' restart counts are ${restarts}`);
      demandSameServer(world);
    },
  }),
];
