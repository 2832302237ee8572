/** Gives a test server a gRPC listener, and enrols simulated agents that watch their secrets through it. @module */
import { randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildLivePod, reviewedPod } from '@letterlock/core/testing/fake-cluster';
import { generateSigningKey } from '@letterlock/crypto';
import type { FakeWorkloads } from './fake-workloads.ts';
import { reservePort } from './ports.ts';
import { TestAgent } from './test-agent.ts';
import { createIdentity, type TestServer } from './test-server.ts';

export interface GrpcSettings extends Disposable {
  readonly port: number;
  readonly flags: Readonly<Record<string, string>>;
}

/** Returns the flags for a gRPC listener, which requires attestation settings even without other replicas. */
export async function createGrpcSettings(): Promise<GrpcSettings> {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'letterlock-replica-'));
  const [key, keyFile, port] = [generateSigningKey('P-256'), join(folder.path, 'replica.key'), await reservePort()];
  writeFileSync(keyFile, key.keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
  const flags = {
    'attest-static-key-file': keyFile,
    'attest-static-fingerprints': key.thumbprint,
    'listen-grpc': `127.0.0.1:${port}`,
  };
  return { port, flags, [Symbol.dispose]: () => folder.remove() };
}

export interface WatchingAgent extends Disposable {
  /** Resolves with `ok` or the problem code when the stream closes. */
  readonly closed: Promise<string>;
  /** Resolves once the stream has received this many events in total. */
  readonly received: (count: number) => Promise<void>;
}

export interface EnrolledPod {
  readonly uid: string;
  /** Opens a new connection to a gRPC listener, and a watch stream on it. */
  readonly watch: (port: number) => WatchingAgent;
}

/** Adds a pod with the ServiceAccount `shop/orders` to the fake cluster, and enrols its agent. */
export async function enrolPod(server: TestServer, { witness, trustDomain }: FakeWorkloads): Promise<EnrolledPod> {
  const [uid, { sig: key, keyset }] = [randomUUID(), createIdentity()];
  const [name, token] = [`orders-${uid}`, `the token of ${uid}`];
  const facts = { ...reviewedPod, podName: name, podUid: uid };
  witness.tokens.set(token, { facts, audience: `letterlock-enrol:${trustDomain}` });
  witness.pods.set(`shop/${name}`, buildLivePod({ metadata: { name, uid }, status: { podIP: '127.0.0.1' } }));
  const client = await server.connect();
  const response = await client.prove(key, { method: 'POST', path: '/v1/workload/enrol', body: { keyset, token } });
  client.close();
  if (response.status !== 200) throw new Error(`Cannot enrol: ${response.body}`);
  const { chain } = JSON.parse(response.body) as { readonly chain: readonly string[] };
  const watch = (port: number): WatchingAgent => {
    const agent = new TestAgent({ port, trustDomain, key, chain });
    const events = Object.assign(new EventEmitter(), { count: 0 });
    const onMessage = (): void => void events.emit('event', (events.count += 1));
    return {
      closed: agent.call('Watch', {}, { onMessage }),
      async received(count) {
        while (events.count < count) await once(events, 'event');
      },
      [Symbol.dispose]: () => agent.close(),
    };
  };
  return { uid, watch };
}
