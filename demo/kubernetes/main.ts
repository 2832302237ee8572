/**
 * Runs `make demo-kubernetes`, which installs Letterlock on a real cluster, writes a secret and delivers it to pods. It
 * then shows three refused writes, an unmodified Helm chart, and delivery through a keeper.
 * @module
 */
import { copyFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitForDoctor } from '../../e2e/run/doctor.ts';
import { withWorld } from '../../e2e/run/open-world.ts';
import type { World } from '../../e2e/run/world.ts';
import { printChapter, printDetail, confirm, print } from '../stage.ts';
import { showExistingChart } from './existing-chart.ts';
import { showKeepers } from './keepers.ts';
import { showRefusals } from './refusals.ts';
import { Terminal } from './terminal.ts';

const { KUBECONFIG: kubeconfig, LETTERLOCK_CLUSTER: reusedName } = process.env as Readonly<
  Record<string, string | undefined>
>;
const root = join(import.meta.dirname, '../..');
const namespaces = ['letterlock-system', 'shop', 'ci', 'keepers'] as const;
const started = Date.now();

async function demonstrate(world: World): Promise<void> {
  requireUnusedCluster(world);
  const hadCrds = world.tryKubectl('get crd secretbindings.letterlock.dev').status === 0;
  try {
    new Terminal(world, 'platform').type('kubectl get nodes', { isDetail: true });
    await install(world);
    await showDelivery(world);
  } finally {
    printDetail('\n── Cleaning up');
    removeAll(world, hadCrds);
  }
  print(`
Done in ${Math.round((Date.now() - started) / 1000)} s. What to try next:
  docs/how-to/install-on-kubernetes.md        install Letterlock on your own cluster
  docs/tutorials/deliver-secrets-to-pods.md   deliver secrets to your own pods
  docs/how-to/use-existing-helm-charts.md     give passwords to the charts that you already use
  docs/how-to/write-secrets-for-pods.md       write secrets from pods and pipelines, or generate passwords
  docs/concepts/kubernetes-security.md        see which attacks are stopped, and which are not
  LETTERLOCK_CLUSTER=mine make e2e STORY=03-deliver   run the delivery tests, and leave the cluster running`);
}

/**
 * Throws if the cluster has one of the demo's namespaces, or already runs Letterlock, which can be installed only once.
 */
function requireUnusedCluster(world: World): void {
  const found = world.tryKubectl(['get', 'namespaces', ...namespaces, '--ignore-not-found', '-o', 'name']);
  if (found.status !== 0) throw new Error(`Cannot use the cluster: ${found.stderr}`);
  const servers = world.kubectl('get statefulsets -A -l app.kubernetes.io/name=letterlock -o name').trim();
  if (found.stdout.trim() !== '' || servers !== '')
    throw new Error(
      `Cannot run the demo on this cluster, because it already has ${`${found.stdout} ${servers}`.trim().split(/\s+/).join(', ')}`,
    );
}

async function install(world: World): Promise<void> {
  printChapter(
    'The platform team installs Letterlock',
    'One command creates two admin keys and a values file, and Helm installs the chart. No secret goes into a Kubernetes Secret.',
  );
  // Build and import the images before the first command is shown.
  const [server, , digest] = [await world.image('server'), await world.image('app'), await world.imageDigest('agent')];
  const registry = server.slice(0, server.lastIndexOf('/'));
  cpSync(join(root, 'charts'), join(world.folder, 'charts'), { recursive: true });
  const platform = new Terminal(world, 'platform');
  platform.type(
    `letterlock quickstart --mode transient --admins anna ben --registry ${registry} --agent-digest ${digest}`,
  );
  platform.type(
    `helm install letterlock charts/letterlock --namespace letterlock-system --create-namespace \\
  --values letterlock-values.yaml --take-ownership --wait --timeout 120s | sed -n 1,3p`,
    {
      seconds: 130,
    },
  );
  await world.eventually('the webhook configuration did not receive its CA bundle', () => isInjecting(world));
  if (platform.type('kubectl letterlock doctor', { seconds: 100, expect: 'any' }).status === 0) return;
  const { status } = await waitForDoctor(world, (outcome) => outcome.status === 0);
  confirm(status === 0, 'the checks passed when they were repeated');
}

function isInjecting(world: World): boolean {
  const args = 'get mutatingwebhookconfiguration letterlock-injector -o jsonpath={.webhooks[*].clientConfig.caBundle}';
  return world.kubectl(args).split(' ').filter(Boolean).length === 2;
}

async function showDelivery(world: World): Promise<void> {
  const image = await world.image('app');
  for (const [name, file] of [
    ['orders-db.yaml', 'orders-db.yaml'],
    ['orders.yaml', 'orders.yaml'],
    ['writer-a.yaml', 'writer.yaml'],
    ['writer-b.yaml', 'writer.yaml'],
  ] as const) {
    const text = readFileSync(join(import.meta.dirname, file), 'utf8').replace('APP_IMAGE', image);
    writeFileSync(join(world.folder, name), text.replace('WRITER_NAME', name.replace('.yaml', '')));
  }
  copyFileSync(join(import.meta.dirname, 'write.sh'), join(world.folder, 'write.sh'));
  const [shop, ci] = [new Terminal(world, 'shop'), new Terminal(world, 'ci')];

  printChapter(
    'The application team declares its secret',
    'It needs one SecretBinding, and one annotation on the Deployment’s pods.',
  );
  shop.type(
    'kubectl create namespace shop; kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted',
    { isDetail: true },
  );
  shop.type('kubectl -n shop create serviceaccount orders', { isDetail: true });
  shop.type('cat orders-db.yaml');
  shop.type('kubectl apply -f orders-db.yaml -f orders.yaml');
  shop.type('kubectl -n shop wait --for=condition=Ready secretbinding/orders-db --timeout=30s', { isDetail: true });
  await world.eventually('no NotWritten event appeared', () => readEventReasons(world).includes('NotWritten'));
  shop.type(
    'kubectl -n shop get events --field-selector reason=NotWritten -o custom-columns=REASON:.reason,MESSAGE:.message',
  );
  confirm(
    readReadyReplicas(world) === '',
    'the application has not started, and an event explains that the secret is not written yet',
  );

  printChapter(
    'A pipeline pod writes the password, using two factors',
    'A write needs the token of the writing container and the certificate of its agent. Neither can be used to obtain the other.',
  );
  for (const command of [
    'kubectl create namespace ci; kubectl label namespace ci pod-security.kubernetes.io/enforce=restricted',
    'kubectl -n ci create serviceaccount deployer',
    'kubectl apply -f writer-a.yaml -f writer-b.yaml',
    'kubectl -n ci wait --for=condition=Ready pod/writer-a pod/writer-b --timeout=50s',
  ])
    ci.type(command, { isDetail: true });
  ci.type('cat write.sh');
  const written = ci.type('kubectl -n ci exec -i writer-a -c app -- sh < write.sh').stdout;
  const hash = /^[0-9a-f]{64}/.exec(written)?.[0];
  confirm(
    written.includes('HTTP 201') && hash !== undefined,
    'the service accepted the agent’s certificate and the container’s token, and stored the password',
  );

  printChapter(
    'The application receives the password as a file',
    'The file is held in memory, and the application’s own user can read it under Pod Security "restricted".',
  );
  shop.type('kubectl -n shop rollout status deployment/orders --timeout=60s', { seconds: 70 });
  const output = shop.type(`kubectl -n shop exec deploy/orders -c app -- sh -c '
  id -u; stat -L -c "mode %a, group %g" /run/letterlock/db/password; sha256sum < /run/letterlock/db/password'`).stdout;
  confirm(output.startsWith('1000\nmode 440, '), 'the file has mode 0440, and the application reads it as uid 1000');
  confirm(output.includes(hash!), 'its hash matches the writer’s password, which never appeared in this terminal');
  await world.eventually(
    'the two SecretRecipients did not reach the phase Opened',
    () => readRecipientPhases(world) === 'Opened Opened',
  );
  await world.eventually('the binding’s status did not name the writer', () =>
    readBindingStatus(world).includes('deployer'),
  );
  const shown = shop.type('kubectl -n shop get lsb,lsr').stdout;
  confirm(shown.includes('deployer'), 'kubectl shows who wrote the secret, and which pods opened it');
  showRefusals({ world, ci, hash: hash! });
  shop.type('letterlock key generate --out me.key', { isDetail: true });
  await showExistingChart(world, shop);
  await showKeepers(world, shop);
}

const readEventReasons = (world: World): string => world.kubectl('-n shop get events -o jsonpath={.items[*].reason}');
const readReadyReplicas = (world: World): string =>
  world.kubectl('-n shop get deployment orders -o jsonpath={.status.readyReplicas}');
const readBindingStatus = (world: World): string => world.kubectl('-n shop get lsb orders-db -o jsonpath={.status}');
const readRecipientPhases = (world: World): string =>
  world.kubectl('-n shop get lsr -o jsonpath={.items[*].status.phase}');

function removeAll(world: World, hadCrds: boolean): void {
  const platform = new Terminal(world, 'platform');
  platform.type('kubectl delete namespace shop ci keepers --ignore-not-found --timeout=60s', {
    seconds: 70,
    isDetail: true,
  });
  platform.type('helm uninstall letterlock --namespace letterlock-system --ignore-not-found --wait --timeout 60s', {
    seconds: 70,
    isDetail: true,
  });
  const crds = 'secretbindings.letterlock.dev secretenvelopes.letterlock.dev secretrecipients.letterlock.dev';
  if (!hadCrds) platform.type(`kubectl delete crd ${crds} --ignore-not-found`, { isDetail: true });
  platform.type('kubectl delete namespace letterlock-system --ignore-not-found --timeout=60s', {
    seconds: 70,
    isDetail: true,
  });
}

try {
  // An empty variable counts as unset.
  const cluster = { kubeconfig: kubeconfig || undefined, reusedName: reusedName || undefined };
  // The demo needs only one node. A cluster that stays up gets three, because the stories may use it next.
  await withWorld({ ...cluster, nodeCount: cluster.reusedName === undefined ? 1 : 3, print }, demonstrate);
} catch (error) {
  print(`\nThe demo failed: ${(error as Error).message}`);
  process.exitCode = 1;
}
