/**
 * Upgrades a durable installation of commit 2488e399 that has data and running pods. A signed upgrade and a rollback
 * follow, and an unsigned upgrade that is reverted. Pods receive a canary secret throughout.
 * @module
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  checkShares,
  createDurableValues,
  demandAsAdmin,
  initialise,
  listPods,
  namespaceFlag,
  servers,
  serviceNamespace,
  waitForServers,
  type Server,
} from '../04-durable/installation.ts';
import { checkNewPodGetsKey, setUpKeeper } from '../04-durable/keeper.ts';
import { ci, objects, shop, waitForReaders, writePassword } from '../04-durable/workloads.ts';
import { buildReleasedImages, releasedCommit, releasedSource, skipReason } from '../22-released-agents/released.ts';
import { readImageDigest } from '../run/build-image.ts';
import { withForwards } from '../run/forward.ts';
import { namespaceObject, release, waitForWebhookTrust } from '../run/installation.ts';
import { readKeyId } from '../run/keepers.ts';
import type { Step } from '../run/story.ts';
import { waitForPassword } from '../run/workloads.ts';
import type { Outcome, World } from '../run/world.ts';
import {
  buildImageValues,
  buildReader,
  listAgentDigests,
  prepareUpgrade,
  restartAgents,
  rollOutWhileCreatingPods,
  signRelease,
  signRetiredRelease,
  toDigestValues,
} from './releases.ts';

let releasedAgent: ReturnType<typeof toDigestValues>;
let releasedServer: ReturnType<typeof toDigestValues>;
let base: object;
/** The values of release 2, which the unsigned upgrade starts from and is reverted to. */
let first: object;

async function signAsQuorum(world: World, words: string): Promise<void> {
  const file = `${words.split(' ')[1]}.signed`;
  for (const admin of ['anna', 'ben'] as const)
    await demandAsAdmin(world, admin, `${words} --file ${file}`, { pods: [servers[0]] });
}

/** Creates the pod `app`, and waits until it has the password. */
async function startReader(world: World, app: string, password: string): Promise<void> {
  world.apply([await buildReader(world, app)]);
  await waitForReader(world, app, password);
}

const waitForReader = (world: World, app: string, password: string): Promise<void> =>
  waitForPassword(world, { namespace: shop, app, count: 1, password, seconds: 90 });

function evict(world: World, pod: Server): Outcome {
  const input = JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } });
  return world.tryKubectl(`create --raw /api/v1/namespaces/${serviceNamespace}/pods/${pod}/eviction -f -`, { input });
}

/** Waits until a server's pod has been replaced by a Ready pod with the image of release 2. */
async function waitForReplacement(world: World, pod: Server, before: ReturnType<typeof listPods>): Promise<void> {
  const findPod = () => listPods(world, 'server').find(({ name }) => name === pod);
  const isReplaced = (): boolean => {
    const found = findPod();
    return found?.isReady === true && before.every(({ uid }) => uid !== found.uid);
  };
  await world.eventually(`${pod} was not replaced by a Ready pod`, isReplaced, 120);
  assert.ok(findPod()!.image.endsWith(await world.imageDigest('server')), `${pod} runs ${findPod()!.image}`);
}

const readPartition = (world: World): string =>
  world.kubectl(
    `${namespaceFlag} get sts letterlock-server -o jsonpath={.spec.updateStrategy.rollingUpdate.partition}`,
  );

const formatSecondsSince = (start: number): string => `${Math.round((performance.now() - start) / 1000)} s`;

const allSteps: readonly Step[] = [
  {
    title: `the chart and images of ${releasedCommit} are installed in durable mode, and pods receive the canary`,
    seconds: 600,
    async run(world) {
      const built = buildReleasedImages();
      for (const { file } of Object.values(built)) world.importImage(file);
      releasedServer = toDigestValues(built.server.image, readImageDigest(built.server.file));
      releasedAgent = toDigestValues(built.agent.image, readImageDigest(built.agent.file));
      // An earlier story may have left this CRD, which the upgrade could not adopt.
      world.kubectl('delete crd secretenvelopes.letterlock.dev --ignore-not-found');
      base = { ...(await createDurableValues(world)), attest: { images: [] } };
      const values = { ...base, image: releasedServer, agent: { image: releasedAgent } };
      writeFileSync(join(world.folder, 'released.json'), JSON.stringify(values));
      const words = `install ${release} ${releasedSource}/charts/letterlock ${namespaceFlag} --values released.json`;
      world.helm(`${words} --take-ownership --force-conflicts`, { seconds: 120 });
      const hasStarted = (pod: Server): boolean =>
        world.tryKubectl(`${namespaceFlag} logs ${pod}`).stdout.includes('"state":"uninitialised"');
      await world.eventually('not every server had started', () => servers.every(hasStarted), 180);
      const fingerprint = await initialise(world);
      await waitForServers(world);
      await checkShares(world, fingerprint);
      await waitForWebhookTrust(world);
      world.apply([namespaceObject(shop), namespaceObject(ci)]);
      world.apply(objects(await world.image('app')));
      await writePassword(world, 'canary');
      await waitForReaders(world, 'canary');
    },
  },
  {
    title:
      'the first upgrade retains the data and denies no pod, once a quorum has listed the new server image by hand',
    seconds: 600,
    async run(world) {
      world.letterlock('key generate --out release.key');
      const images = await buildImageValues(world, 2);
      first = { ...base, ...images, release: await signRelease(world, 2, releasedAgent.digest) };
      await signAsQuorum(world, `quorum images ${releasedServer.digest} ${images.image.digest}`);
      // The release key cannot be approved yet, so this one upgrade lists the old agent by hand too.
      const { repository, digest } = releasedAgent;
      const agent = { ...images.agent, formerImages: [`${repository}@${digest}`], formerDigests: [digest] };
      const words = prepareUpgrade(world, { ...first, agent });
      // The released servers close their webhook before they leave its Service.
      await rollOutWhileCreatingPods(world, words, { number: 2, password: 'canary', mayBeUnreachable: true });
    },
  },
  {
    title: 'a quorum approves the release key, and a keeper pins it',
    seconds: 240,
    async run(world) {
      const key = readKeyId(world, 'release');
      await signAsQuorum(world, `quorum release-key approve ${key}`);
      await setUpKeeper(world, 'kept', ['--release-key', key]);
      await startReader(world, 'first', 'canary');
    },
  },
  {
    title: 'a signed upgrade without formerImages needs no admin and refuses no pod',
    seconds: 600,
    async run(world) {
      const images = await buildImageValues(world, 3);
      const second = { ...base, ...images, release: await signRelease(world, 3, releasedAgent.digest) };
      await rollOutWhileCreatingPods(world, prepareUpgrade(world, second), { number: 3, password: 'canary' });
      await startReader(world, 'second', 'canary');
      assert.deepEqual(listAgentDigests(world, 'second'), [images.agent.image.digest]);
    },
  },
  {
    title: 'the keeper serves a pod of the new release without being changed',
    run: (world) => checkNewPodGetsKey(world, 'kept', 'kept'),
  },
  {
    title: 'the agents of both earlier releases enrol again after a restart, and receive updates',
    seconds: 240,
    async run(world) {
      await restartAgents(world, 'orders', 'first');
      await writePassword(world, 'upgraded');
      await waitForReaders(world, 'upgraded');
      await waitForReader(world, 'first', 'upgraded');
      assert.deepEqual(new Set(listAgentDigests(world, 'orders')), new Set([releasedAgent.digest]));
    },
  },
  {
    title: 'a rollback refuses no pod, and an agent of the later release still enrols',
    seconds: 600,
    async run(world) {
      await rollOutWhileCreatingPods(world, `rollback ${release} ${namespaceFlag}`, {
        number: 2,
        password: 'upgraded',
      });
      await restartAgents(world, 'second');
      await writePassword(world, 'rolled-back');
      await waitForReader(world, 'second', 'rolled-back');
    },
  },
  {
    title: 'an unsigned upgrade is paused at its first replica, and the metrics and doctor name the cause',
    seconds: 240,
    async run(world) {
      first = JSON.parse(world.helm(`get values ${release} ${namespaceFlag} -o json`)) as object;
      const started = performance.now();
      world.helm(prepareUpgrade(world, { ...first, ...(await buildImageValues(world, 3)) }), { seconds: 120 });
      await world.eventually('the rollout was not paused', () => readPartition(world) === '2', 90);
      world.note(`paused after ${formatSecondsSince(started)}`);
      await withForwards(world, { namespace: serviceNamespace, pods: [servers[0]], port: 9090 }, async ([place]) => {
        const metrics = await (await fetch(`http://${place}/metrics`)).text();
        assert.match(metrics, /^letterlock_upgrade_blocked\{reason="release_image"\} 1$/m);
      });
      const isRefused = (): boolean =>
        world.tryKubectl(`${namespaceFlag} logs ${servers[2]}`).stdout.includes('image_not_listed');
      await world.eventually('the new replica had not asked to be unsealed', isRefused, 90);
      const { status, stdout } = world.tryLetterlock('kubernetes doctor');
      assert.notEqual(status, 0);
      assert.match(stdout, /letterlock-server-2 .* release 2 does not list it/);
      world.note(/^.*server images.*$/m.exec(stdout)![0]);
    },
  },
  {
    title: 'while it is paused, an evicted or lost server returns with the old image, and the last one is protected',
    seconds: 360,
    async run(world) {
      const before = listPods(world, 'server');
      let started = performance.now();
      await world.eventually('the eviction was refused', () => evict(world, servers[1]).status === 0, 30);
      assert.match(evict(world, servers[0]).stderr, /disruption budget/);
      await waitForReplacement(world, servers[1], before);
      world.note(`an evicted server was back after ${formatSecondsSince(started)}`);
      started = performance.now();
      world.kubectl(`${namespaceFlag} delete pod ${servers[0]} --wait=false`);
      await waitForReplacement(world, servers[0], before);
      world.note(`a deleted server was back after ${formatSecondsSince(started)}`);
    },
  },
  {
    title: 'while it is paused, new pods get the old agent and the canary',
    async run(world) {
      const names = [1, 2, 3, 4].map((index) => ({ name: `paused-${index}` }));
      // Separate requests reach different replicas.
      for (const name of names) world.apply([await buildReader(world, 'paused', name)]);
      assert.deepEqual(new Set(listAgentDigests(world, 'paused')), new Set([await world.imageDigest('agent')]));
      await waitForPassword(world, { namespace: shop, app: 'paused', count: 4, password: 'rolled-back', seconds: 120 });
      const label = `${namespaceFlag} get pod ${servers[2]} -o jsonpath={.metadata.labels.letterlock\\.dev/mode}`;
      assert.equal(world.kubectl(label), 'durable-waiting');
      world.kubectl(`-n ${shop} delete pods -l app=paused --wait=false`);
    },
  },
  {
    title: 'reverting the values repairs the installation, and replaces only the blocked replica',
    seconds: 600,
    async run(world) {
      const listServing = () => listPods(world, 'server').map(({ uid }) => uid);
      const before = listServing().slice(0, 2);
      await rollOutWhileCreatingPods(world, prepareUpgrade(world, first), { number: 2, password: 'rolled-back' });
      assert.deepEqual(listServing().slice(0, 2), before);
      assert.equal(readPartition(world), '0');
      assert.equal(world.kubectl(`${namespaceFlag} get pods -l letterlock.dev/upgrade-paused -o name`), '');
    },
  },
  {
    title: 'an agent is refused once a quorum has raised the lowest number above its release',
    seconds: 240,
    async run(world) {
      // The pod then looks as if release 1 had injected it, which saves another rollout.
      world.kubectl(`-n ${shop} annotate --overwrite pod second letterlock-release=${await signRetiredRelease(world)}`);
      await signAsQuorum(world, 'quorum min-release 2');
      await restartAgents(world, 'second');
      const logs = `${namespaceFlag} logs -l app.kubernetes.io/component=server --tail=200`;
      await world.eventually('no server refused the agent of release 1', () =>
        world.kubectl(logs).includes('release 1 is below the lowest accepted number, 2'),
      );
      await writePassword(world, 'last');
      await waitForReader(world, 'first', 'last');
      await waitForReader(world, 'second', 'rolled-back');
    },
  },
];

export const steps: readonly Step[] = allSteps.map((step) => ({ ...step, skipReason }));
