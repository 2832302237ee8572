/** Runs one replica from a checkout's bundle, and reads its use of CPU time and memory. @module */
import { spawn, type ChildProcess } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readCpuSeconds } from '../kubernetes/figures.ts';
import { stopProcess } from './child.ts';

/** The ports on which every replica listens, each on its own loopback address. */
export type Ports = Readonly<Record<'direct' | 'grpc' | 'health', number>>;

export interface ReplicaOptions {
  readonly checkout: string;
  readonly address: string;
  readonly ports: Ports;
  readonly flags: Readonly<Record<string, string>>;
  readonly nodeFlags: readonly string[];
  readonly logFile: string;
}

/** The Node flags from deploy/Dockerfile.server. */
const imageFlags = ['--disable-proto=delete', '--disable-sigusr1', '--tls-min-v1.3', '--max-semi-space-size=16'];
const requestMilliseconds = 30_000;

export class Replica {
  readonly address: string;
  readonly origin: string;
  readonly #options: ReplicaOptions;
  #process: ChildProcess | undefined;
  #boot = '';

  constructor(options: ReplicaOptions) {
    this.#options = options;
    this.address = options.address;
    this.origin = `https://${options.address}:${options.ports.direct}`;
  }

  /** The boot fingerprint that the running process printed. */
  get boot(): string {
    return this.#boot;
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** Starts a process, and waits until it listens. */
  async start(): Promise<void> {
    const { checkout, flags, nodeFlags, logFile } = this.#options;
    const program = join(checkout, '.cache/program/current/lib/letterlock.js');
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const log = openSync(logFile, 'a');
    const child = spawn(process.execPath, [...imageFlags, ...nodeFlags, program, 'server', ...words], {
      env: {},
      stdio: ['ignore', log, 'pipe'],
    });
    closeSync(log);
    this.#process = child;
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    let stderr = '';
    child.stderr!.on('data', (chunk: Buffer) => {
      stderr += chunk.toString();
      const boot = /^boot +(\S+)\n/m.exec(stderr)?.[1];
      if (boot !== undefined) resolve(boot);
    });
    child.once('exit', (code, signal) => {
      const message = `The replica at ${this.address} exited with ${code ?? signal}: ${stderr}`;
      reject(new Error(message));
      if (this.#process === child) console.error(message);
    });
    this.#boot = await promise;
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    if (child !== undefined) await stopProcess(child, signal);
  }

  async isReady(): Promise<boolean> {
    const response = await this.#fetch('/readyz');
    await response.text();
    return response.ok;
  }

  /** Returns the sum of a metric's series. */
  async readMetric(name: string): Promise<number> {
    const lines = (await (await this.#fetch('/metrics')).text()).split('\n');
    const series = lines.filter((line) => line.startsWith(`${name} `) || line.startsWith(`${name}{`));
    if (series.length === 0) throw new Error(`The replica at ${this.address} has no metric ${name}`);
    return series.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(' '))), 0);
  }

  readCpuSeconds(): number {
    return readCpuSeconds(this.#process!.pid!);
  }

  /** Returns the resident memory in MiB, now and at its peak. */
  readMemory(): { readonly now: number; readonly peak: number } {
    const status = readFileSync(`/proc/${this.#process!.pid}/status`, 'utf8');
    const read = (name: string): number => Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(status)![1]) / 1024;
    return { now: read('VmRSS'), peak: read('VmHWM') };
  }

  /** Counts the established connections to the gRPC port, as the kernel reports them. */
  countConnections(): number {
    const toHex = (value: number, digits: number): string => value.toString(16).toUpperCase().padStart(digits, '0');
    const bytes = this.address.split('.').map((byte) => toHex(Number(byte), 2));
    const local = `${bytes.toReversed().join('')}:${toHex(this.#options.ports.grpc, 4)}`;
    return readFileSync('/proc/net/tcp', 'utf8').match(new RegExp(`: ${local} \\S+ 01 `, 'g'))?.length ?? 0;
  }

  #fetch(path: string): Promise<Response> {
    const signal = AbortSignal.timeout(requestMilliseconds);
    return fetch(`http://${this.address}:${this.#options.ports.health}${path}`, { signal });
  }
}
