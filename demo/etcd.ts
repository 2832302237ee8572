/** Runs a real etcd for the demo. It is built from its Go module and uses throwaway certificates. @module */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { certificatePem, createSelfSignedCertificate, generateSigningKey } from '@letterlock/crypto';
import { reservePort } from '@letterlock/server/testing/ports';
import { printDetail, waitForOutcome, print, type Stage } from './stage.ts';

const buildScript = join(import.meta.dirname, '..', 'tools', 'etcd', 'build.sh');
const startMilliseconds = 20_000;

/** The interval between progress messages while etcd is being built. */
const progressMilliseconds = 15_000;

/** Returns the path of etcd, or undefined if Go is missing. The first call builds etcd, which takes a few minutes. */
export async function buildEtcd(): Promise<string | undefined> {
  const child = spawn(buildScript, { stdio: ['ignore', 'pipe', 'pipe'] });
  const began = performance.now();
  const progressTimer = setInterval(() => {
    print(`   Building etcd (first run only): ${Math.round((performance.now() - began) / 1000)} s so far`);
  }, progressMilliseconds);
  try {
    const { status, stdout, stderr } = await waitForOutcome(child);
    if (status === 0) return stdout.trim();
    if (stderr.includes('Go is missing')) return undefined;
    throw new Error(`Cannot build etcd:\n${stderr}`);
  } finally {
    clearInterval(progressTimer);
  }
}

/**
 * Starts etcd with TLS, accepting a single client certificate.
 * @returns The flags that connect `letterlock server` to this etcd.
 */
export async function startEtcd(stage: Stage, program: string): Promise<string> {
  const [port, peerPort] = [await reservePort(), await reservePort()];
  writeCertificate(stage, 'etcd', ['localhost', '127.0.0.1']);
  writeCertificate(stage, 'store', []);
  const args =
    `--data-dir etcd.data --log-level error --enable-grpc-gateway=false ` +
    `--listen-client-urls https://127.0.0.1:${port} --advertise-client-urls https://localhost:${port} ` +
    `--cert-file etcd.crt --key-file etcd.key --client-cert-auth --trusted-ca-file store.crt ` +
    `--listen-peer-urls http://127.0.0.1:${peerPort}`;
  printDetail(`operator$ etcd ${args} &`);
  const child = stage.start(program, args);
  child.stdout?.resume();
  child.stderr?.resume();
  const deadline = performance.now() + startMilliseconds;
  while (!(await isListening(port))) {
    if (performance.now() > deadline) throw new Error('etcd did not start');
    await pause(50);
  }
  return `--store etcd --etcd-endpoints https://localhost:${port} --etcd-ca-file etcd.crt --etcd-cert-file store.crt --etcd-key-file store.key`;
}

function writeCertificate(stage: Stage, name: string, hosts: readonly string[]): void {
  const key = generateSigningKey('P-256');
  const now = Math.floor(Date.now() / 1000);
  const der = createSelfSignedCertificate({
    key,
    commonName: name,
    notBeforeSeconds: now - 300,
    notAfterSeconds: now + 86_400,
    hosts,
  });
  writeFileSync(stage.path(`${name}.crt`), certificatePem(der));
  writeFileSync(stage.path(`${name}.key`), key.keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
}

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
    socket.once('connect', () => socket.destroy());
  });
}
