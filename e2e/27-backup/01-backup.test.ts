/**
 * Takes a scheduled backup with a canary secret, and restores it three times: over newer data, after etcd has lost most
 * of its volumes, and after everything was removed and installed again.
 * @module
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  helm,
  listPods,
  members,
  namespaceFlag,
  servers,
  serviceNamespace,
  withValues,
} from '../04-durable/installation.ts';
import { checkNewPodReads, ci, shop, waitForReaders, writePassword } from '../04-durable/workloads.ts';
import { withForwards } from '../run/forward.ts';
import { imageValues, namespaceObject, prepareValues, waitForWebhookTrust } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { account, bindingObject, readerWorkload, writerPod } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { teardown } from './teardown.ts';

const replicas = 2;
const binding = bindingObject(shop, { namespace: ci, name: 'deployer' }, { deletionPolicy: 'Purge' });
const grant = `--who ${'A'.repeat(43)} --path leaver`;
const restore = 'restore canary.backup --key backup.key --yes';

/** Runs `kubectl letterlock`, requires an exit status, and returns standard output followed by standard error. */
function run(world: World, words: string, expected = 0): string {
  const { status, stdout, stderr } = world.tryKubectl(`letterlock ${words}`, { seconds: 400 });
  assert.equal(status, expected, `kubectl letterlock ${words}\n${stdout}${stderr}`);
  return `${stdout}${stderr}`;
}

function unseal(world: World, more = ''): void {
  run(world, `unseal --restored --key anna.key${more}`, 6);
  run(world, 'unseal --restored --key ben.key');
}

async function waitForServers(world: World): Promise<void> {
  const countReady = (): number => listPods(world, 'server').filter(({ isReady }) => isReady).length;
  await world.eventually('not every server was Ready', () => countReady() === replicas, 120);
}

/** Runs a `grant` command as an admin. These commands need an address. */
function runGrant(world: World, words: string): Promise<string> {
  return withForwards(world, { namespace: serviceNamespace, pods: [servers[0]], port: 8443 }, ([place]) => {
    const route = `--address https://localhost:8443 --dial ${place} --trust ${world.facts.get('fingerprint')}`;
    return world.letterlock(`grant ${words} --key anna.key ${route}`);
  });
}

function readServerLogs(world: World): string {
  return world.tryKubectl(`${namespaceFlag} logs -l app.kubernetes.io/component=server --tail=-1`).stdout;
}

function readBindingUid(world: World): string {
  return world.kubectl(`-n ${shop} get secretbinding orders-db -o jsonpath={.metadata.uid}`);
}

function readBackupFinding(world: World): string {
  const { stdout } = world.tryKubectl('letterlock doctor', { seconds: 120 });
  return stdout.split('\n').find((line) => /^\w+ +backup:/.test(line)) ?? stdout;
}

function noteSince(world: World, startedAt: number, what: string): void {
  world.note(`${what}: ${((performance.now() - startedAt) / 1000).toFixed(1)} s after the restore command started`);
}

/** Gives the pinned cluster another token issuer key, as if the admins had pinned a cluster that no longer exists. */
function pinLostCluster(world: World): void {
  const path = join(world.folder, '.config/letterlock/known-servers.json');
  const jwk = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ format: 'jwk' });
  const known = JSON.parse(readFileSync(path, 'utf8')) as Record<string, { cluster?: { keys: object[] } }>;
  const pins = Object.values(known).flatMap(({ cluster }) => cluster ?? []);
  assert.ok(pins.length > 0);
  for (const pin of pins) pin.keys = [{ ...jwk, kid: 'lost' }];
  writeFileSync(path, JSON.stringify(known));
}

export const steps: readonly Step[] = [
  {
    title: 'a durable installation with scheduled backups delivers a canary',
    seconds: 600,
    async run(world) {
      world.recycleVolumes();
      const image = await world.image('app');
      world.letterlock('key generate --single --out backup.key');
      const certificate = world.letterlock('key certificate --key backup.key');
      const values = await prepareValues(world, serviceNamespace);
      const digest = await world.imageDigest('server');
      helm(world, 'install --take-ownership', {
        ...values,
        mode: 'durable',
        replicas,
        init: { ...values.init, threshold: 2 },
        attest: { images: [digest] },
        etcd: { image: imageValues(await world.image('etcd')), storage: { size: '1Gi' } },
        audit: { sinks: ['stdout'] },
        backup: { enabled: true, certificate, keep: 1, storage: { size: '1Gi' } },
      });
      const countWaiting = (): number => readServerLogs(world).split('"state":"uninitialised"').length - 1;
      await world.eventually('the servers did not start', () => countWaiting() >= replicas, 240);
      const initialised = run(world, 'init --certificates anna.crt ben.crt --threshold 2 --key anna.key');
      world.facts.set('fingerprint', /^fingerprint +(\S+)/m.exec(initialised)![1]!);
      await waitForServers(world);
      run(world, 'share check --key ben.key');
      await runGrant(world, `put ${grant} --verbs read`);
      await waitForWebhookTrust(world);
      world.apply([namespaceObject(shop), namespaceObject(ci)]);
      world.apply([
        account(shop, 'orders'),
        account(ci, 'deployer'),
        binding,
        writerPod(image, ci, 'writer', 'deployer'),
        readerWorkload(image, shop, { replicas: 1 }),
      ]);
      world.kubectl(`-n ${ci} wait --for=condition=Ready pod/writer --timeout=120s`, { seconds: 125 });
      await writePassword(world, 'canary');
      await waitForReaders(world, 'canary', 1);
      world.facts.set('uid', readBindingUid(world));
    },
  },
  {
    title: 'the CronJob writes a backup and deletes the older one, and the newest is listed, fetched and verified',
    seconds: 400,
    async run(world) {
      assert.match(readBackupFinding(world), /^warn +backup: no backup has been taken/);
      assert.equal(world.kubectl(`${namespaceFlag} get pvc letterlock-backups -o jsonpath={.status.phase}`), 'Bound');
      world.kubectl(`${namespaceFlag} create job first --from=cronjob/letterlock-backup`);
      world.kubectl(`${namespaceFlag} wait --for=condition=Complete job/first --timeout=120s`, { seconds: 125 });
      const setSchedule = (spec: object) =>
        world.kubectl([
          '-n',
          serviceNamespace,
          'patch',
          'cronjob',
          'letterlock-backup',
          '-p',
          JSON.stringify({ spec }),
        ]);
      setSchedule({ schedule: '* * * * *' });
      const readLog = () =>
        world.tryKubectl(`${namespaceFlag} logs -l app.kubernetes.io/component=backup --tail=-1`).stdout;
      await world.eventually('no scheduled backup replaced the first', () => /^deleted /m.test(readLog()), 180);
      setSchedule({ suspend: true });
      const sha256 = /^sha256 +(\w+)/m.exec(run(world, 'backup fetch --out canary.backup'))![1]!;
      assert.ok(readLog().includes(sha256));
      const listed = run(world, 'backup list').match(/letterlock-\w+\.backup/g) ?? [];
      assert.equal(listed.length, 1);
      assert.match(readLog(), new RegExp(`^file +\\S*${listed[0]}$`, 'm'));
      run(world, `backup verify canary.backup --key backup.key --sha256 ${sha256}`);
      await runGrant(world, `delete ${grant}`);
      assert.match(readBackupFinding(world), /backup: the last good backup was taken/);
    },
  },
  {
    title: 'a truncated or foreign backup is refused, and the servers keep running',
    run(world) {
      const before = listPods(world, 'server').map(({ uid }) => uid);
      const file = readFileSync(join(world.folder, 'canary.backup'));
      writeFileSync(join(world.folder, 'cut.backup'), file.subarray(0, -100));
      assert.match(run(world, 'restore cut.backup --key backup.key --yes', 8), /it is truncated/);
      assert.match(run(world, `${restore} --trust ${'A'.repeat(43)}`, 8), /you trust only/);
      assert.deepEqual(
        listPods(world, 'server').map(({ uid }) => uid),
        before,
      );
    },
  },
  {
    title: 'three commands restore the canary over a newer value, which is saved, and repeat a revocation',
    seconds: 600,
    async run(world) {
      await writePassword(world, 'newer');
      await waitForReaders(world, 'newer', 1);
      assert.match(run(world, 'backup --out newer.backup'), /^sha256 /m);
      const readLog = (): string => world.kubectl(`${namespaceFlag} logs ${servers[0]}`);
      const isSigned = (): boolean => /"act":"grant\.delete"[^]*"ckpt":/.test(readLog());
      await world.eventually('no checkpoint covered the revocation', isSigned, 90);
      writeFileSync(join(world.folder, 'servers.log'), readServerLogs(world));
      const startedAt = performance.now();
      const more = '--save-to saved.backup --audit-log servers.log --admin-key anna.key';
      const restoring = world.startKubectl(`letterlock ${restore} ${more}`.split(' '));
      using _ = { [Symbol.dispose]: () => void restoring.kill() };
      const exited = once(restoring, 'close');
      let output = '';
      for (const stream of [restoring.stdout, restoring.stderr])
        stream.on('data', (chunk) => (output += String(chunk)));
      const isWaiting = (): boolean => output.includes('Waiting up to 15 minutes');
      await world.eventually('the restore did not finish', () => isWaiting() || restoring.exitCode !== null, 400);
      assert.ok(isWaiting(), output);
      unseal(world);
      await waitForServers(world);
      await checkNewPodReads(world, 'after-restore', 'canary');
      noteSince(world, startedAt, 'a new pod reads the canary');
      assert.deepEqual(await exited, [0, null], output);
      for (const line of output.trimEnd().split('\n')) world.note(line);
      assert.match(output, /^repeated +1 of/m);
      assert.doesNotMatch(await runGrant(world, 'list'), /leaver/);
      run(world, 'backup verify saved.backup --key backup.key');
      // The running agent holds version 2 and never goes back, so version 3 is the first that it accepts.
      await writePassword(world, 'version-2-again');
      await waitForReaders(world, 'newer', 1);
      await writePassword(world, 'after-restore');
      await waitForReaders(world, 'after-restore', 1);
    },
  },
  {
    title: 'the restore owns no field of the StatefulSet, so a later upgrade has no conflict',
    isRow: true,
    run(world) {
      const words = 'get statefulset letterlock-server --show-managed-fields -o jsonpath={..manager}';
      assert.doesNotMatch(world.kubectl(`${namespaceFlag} ${words}`), /letterlock-restore/);
    },
  },
  {
    title: 'the same commands restore the canary after two of three etcd volumes are lost',
    seconds: 700,
    async run(world) {
      const lost = members.slice(1);
      world.kubectl(`${namespaceFlag} delete pvc ${lost.map((pod) => `data-${pod}`).join(' ')} --wait=false`);
      world.kubectl(`${namespaceFlag} delete pod ${lost.join(' ')} --grace-period=1`);
      await world.eventually(
        'etcd kept its quorum',
        () => listPods(world, 'etcd').every(({ isReady }) => !isReady),
        120,
      );
      const startedAt = performance.now();
      assert.match(run(world, restore), /^retained +PersistentVolume /m);
      unseal(world);
      await waitForServers(world);
      await checkNewPodReads(world, 'after-loss', 'canary');
      noteSince(world, startedAt, 'a new pod reads the canary');
    },
  },
  {
    title: 'the namespace, the volumes and the bindings are removed, and the chart is installed again',
    seconds: 400,
    async run(world) {
      const etcd = { image: imageValues(await world.image('etcd')), replicas: 1, storage: { size: '1Gi' } };
      const values = withValues(world, { etcd, backup: {}, pinnedInstanceKey: world.facts.get('fingerprint') });
      teardown(world);
      pinLostCluster(world);
      world.apply([namespaceObject(serviceNamespace)]);
      helm(world, 'install --take-ownership', values);
    },
  },
  {
    title: 'three commands restore the new installation, and a Purge binding that is applied late keeps the canary',
    seconds: 700,
    async run(world) {
      const startedAt = performance.now();
      assert.match(run(world, restore), /The store is empty/);
      unseal(world, ' --trust-cluster');
      await waitForServers(world);
      noteSince(world, startedAt, 'the servers are Ready');
      const hasSwept = (): boolean =>
        readServerLogs(world).includes('Retaining the secrets of a binding that is missing');
      await world.eventually('no server noticed the missing binding', hasSwept, 120);
      await waitForWebhookTrust(world);
      world.apply([namespaceObject(shop)]);
      world.apply([account(shop, 'orders'), binding]);
      assert.notEqual(readBindingUid(world), world.facts.get('uid'));
      await checkNewPodReads(world, 'new-cluster', 'canary');
      noteSince(world, startedAt, 'a new pod reads the canary');
    },
  },
];
