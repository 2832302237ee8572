/**
 * Starts one server for the enrolment benchmark, and acts as its agents with the agent's own client code.
 * @module
 */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readSecret, RpcClient, type Trust } from '@letterlock/agent/testing';
import { createIdentity, LetterlockClient, type Identity } from '@letterlock/client';
import {
  certificatePem,
  createSelfSignedCertificate,
  generateSigningKey,
  importVerifyingKey,
  verifyBundle,
} from '@letterlock/crypto';
import { decodeBase64url, formatWorkloadSelector } from '@letterlock/protocol';
import { reservePort } from '@letterlock/server/testing/ports';
import type { ServerSettings, StartedServer } from './enrolment-server.ts';

/** A pod whose agent has its certificate. */
export interface EnrolledPod {
  readonly identity: Identity;
  readonly certificates: readonly string[];
}

/** A running server that holds one secret of 1 KiB. */
export interface EnrolmentTarget extends AsyncDisposable {
  /** Returns the CPU time that the server process has used so far. */
  readonly readCpuMilliseconds: () => Promise<number>;
  /** Enrols a new pod with a new key, on a new connection. */
  readonly enrol: () => Promise<EnrolledPod>;
  /** Opens the pod's gRPC connection and reads the secret. The caller must close the returned client. */
  readonly connectAndRead: (pod: EnrolledPod) => Promise<RpcClient>;
}

/**
 * Starts a server, and writes its secret.
 * @param baseline - The folder of the baseline release, or undefined for this checkout.
 */
export async function startEnrolmentTarget(baseline: string | undefined): Promise<EnrolmentTarget> {
  await using stack = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), 'letterlock-bench-'));
  stack.defer(() => rmSync(folder, { recursive: true, force: true }));
  const [writer, grpcPort] = [createIdentity(), await reservePort()];
  const settings: ServerSettings = {
    baseline,
    flags: buildFlags(folder, grpcPort),
    binding: { namespace, name: binding, writer: writer.id },
  };
  const server = fork(join(import.meta.dirname, 'enrolment-server.ts'), [JSON.stringify(settings)], {
    // The server's launcher sets the same size for the young generation of the heap.
    execArgv: [...process.execArgv, '--max-semi-space-size=16'],
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  const exited = once(server, 'exit');
  stack.defer(async () => {
    if (server.connected) server.disconnect();
    await exited;
  });
  const started = await receive<StartedServer>(server);
  // The server has read its key file. Delete the file now, because an interrupted benchmark exits without cleaning up.
  rmSync(folder, { recursive: true });
  const { trustDomain } = started;
  const trust = readTrust(started);
  const createClient = (identity: Identity): LetterlockClient =>
    new LetterlockClient({
      address: started.origin,
      trust: { pinned: started.fingerprint },
      identity,
      attempts: 1,
      proxy: false,
    });
  using writing = createClient(writer);
  await writing.register({ evidence: { t: 'binding', ns: namespace, name: binding } });
  await writing.writeBindingSecret({
    namespace,
    binding,
    secret: 'db',
    values: new Map([['value', 'x'.repeat(1024)]]),
  });

  let pods = 0;
  const resources = stack.move();
  return {
    readCpuMilliseconds: () => {
      server.send('cpu');
      return receive<number>(server);
    },
    enrol: async () => {
      const identity = createIdentity();
      using client = createClient(identity);
      pods += 1;
      const { chain } = await client.enrol(`token-${pods}`);
      return { identity, certificates: chain.map((der) => toPem(der)) };
    },
    connectAndRead: async ({ identity, certificates }) => {
      const rpc = new RpcClient({
        target: `localhost:${grpcPort}`,
        trustDomain,
        key: identity.signingKey,
        certificates,
        caCertificates: trust.caCertificates,
        nowSeconds,
      });
      const selector = formatWorkloadSelector({ td: trustDomain, ns: namespace, sa: 'orders' });
      const signal = AbortSignal.timeout(30_000);
      await readSecret({ binding, secret: 'db', version: 1 }, { rpc, trust, identity, selector, namespace, signal });
      return rpc;
    },
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

const [namespace, binding] = ['shop', 'orders-db'];
const nowSeconds = (): number => Math.floor(Date.now() / 1000);
const toPem = (der: string): string => certificatePem(decodeBase64url(der));

function buildFlags(folder: string, grpcPort: number): ServerSettings['flags'] {
  // The gRPC listener also serves replicas, so it needs attestation settings even though no other replica exists.
  const [replica, keyFile] = [generateSigningKey(), join(folder, 'replica.key')];
  writeFileSync(keyFile, replica.keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
  const validity = { notBeforeSeconds: nowSeconds() - 60, notAfterSeconds: nowSeconds() + 3600 };
  return {
    store: 'memory',
    'listen-direct': '127.0.0.1:0',
    'listen-health': 'none',
    'listen-grpc': `127.0.0.1:${grpcPort}`,
    'init-certificates': ['anna', 'ben'].map((commonName) =>
      certificatePem(createSelfSignedCertificate({ key: generateSigningKey(), commonName, ...validity })),
    ),
    'attest-static-key-file': keyFile,
    'attest-static-fingerprints': replica.thumbprint,
  };
}

function readTrust(started: StartedServer): Trust {
  const instanceKey = importVerifyingKey(started.instanceKey);
  const { certs, seq } = verifyBundle(started.bundle, instanceKey, { nowSeconds: nowSeconds(), minSeq: 1 });
  return { instanceKey, caCertificates: certs.map((der) => toPem(der)), seq };
}

/** Waits for the server's next message, and rejects if the server exits first. */
function receive<T>(server: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    const onExit = (): void => reject(new Error('Cannot run the benchmark: the server exited'));
    server.once('exit', onExit);
    server.once('message', (message) => {
      server.off('exit', onExit);
      resolve(message as T);
    });
  });
}
