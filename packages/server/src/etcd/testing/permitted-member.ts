/** Runs a real etcd member as the chart's pod does: with the permit's values, and with its last error in its status. @module */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { EtcdPeer, EtcdPermit, EtcdPod } from '@letterlock/protocol';
import { reservePort } from '../../testing/ports.ts';

/** The number of bytes of the log that a kubelet copies into a termination message. */
const messageBytes = 2048;

export class PermittedMember implements EtcdPeer {
  readonly name: string;
  readonly peerUrl: string;
  readonly endpoint: string;
  readonly #program: string;
  readonly #folder = mkdtempSync(join(tmpdir(), 'letterlock-etcd-'));
  #process: ChildProcess | undefined;
  #log = '';
  /** Resolves when the process has exited. */
  exited: Promise<unknown> = Promise.resolve();

  private constructor(program: string, name: string, clientPort: number, peerPort: number) {
    this.#program = program;
    this.name = name;
    this.endpoint = `http://127.0.0.1:${clientPort}`;
    this.peerUrl = `http://127.0.0.1:${peerPort}`;
  }

  static async create(program: string, name: string): Promise<PermittedMember> {
    return new PermittedMember(program, name, await reservePort(), await reservePort());
  }

  get isRunning(): boolean {
    return this.#process !== undefined;
  }

  get pod(): EtcdPod & { readonly metadata: { readonly name: string } } {
    const state = this.isRunning ? { running: {} } : { terminated: { message: this.#log } };
    return { metadata: { name: this.name }, status: { containerStatuses: [{ state }] } };
  }

  start(permit: EtcdPermit | undefined): void {
    const words = [
      `--name=${this.name}`,
      `--data-dir=${join(this.#folder, 'data')}`,
      `--listen-client-urls=${this.endpoint}`,
      `--advertise-client-urls=${this.endpoint}`,
      `--listen-peer-urls=${this.peerUrl}`,
      `--initial-advertise-peer-urls=${this.peerUrl}`,
      `--initial-cluster=${permit?.members ?? '$(PERMITTED_MEMBERS)'}`,
      '--heartbeat-interval=50',
      // A shorter timeout lets a member that a busy machine has stalled start an election.
      '--election-timeout=1000',
    ];
    const env = permit && {
      ETCD_INITIAL_CLUSTER_STATE: permit.state,
      ETCD_INITIAL_CLUSTER_TOKEN: permit.token,
      ETCD_FORCE_NEW_CLUSTER: permit.forceNewCluster,
    };
    this.#log = '';
    const child = spawn(this.#program, words, { stdio: ['ignore', 'ignore', 'pipe'], env: env ?? {} });
    child.stderr.on('data', (chunk: Buffer) => (this.#log = `${this.#log}${chunk.toString()}`.slice(-messageBytes)));
    this.#process = child;
    this.exited = once(child, 'close').then(() => (this.#process = undefined));
  }

  async kill(): Promise<void> {
    this.#process?.kill('SIGKILL');
    await this.exited;
  }

  async loseVolume(): Promise<void> {
    await this.kill();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
