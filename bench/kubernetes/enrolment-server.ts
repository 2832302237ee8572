/**
 * Runs a server for the enrolment benchmark in its own process, from this checkout or from the baseline release. Only
 * the Kubernetes API server is faked.
 * @module
 */
import { join } from 'node:path';
import type * as FakeCluster from '@letterlock/core/testing/fake-cluster';
import type { PublicJwk } from '@letterlock/protocol';
import type * as Server from '@letterlock/server';
import type * as FakePods from './fake-pods.ts';

/** The settings that the benchmark passes as JSON in the first argument. */
export interface ServerSettings {
  /** The folder of the baseline release. Without it, the server of this checkout runs. */
  readonly baseline: string | undefined;
  readonly flags: Readonly<Record<string, string | readonly string[]>>;
  readonly binding: { readonly namespace: string; readonly name: string; readonly writer: string };
}

/** The message that the server sends once it is unsealed. */
export interface StartedServer {
  readonly origin: string;
  readonly fingerprint: string;
  readonly trustDomain: string;
  readonly instanceKey: PublicJwk;
  readonly bundle: string;
}

type Code = Pick<typeof Server, 'loadConfig' | 'startServer'> &
  Pick<typeof FakeCluster, 'FakeBindings' | 'liveBinding'> &
  typeof FakePods;

async function loadThisCheckout(): Promise<Code> {
  return {
    ...(await import('@letterlock/server')),
    ...(await import('@letterlock/core/testing/fake-cluster')),
    ...(await import('./fake-pods.ts')),
  };
}

/** Loads the same parts from the baseline release, which has other names for some of them. */
async function loadBaseline(folder: string): Promise<Code> {
  // oxlint-disable-next-line import/no-dynamic-require -- The baseline's folder is known only at run time.
  const load = (path: string): Promise<Record<string, unknown>> => import(join(folder, path));
  const { podOf, statusOf, imageDigest, injectionSettings } = await load('bench/kubernetes/enrolment-world.ts');
  const { FakeBindings, liveBinding } = await load('packages/core/src/policy/testing/fake-bindings.ts');
  const { loadConfig, startServer } = await load('packages/server/src/index.ts');
  const pods = { buildPod: podOf, buildTokenStatus: statusOf, imageDigest, injectionSettings };
  return { ...pods, FakeBindings, liveBinding, loadConfig, startServer } as Code;
}

const { baseline, flags, binding } = JSON.parse(process.argv[2]!) as ServerSettings;
const code = await (baseline === undefined ? loadThisCheckout() : loadBaseline(baseline));
const { trustDomain } = code.injectionSettings;
const { namespace, name, writer } = binding;
const writers = { serviceAccounts: [], identities: [{ thumbprint: writer, secrets: ['*'] }] };
const secrets = [{ name: 'db', opens: 'Unlimited' }] as const;

type Ports = NonNullable<NonNullable<Parameters<Code['startServer']>[1]>['workloadPorts']>;
const unsealed = Promise.withResolvers<Parameters<NonNullable<Ports['unsealed']>>[0]>();
const server = await code.startServer(code.loadConfig({ flags: { ...flags, 'trust-domain': trustDomain } }), {
  workloadPorts: {
    witness: {
      reviewToken: ({ token, audience }) => Promise.resolve(code.buildTokenStatus(token, audience)),
      readPod: (_namespace, pod) => Promise.resolve(code.buildPod(pod)),
    },
    bindings: new code.FakeBindings(code.liveBinding({ namespace, name, writers, secrets })),
    forms: () => ({ settings: [code.injectionSettings], imageDigests: [code.imageDigest] }),
    checkSourceAddress: true,
    serviceHosts: ['localhost'],
    unsealed: unsealed.resolve,
  },
});
const { bindingKeys, authorities, instanceKey } = (await unsealed.promise)!;
await bindingKeys.ensure(namespace, name);

// The benchmark asks for the CPU time of all threads, in milliseconds. /proc would round it to 10 ms.
process.on('message', () => {
  const { user, system } = process.cpuUsage();
  process.send!((user + system) / 1000);
});
process.once('disconnect', () => void server.close());
const { origin, fingerprint } = server;
process.send!({
  origin,
  fingerprint: fingerprint!,
  trustDomain,
  instanceKey,
  bundle: authorities.bundle(),
} satisfies StartedServer);
