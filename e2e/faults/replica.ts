/** Runs one replica on a fixed port behind a proxy. Its process can be killed, paused and restarted. @module */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { openSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { reservePort } from '@letterlock/server/testing/ports';
import type { Failpoint } from './failpoint-store.ts';
import type { ClockSetting, ReplicaMessage } from './server-with-failpoints.ts';
import { TcpProxy } from './tcp-proxy.ts';

const program = join(import.meta.dirname, 'server-with-failpoints.ts');
const startMilliseconds = 60_000;

export interface ReplicaOptions {
  readonly name: string;
  /** The folder for the replica's settings and log. */
  readonly folder: string;
  readonly flags: Readonly<Record<string, string | readonly string[]>>;
  readonly onMisreported: () => void;
}

export class Replica {
  readonly name: string;
  /** The direct address, which admins use. */
  readonly address: string;
  /** The address of the proxy, which all other clients use. */
  readonly publicAddress: string;
  readonly proxy: TcpProxy;
  readonly #options: ReplicaOptions;
  readonly #settings: string;
  readonly #auditNames: string[] = [];
  #process: ChildProcess | undefined;
  #boot = '';

  private constructor(options: ReplicaOptions, port: number, proxy: TcpProxy) {
    this.#options = options;
    this.name = options.name;
    this.proxy = proxy;
    this.address = `https://127.0.0.1:${port}`;
    this.publicAddress = `https://127.0.0.1:${proxy.port}`;
    this.#settings = join(options.folder, `${options.name}.json`);
    const flags = {
      ...options.flags,
      'listen-direct': `127.0.0.1:${port}`,
      'listen-health': 'none',
      'public-origins': `${this.address},${this.publicAddress}`,
    };
    writeFileSync(this.#settings, JSON.stringify(flags), { mode: 0o600 });
  }

  static async start(options: ReplicaOptions): Promise<Replica> {
    const port = await reservePort();
    const replica = new Replica(options, port, await TcpProxy.start(port));
    await replica.start();
    return replica;
  }

  /** The boot fingerprint of the current process. */
  get boot(): string {
    return this.#boot;
  }

  /** The names under which this replica has written audit records, one for each process so far. */
  get auditNames(): readonly string[] {
    return this.#auditNames;
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  /** Starts a process and waits until it listens. The process starts sealed. */
  async start(): Promise<void> {
    const { folder, onMisreported } = this.#options;
    const log = openSync(join(folder, `${this.name}.log`), 'a');
    const child = spawn(
      process.execPath,
      ['--conditions=@letterlock/source', '--disable-warning=ExperimentalWarning', program, this.#settings],
      { stdio: ['ignore', log, log, 'ipc'], env: { PATH: process.env['PATH'] ?? '' } },
    );
    this.#process = child;
    child.once('exit', () => {
      if (this.#process === child) this.#process = undefined;
    });
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    child.on('message', (message: ReplicaMessage) => {
      if (message.is === 'misreported') {
        onMisreported();
        return;
      }
      this.#boot = message.boot;
      this.#auditNames.push(message.replica);
      resolve();
    });
    child.once('exit', (status, signal) => reject(new Error(`Replica ${this.name} exited with ${status ?? signal}`)));
    const timer = setTimeout(() => reject(new Error(`Replica ${this.name} did not start`)), startMilliseconds);
    await promise.finally(() => clearTimeout(timer));
  }

  arm(failpoint: Failpoint): void {
    this.#process?.send(failpoint);
  }

  /** Shifts the replica's wall clock, as on a misconfigured node. The monotonic clock is unaffected. */
  setClock(setting: ClockSetting): void {
    this.#process?.send(setting);
  }

  /** Resolves when the current process has exited, for any reason. */
  async exited(): Promise<void> {
    if (this.#process !== undefined) await once(this.#process, 'exit');
  }

  /** Kills the process without letting it clean up, as in a power failure. */
  async kill(): Promise<void> {
    const exited = this.exited();
    this.#process?.kill('SIGKILL');
    await exited;
  }

  /** Freezes the process, leaving its connections open. */
  pause(): void {
    this.#process?.kill('SIGSTOP');
  }

  resume(): void {
    this.#process?.kill('SIGCONT');
  }

  async close(): Promise<void> {
    await this.kill();
    await this.proxy.close();
  }
}
