/**
 * Runs real etcd servers on loopback for tests. etcd is built once from its Go module, started on free ports, and
 * stopped by process ID.
 * @module
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { certificatePem, createSelfSignedCertificate, generateSigningKey } from '@letterlock/crypto';
import { reservePort } from '../../testing/ports.ts';
import { connectMember, type EtcdCredentials } from '../etcd-member.ts';

const buildScript = new URL('../../../../../tools/etcd/build.sh', import.meta.url).pathname;
/** The timeout for building etcd. The first build on a machine downloads about 60 modules. */
export const buildMilliseconds = 420_000;
const readyMilliseconds = 20_000;

/** Returns the path of the etcd binary, and builds it if necessary. */
export function etcdProgram(): string {
  const { status, stdout, stderr } = spawnSync(buildScript, { encoding: 'utf8', timeout: buildMilliseconds });
  if (status !== 0) throw new Error(`Cannot build etcd: ${stderr}`);
  return stdout.trim();
}

/** A self-signed certificate and its private key, as PEM. */
export interface TestCertificate {
  readonly certificate: string;
  readonly key: string;
}

export function createCertificate(hosts: readonly string[] = [], commonName = 'etcd test'): TestCertificate {
  const key = generateSigningKey('P-256');
  const now = Math.floor(Date.now() / 1000);
  const der = createSelfSignedCertificate({
    key,
    commonName,
    // Start in 1970, so that the certificate is valid even for a server whose clock is years behind.
    notBeforeSeconds: 0,
    notAfterSeconds: now + 86_400,
    hosts,
  });
  return { certificate: certificatePem(der), key: key.keyObject.export({ format: 'pem', type: 'pkcs8' }) };
}

export interface EtcdServerOptions {
  /** Whether to require mutual TLS. Defaults to true. */
  readonly isSecure?: boolean;
  readonly quotaBackendBytes?: number;
  /** The number of client certificates to create and trust. Defaults to 1. */
  readonly clients?: number;
  /**
   * Whether etcd calls fsync. Defaults to false, so that tests do not wait for the disk. Acknowledged writes then
   * survive a process crash, but not a machine crash.
   */
  readonly isDurable?: boolean;
  /** The path of an `etcdctl snapshot save` file to restore into a single member. By default, etcd starts empty. */
  readonly snapshot?: string;
}

interface Ports {
  readonly client: number;
  readonly peer: number;
}

/** One etcd member, which tests can kill, pause, and restart with its data intact. */
export class EtcdServer {
  readonly endpoint: string;
  readonly port: number;
  readonly credentials: EtcdCredentials | undefined;
  /** The credentials of every client that was created for the server. */
  readonly allCredentials: readonly EtcdCredentials[];
  readonly #folder: string;
  readonly #arguments: readonly string[];
  #process: ChildProcess | undefined;

  private constructor(
    name: string,
    ports: Ports,
    cluster: string,
    certificates: Certificates | undefined,
    options: EtcdServerOptions,
  ) {
    this.#folder = mkdtempSync(join(tmpdir(), 'letterlock-etcd-'));
    const scheme = certificates === undefined ? 'http' : 'https';
    this.port = ports.client;
    this.endpoint = `${scheme}://localhost:${ports.client}`;
    this.allCredentials = certificates?.clients ?? [];
    this.credentials = this.allCredentials[0];
    const listen = `${scheme}://127.0.0.1:${ports.client}`;
    const peer = `http://127.0.0.1:${ports.peer}`;
    this.#arguments = [
      `--name=${name}`,
      `--data-dir=${join(this.#folder, 'data')}`,
      `--listen-client-urls=${listen}`,
      `--advertise-client-urls=${listen}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=${cluster}`,
      '--enable-grpc-gateway=false',
      '--log-level=warn',
      ...(options.quotaBackendBytes === undefined ? [] : [`--quota-backend-bytes=${options.quotaBackendBytes}`]),
      ...(options.isDurable === true ? [] : ['--unsafe-no-fsync']),
      ...this.#tlsArguments(certificates),
    ];
  }

  /** Starts a cluster with a single member. */
  static async start(options: EtcdServerOptions = {}): Promise<EtcdServer> {
    const [server] = await EtcdServer.startCluster(1, options);
    return server!;
  }

  /** Starts a cluster whose members all trust the same client certificates. */
  static async startCluster(count: number, options: EtcdServerOptions = {}): Promise<readonly EtcdServer[]> {
    const ports: Ports[] = [];
    for (let index = 0; index < count; index += 1)
      ports.push({ client: await reservePort(), peer: await reservePort() });
    const cluster = ports.map(({ peer }, index) => `m${index}=http://127.0.0.1:${peer}`).join(',');
    const certificates = options.isSecure === false ? undefined : createCertificates(options.clients ?? 1);
    const servers = ports.map((each, index) => new EtcdServer(`m${index}`, each, cluster, certificates, options));
    try {
      if (options.snapshot !== undefined) servers[0]!.#restore(options.snapshot);
      for (const server of servers) server.#spawn();
      for (const server of servers) await server.#ready();
      return servers;
    } catch (error) {
      for (const server of servers) await server.close();
      throw error;
    }
  }

  /** Kills the process with SIGKILL and waits for it to exit. */
  async kill(): Promise<void> {
    const child = this.#process;
    if (child === undefined) return;
    this.#process = undefined;
    const exited = once(child, 'exit');
    child.kill('SIGKILL');
    await exited;
  }

  /** Trusts only these clients after the next restart. */
  trustOnly(...clients: readonly EtcdCredentials[]): void {
    writeFileSync(join(this.#folder, 'clients.crt'), trusted(clients));
  }

  /**
   * Restarts the member with its existing data.
   * @param as - The credentials to use for the readiness check.
   */
  async restart(as = this.credentials): Promise<void> {
    await this.kill();
    this.#spawn();
    await this.#ready(as);
  }

  /**
   * Freezes the process with its connections open. It waits until every thread has stopped, because on a busy machine
   * etcd can serve a few more calls before the signal arrives.
   */
  async pause(): Promise<void> {
    const tasks = `/proc/${this.#process!.pid}/task`;
    this.#process!.kill('SIGSTOP');
    const isStopped = (task: string): boolean => / T /.test(readFileSync(join(tasks, task, 'stat'), 'utf8'));
    while (!readdirSync(tasks).every(isStopped)) await pause(1);
  }

  resume(): void {
    this.#process?.kill('SIGCONT');
  }

  /** Returns the raw contents of the write-ahead log (`wal`) or of the database files (`snap`). */
  stored(what: 'wal' | 'snap'): Buffer {
    const folder = join(this.#folder, 'data', 'member', what);
    const files = readdirSync(folder).map((name) => readFileSync(join(folder, name)));
    // WAL files are preallocated with zeros, so cut off the unused part.
    const ends = files.map((file) => (what === 'wal' ? file.indexOf(Buffer.alloc(65_536)) : -1));
    return Buffer.concat(files.map((file, index) => (ends[index] === -1 ? file : file.subarray(0, ends[index]))));
  }

  async close(): Promise<void> {
    await this.kill();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #restore(snapshot: string): void {
    const { status, stderr } = spawnSync(buildScript, ['--with-tools'], {
      encoding: 'utf8',
      timeout: buildMilliseconds,
    });
    if (status !== 0) throw new Error(`Cannot build the tools of etcd: ${stderr}`);
    const own = this.#arguments.filter((word) => /^--(name|data-dir|initial-[a-z-]+)=/.test(word));
    const restored = spawnSync(join(dirname(etcdProgram()), 'etcdutl'), ['snapshot', 'restore', snapshot, ...own], {
      encoding: 'utf8',
    });
    if (restored.status !== 0) throw new Error(`Cannot restore the snapshot: ${restored.stderr}`);
  }

  #spawn(): void {
    const log = openSync(join(this.#folder, 'log'), 'a');
    this.#process = spawn(etcdProgram(), this.#arguments, { stdio: ['ignore', log, log], env: {} });
  }

  async #ready(credentials = this.credentials): Promise<void> {
    const until = Date.now() + readyMilliseconds;
    const { endpoint } = this;
    const member = connectMember({ endpoint, credentials, timeoutMilliseconds: 1000 });
    try {
      for (;;) {
        try {
          await member.range({ key: Buffer.from('ready') });
          return;
        } catch (cause) {
          if (Date.now() < until && this.#process?.exitCode === null) await pause(50);
          else throw new Error(`etcd did not start: ${readFileSync(join(this.#folder, 'log'), 'utf8')}`, { cause });
        }
      }
    } finally {
      member.close();
    }
  }

  #tlsArguments(certificates: Certificates | undefined): readonly string[] {
    if (certificates === undefined) return [];
    const { server, clients } = certificates;
    const file = (name: string, content: string): string => {
      const path = join(this.#folder, name);
      writeFileSync(path, content, { mode: 0o600 });
      return path;
    };
    return [
      `--cert-file=${file('server.crt', server.certificate)}`,
      `--key-file=${file('server.key', server.key)}`,
      '--client-cert-auth',
      `--trusted-ca-file=${file('clients.crt', trusted(clients))}`,
    ];
  }
}

interface Certificates {
  readonly server: TestCertificate;
  readonly clients: readonly EtcdCredentials[];
}

function createCertificates(clients: number): Certificates {
  const server = createCertificate(['localhost', '127.0.0.1']);
  return {
    server,
    // The common names become etcd user names when authentication is enabled.
    clients: Array.from({ length: clients }, (_, index) => ({
      ca: server.certificate,
      ...createCertificate([], `client-${index}`),
    })),
  };
}

function trusted(clients: readonly EtcdCredentials[]): string {
  return clients.map(({ certificate }) => certificate).join('');
}
