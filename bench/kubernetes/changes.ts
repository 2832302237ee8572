/**
 * Compares a pod's read of a secret after few and after many single-key changes. A real server with the default quotas
 * and the memory store runs in this process, and the pods use the agent's code over gRPC. Only Kubernetes is faked.
 * @module
 */
import { KeptBinding, type KeptPod } from '@letterlock/client/testing/kept-binding';
import { liveBinding } from '@letterlock/core/testing/fake-cluster';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { formatLatencies, formatTable, percentile } from './figures.ts';

const namespace = 'shop';
const fewChanges = 10;
const keys = ['host', 'password', 'token', 'username'];

/** A secret that has been changed, and the value that its last change set. */
interface ChangedSecret {
  readonly binding: string;
  readonly key: string;
  readonly value: string;
}

/** Writes a secret for `orders`, changes one key at a time, and then shares the result with `worker`. */
async function changeSecret(world: KeptBinding, binding: string, changes: number): Promise<ChangedSecret> {
  const writers = { serviceAccounts: [], identities: [{ thumbprint: world.writer.id, secrets: ['*'] }] };
  const live = liveBinding({ name: binding, writers, secrets: [{ name: 'db', opens: 'Unlimited', keys }] });
  world.fake.bindings.put(live);
  await world.services.bindingKeys.ensure(namespace, binding);
  const client = world.client(world.writer);
  const secret = { namespace, binding, secret: 'db', keyHeldBy: 'Service' } as const;
  await client.writeBindingSecret({ ...secret, values: new Map(keys.map((key) => [key, 'x'.repeat(32)])) });
  let [key, value] = ['', ''];
  for (let change = 0; change < changes; change += 1) {
    [key, value] = [keys[change % keys.length]!, String(change).padStart(32, '0')];
    await client.updateBindingSecret({ ...secret, values: new Map([[key, value]]) });
  }
  world.fake.bindings.put({ ...live, serviceAccountNames: ['orders', 'worker'], sharedWith: ['worker'] });
  return { binding, key, value };
}

/** Returns the latencies for each secret. The reads alternate, so that other load affects all secrets equally. */
async function measureReads(
  pod: KeptPod,
  secrets: readonly ChangedSecret[],
  { seconds, warmUpSeconds }: BenchmarkOptions,
): Promise<readonly (readonly number[])[]> {
  const latencies = secrets.map((): number[] => []);
  const begin = performance.now() + warmUpSeconds * 1000;
  while (performance.now() < begin + seconds * 1000) {
    for (const [index, { binding, key, value }] of secrets.entries()) {
      const started = performance.now();
      const values = await pod.readAll(binding, 'db');
      if (started >= begin) latencies[index]!.push(performance.now() - started);
      if (values[key] !== value) throw new Error(`Cannot measure: the pod did not read the last change of ${binding}`);
    }
  }
  return latencies;
}

async function run(options: BenchmarkOptions): Promise<void> {
  const { changes: manyChanges, print } = options;
  await using world = await KeptBinding.start([]);
  const secrets = [await changeSecret(world, 'few', fewChanges), await changeSecret(world, 'many', manyChanges)];
  const rows: string[][] = [];
  for (const [account, title] of Object.entries({ orders: 'listed at the write', worker: 'added later' })) {
    using pod = await world.addPod(`${account}-1`, account);
    const [few = [], many = []] = await measureReads(pod, secrets, options);
    const ratio = percentile(many, 50) / percentile(few, 50);
    rows.push([title, formatLatencies(few), formatLatencies(many), ratio.toFixed(2)]);
  }
  const after = [fewChanges, manyChanges].map((count) => `read after ${count} changes, ms (p50/p95/p99)`);
  for (const line of formatTable(['ServiceAccount', ...after, 'ratio of medians'], rows)) print(line);
}

export const changes: Benchmark = {
  description: "a pod's read after few and after many single-key changes (needs no cluster)",
  run,
};
