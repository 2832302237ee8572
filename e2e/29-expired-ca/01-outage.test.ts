/**
 * Stops every server until the workload CA has expired. After the unseal the servers distrust their clocks, and pods must
 * get their secrets all the same. The pods run the agent of an earlier release, if this clone can build it.
 * @module
 */
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import {
  admins,
  checkShares,
  createDurableValues,
  demandAsAdmin,
  helm,
  initialise,
  listPods,
  namespaceFlag,
  servers,
  waitForServers,
} from '../04-durable/installation.ts';
import { checkNewPodReads, ci, objects, shop, waitForReaders, writePassword } from '../04-durable/workloads.ts';
import { buildReleasedImages, releasedCommit, skipReason } from '../22-released-agents/released.ts';
import { readImageDigest } from '../run/build-image.ts';
import { imageValues, namespaceObject, waitForWebhookTrust } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { write } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { backdateClockRecord } from './long-outage.ts';

/** The shortest lifetimes that the server accepts. */
const ca = { leafTTL: '2m', authorityTTL: '3m', renewBefore: '2m30s', overlap: '30s' } as const;
let agent: object | undefined;
let unsealedAt = 0;

function noteRecovery(world: World): void {
  world.note(`${((Date.now() - unsealedAt) / 1000).toFixed(1)} s after the unseal`);
}

/** Returns when the last CA in the published trust bundle expires, in milliseconds. */
function readLastExpiry(world: World): number {
  const jws = world.kubectl(`-n ${shop} get configmap letterlock-trust -o jsonpath={.data.bundle\\.jws}`);
  const { certs } = JSON.parse(Buffer.from(jws.split('.')[1]!, 'base64url').toString()) as { readonly certs: string[] };
  return Math.max(...certs.map((der) => new X509Certificate(Buffer.from(der, 'base64url')).validToDate.getTime()));
}

async function waitForLogs(world: World, text: string): Promise<void> {
  const hasLogged = (pod: string): boolean => world.tryKubectl(`${namespaceFlag} logs ${pod}`).stdout.includes(text);
  await world.eventually(`not every server logged ${text}`, () => servers.every(hasLogged), 120);
}

export const steps: readonly Step[] = [
  {
    title: `the agent of ${releasedCommit} is built from Git history`,
    seconds: 240,
    skipReason,
    run(world) {
      const { image, file } = buildReleasedImages().agent;
      world.importImage(file);
      agent = { image: imageValues(image), formerDigests: [readImageDigest(file)] };
    },
  },
  {
    title: 'a durable installation with a three-minute CA delivers a canary',
    seconds: 420,
    async run(world) {
      const image = await world.image('app');
      helm(world, 'install --take-ownership', { ...(await createDurableValues(world)), ca, ...(agent && { agent }) });
      await waitForLogs(world, '"state":"uninitialised"');
      const fingerprint = await initialise(world);
      await waitForServers(world);
      await checkShares(world, fingerprint);
      const digest = await world.imageDigest('server');
      for (const admin of admins) await demandAsAdmin(world, admin, `trust cluster --image ${digest}`);
      await waitForWebhookTrust(world);
      world.apply([namespaceObject(shop), namespaceObject(ci)]);
      world.apply(objects(image));
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=120s`, { seconds: 125 });
      await writePassword(world, 'canary');
      await waitForReaders(world, 'canary');
    },
  },
  {
    title: 'the servers stay stopped until every CA has expired, and running pods retain their files',
    seconds: 330,
    async run(world) {
      world.kubectl(`${namespaceFlag} scale statefulset/letterlock-server --replicas=0`);
      await world.eventually('the servers did not stop', () => listPods(world, 'server').length === 0, 90);
      await backdateClockRecord(world, 100 * 86_400);
      await pause(Math.max(0, readLastExpiry(world) - Date.now()) + 1000);
      await waitForReaders(world, 'canary');
    },
  },
  {
    title: 'after the unseal, the servers distrust their clocks, extend the CA and become Ready',
    seconds: 240,
    async run(world) {
      world.kubectl(`${namespaceFlag} scale statefulset/letterlock-server --replicas=${servers.length}`);
      await waitForLogs(world, 'clock may be wrong');
      assert.ok(readLastExpiry(world) < Date.now());
      await demandAsAdmin(world, 'ben', 'unseal', { status: 6 });
      await demandAsAdmin(world, 'carla', 'unseal');
      unsealedAt = Date.now();
      await waitForServers(world);
      const logs = servers.map((pod) => world.kubectl(`${namespaceFlag} logs ${pod}`)).join('');
      assert.match(logs, /Extended the workload CA/);
      assert.doesNotMatch(logs, /Rotated the workload CAs|trusted again/);
      noteRecovery(world);
    },
  },
  {
    title: 'a new pod reads the canary',
    async run(world) {
      await checkNewPodReads(world, 'after-the-outage', 'canary');
      noteRecovery(world);
    },
  },
  {
    title: 'the agents that ran throughout the outage write and receive a new value',
    seconds: 300,
    async run(world) {
      const password = 'after-the-outage';
      // These agents must wait until the kubelet updates the trust bundle in their volume.
      const isWritten = (): boolean =>
        write(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password }).stdout.endsWith(' 201');
      await world.eventually('no write succeeded', isWritten, 180);
      await waitForReaders(world, password);
      noteRecovery(world);
    },
  },
];
