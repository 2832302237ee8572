/** Signs releases of the test images, and rolls them out while pods are being created. @module */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { listPods, namespaceFlag } from '../04-durable/installation.ts';
import { shop } from '../04-durable/workloads.ts';
import type { ImageName } from '../run/build-image.ts';
import { chart, release } from '../run/installation.ts';
import { podSpec, waitForPassword } from '../run/workloads.ts';
import type { World } from '../run/world.ts';

/** The names of the server image and the agent image of each release. Number 1 is left for a retired one. */
export const releaseImages = { 2: ['server', 'agent'], 3: ['successor', 'agent-successor'] } as const;
export type ReleaseNumber = keyof typeof releaseImages;

/** Builds the chart's values for an image that is pulled by its digest. */
export function toDigestValues(image: string, digest: string): { repository: string; digest: string } {
  return { repository: image.slice(0, image.lastIndexOf(':')), digest };
}

/** Builds the values that name both images of a release, without its signed list. */
export async function buildImageValues(world: World, number: ReleaseNumber) {
  const build = async (name: ImageName) => toDigestValues(await world.image(name), await world.imageDigest(name));
  const [server, agent] = releaseImages[number];
  return { image: await build(server), agent: { image: await build(agent) } };
}

/** Signs a release with `release.key`, and returns the chart value `release`. */
export async function signRelease(world: World, number: ReleaseNumber, formerAgent?: string): Promise<object> {
  const { image, agent } = await buildImageValues(world, number);
  const former = formerAgent === undefined ? '' : ` --former-agent-digest ${formerAgent}`;
  return {
    images: sign(world, number, `--server-digest ${image.digest} --agent-digest ${agent.image.digest}${former}`),
  };
}

/** Signs the images of release 3 with the number 1. */
export async function signRetiredRelease(world: World): Promise<string> {
  const { image, agent } = await buildImageValues(world, 3);
  return sign(world, 1, `--server-digest ${image.digest} --agent-digest ${agent.image.digest}`);
}

const sign = (world: World, number: number, digests: string): string =>
  world
    .letterlock(`release sign --key release.key --number ${number} --release-version 1.${number}.0 ${digests}`)
    .trim();

/** Writes the values to a file, and returns the Helm command that upgrades to them. */
export function prepareUpgrade(world: World, values: object): string {
  writeFileSync(join(world.folder, 'values.json'), JSON.stringify(values));
  return `upgrade ${release} ${chart} ${namespaceFlag} --values values.json`;
}

/** Builds a pod that receives the canary, and has the label `app`. */
export async function buildReader(world: World, app: string, name: object = { name: app }): Promise<object> {
  const metadata = { ...name, namespace: shop, labels: { app }, annotations: { 'letterlock.dev/inject': 'true' } };
  return { apiVersion: 'v1', kind: 'Pod', metadata, spec: podSpec(await world.image('app'), 'orders') };
}

/** Lists the digests of the agents in the pods with the label `app`. */
export function listAgentDigests(world: World, app: string): readonly string[] {
  const images = world.kubectl(
    `-n ${shop} get pods -l app=${app} -o jsonpath={.items[*].spec.initContainers[0].image}`,
  );
  return images.split(' ').map((image) => image.slice(image.indexOf('@') + 1));
}

/**
 * Runs a Helm command and waits for the servers' rollout. Meanwhile, it submits a pod several times a second as a dry
 * run, and really creates one every few seconds. Throws if any is refused, or a created one does not get the password.
 * @param expected - `mayBeUnreachable` tolerates failed calls of the webhook, but still no denial.
 */
export async function rollOutWhileCreatingPods(
  world: World,
  helmWords: string,
  expected: { readonly number: ReleaseNumber; readonly password: string; readonly mayBeUnreachable?: boolean },
): Promise<void> {
  const pod = await buildReader(world, 'during', { generateName: 'during-' });
  writeFileSync(join(world.folder, 'pod.json'), JSON.stringify(pod));
  const script = `
    touch creating; : >created; : >refused
    next=0
    while [ -f creating ]; do
      mode=server
      if [ $SECONDS -ge $next ]; then mode=none; next=$((SECONDS + 15)); fi
      kubectl create -f pod.json --validate=false --dry-run=$mode >>created 2>>refused || true
      sleep 0.3
    done &
    trap 'rm creating; wait; cat created; cat refused >&2' EXIT
    helm ${helmWords} >/dev/null
    kubectl ${namespaceFlag} rollout status statefulset/letterlock-server --timeout=300s >/dev/null`;
  const started = performance.now();
  const { status, stdout, stderr } = world.tryShell(script, { seconds: 420 });
  const seconds = Math.round((performance.now() - started) / 1000);
  assert.equal(status, 0, stderr);
  const errors = stderr.split('\n').filter((line) => line.startsWith('Error') || line.startsWith('The '));
  // An overloaded test machine causes timeouts. A replica that is not listening refuses the connection instead.
  const tolerated =
    expected.mayBeUnreachable === true
      ? /failed calling webhook/
      : /deadline exceeded|Client\.Timeout|handshake timeout/;
  const refusals = errors.filter((line) => !tolerated.test(line));
  assert.deepEqual(refusals, []);
  const server = await world.imageDigest(releaseImages[expected.number][0]);
  for (const { image, name } of listPods(world, 'server')) assert.ok(image.endsWith(server), `${name} runs ${image}`);
  const agents = listAgentDigests(world, 'during');
  await waitForPassword(world, {
    namespace: shop,
    app: 'during',
    count: agents.length,
    password: expected.password,
    seconds: 120,
  });
  world.note(
    `rolled out in ${seconds} s; ${stdout.trim().split('\n').length} pods admitted, ${errors.length} calls failed; ${agents.length} created, with ${new Set(agents).size} different agents`,
  );
  world.kubectl(`-n ${shop} delete pods -l app=during --timeout=60s`, { seconds: 70 });
}

/** Kills the agent of each pod with one of the labels `app`, and waits until it has restarted, so that it enrols again. */
export async function restartAgents(world: World, ...apps: readonly string[]): Promise<void> {
  const words = ['-n', shop, 'get', 'pods', '-l', `app in (${apps.join(',')})`, '-o'];
  const listContainers = (): readonly string[] =>
    world.kubectl([...words, 'jsonpath={.items[*].status.initContainerStatuses[0].containerID}']).split(' ');
  const before = listContainers();
  for (const container of before) world.killContainer(container);
  await world.eventually('an agent had not restarted', () => listContainers().every((id) => !before.includes(id)), 90);
}
