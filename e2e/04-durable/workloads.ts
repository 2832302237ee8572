/** Defines the writer and the readers of this story. @module */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import * as workloads from '../run/workloads.ts';
import { isWebhookTimeout, type World } from '../run/world.ts';
import { namespaceFlag } from './installation.ts';

export const shop = 'letterlock-durable-shop';
export const ci = 'letterlock-durable-ci';
export const readerCount = 2;

/** Returns the ServiceAccounts, the binding, the writer pod and the readers' Deployment. */
export function objects(image: string): object[] {
  return [
    workloads.account(shop, 'orders'),
    workloads.account(ci, 'deployer'),
    workloads.bindingObject(shop, { namespace: ci, name: 'deployer' }),
    workloads.writerPod(image, ci, 'writer', 'deployer'),
    workloads.readerWorkload(image, shop, { replicas: readerCount }),
  ];
}

/** Writes the password with both factors. It retries, because replicas may be restarting. */
export async function writePassword(world: World, password: string): Promise<void> {
  let output = '';
  const isWritten = (): boolean => {
    const { stdout, stderr } = workloads.write(world, { by: { namespace: ci, pod: 'writer' }, to: shop, password });
    output = `${stdout}${stderr}`;
    return stdout.endsWith(' 201');
  };
  try {
    await world.eventually('no write returned status 201', isWritten);
  } catch (error) {
    throw new Error(`${(error as Error).message}\n${output}`, { cause: error });
  }
}

export const waitForReaders = (world: World, password: string, count = readerCount): Promise<void> =>
  workloads.waitForPassword(world, { namespace: shop, count, password, seconds: 90 });

/**
 * Starts reading the secret through one pod's agent socket, several times a second.
 * @returns A function that stops the reads, and returns how many were attempted and how many failed.
 */
export function startReading(world: World): () => Promise<{ readonly reads: number; readonly failures: number }> {
  const [pod = ''] = workloads.listRunningPods(world, shop);
  const get = 'curl -sf -o /dev/null --unix-socket /run/letterlock/agent.sock http://localhost/v1/secrets/db';
  const script = `while :; do ${get} && echo read || echo failed; sleep 0.2; done`;
  const reading = world.startKubectl(['-n', shop, 'exec', pod, '-c', 'app', '--', 'sh', '-c', script]);
  let output = '';
  reading.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
  reading.stderr.on('data', (chunk: Buffer) => (output += chunk.toString()));
  return async () => {
    const ended = once(reading, 'close');
    reading.kill();
    await ended;
    const lines = output.split('\n').filter((line) => line !== '');
    return { reads: lines.length, failures: lines.filter((line) => line !== 'read').length };
  };
}

/**
 * Submits pods as dry runs, several times a second, until the server's rollout has finished.
 * @returns How many times pods were submitted, and the webhook's refusals.
 */
export async function admitPodsDuringRollout(
  world: World,
): Promise<{ readonly attempts: number; readonly refusals: readonly string[] }> {
  const job = workloads.readingJob(await world.image('app'), shop, 'probe') as {
    spec: { template: { metadata: object } };
  };
  const { template } = job.spec;
  const pod = { ...template, apiVersion: 'v1', kind: 'Pod', metadata: { ...template.metadata, name: 'probe' } };
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [pod, pod, pod] });
  const rollout = world.startKubectl(
    `${namespaceFlag} rollout status statefulset/letterlock-server --timeout=200s`.split(' '),
  );
  rollout.stdout.resume();
  const errors: string[] = [];
  let attempts = 0;
  while (rollout.exitCode === null && rollout.signalCode === null) {
    const { status, stderr } = world.tryKubectl(`-n ${shop} create --dry-run=server -f -`, { input });
    attempts += 1;
    if (status !== 0) errors.push(stderr);
    await sleep(100);
  }
  if (rollout.exitCode !== 0) throw new Error('The rollout of the server did not finish');
  if (errors.length === attempts) throw new Error(`No pod was admitted: ${errors[0]}`);
  const refusals = errors.filter((error) => /webhook/.test(error) && !isWebhookTimeout(error));
  return { attempts, refusals };
}

/** Runs a Job, and checks that its new pod reads the password. */
export async function checkNewPodReads(world: World, name: string, password: string): Promise<void> {
  world.apply([workloads.readingJob(await world.image('app'), shop, name)]);
  world.kubectl(`-n ${shop} wait --for=condition=Complete job/${name} --timeout=90s`, { seconds: 100 });
  const output = world.kubectl(`-n ${shop} logs job/${name} -c app`);
  if (output !== password) throw new Error(`A new pod read ${output}`);
  world.kubectl(`-n ${shop} delete job ${name} --wait=false`);
}
