/** Starts and controls a whole installation on loopback: etcd, a fake Kubernetes API, replicas and agents. @module */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { createIdentity, LetterlockClient, type Identity } from '@letterlock/client';
import type { InjectionSettings } from '@letterlock/core';
import { generateSigningKey, readCertificate } from '@letterlock/crypto';
import { encodeBase64url, trustConfigMap } from '@letterlock/protocol';
import { loadConfig } from '@letterlock/server/config';
import { EtcdServer } from '@letterlock/server/testing';
import { reservePort } from '@letterlock/server/testing/ports';
import { createAdminCertificate } from '../../e2e/replicas/installation.ts';
import type { AgentEvents, AgentsFunctions } from './agents-process.ts';
import type { ApiFunctions } from './api-process.ts';
import { Child } from './child.ts';
import {
  agentImageDigest,
  buildValue,
  chooseBinding,
  locateBinding,
  secretName,
  serviceHost,
  trustDomain,
  valueName,
} from './layout.ts';
import { Replica } from './replica.ts';

export interface FleetOptions {
  /** The checkout whose server runs. Its bundle must be current. Default: this checkout. */
  readonly checkout?: string;
  readonly replicas: number;
  /** The number of bindings, ten to a namespace. Each has one written secret. */
  readonly bindings: number;
  /** More flags of `letterlock server`, without the leading dashes. */
  readonly flags?: Readonly<Record<string, string>>;
  /**
   * The memory limit of a replica's container, in MiB. V8 then sizes its heap as it does in such a container, but nothing
   * enforces the limit. The default is 512, as in the chart.
   */
  readonly memoryMebibytes?: number;
  /** A folder that receives the replicas' logs and CPU profiles. By default, there are no profiles. */
  readonly profile?: string | undefined;
}

const agentProcesses = 2;
/** The number of agents that each process starts at a time. */
const batchSize = 50;
const writeConcurrency = 16;
const startSeconds = 90;

export class Fleet implements AsyncDisposable {
  readonly api = new Child<ApiFunctions>(new URL('api-process.ts', import.meta.url));
  readonly replicas: Replica[] = [];
  /** The identity that every binding lists as its writer. */
  readonly writer = createIdentity({ name: 'writer' });
  readonly #options: FleetOptions;
  readonly #admin = createIdentity({ name: 'admin', isSingleKey: true });
  readonly #certificate = createAdminCertificate('admin', this.#admin);
  /** The folder is in memory, as the agent's volume is. */
  readonly #folder = mkdtempSync('/dev/shm/letterlock-fleet-');
  readonly #resources = new AsyncDisposableStack();
  readonly #workers: Child<AgentsFunctions>[] = [];
  readonly #endpoints = new Set<string>();
  readonly #versions: number[] = [];
  #settings!: InjectionSettings;
  #fingerprint = '';
  #client!: LetterlockClient;
  #agents = 0;
  #disposed: Promise<void> | undefined;

  private constructor(options: FleetOptions) {
    this.#options = options;
    this.#resources.defer(() => rmSync(this.#folder, { recursive: true, force: true }));
    this.#resources.use(this.api);
    const interrupt = (): void => void this[Symbol.asyncDispose]().finally(() => process.exit(1));
    for (const signal of ['SIGINT', 'SIGTERM']) {
      process.once(signal, interrupt);
      this.#resources.defer(() => void process.off(signal, interrupt));
    }
  }

  /** Starts unsealed replicas, creates the bindings and writes their secrets. There are no pods yet. */
  static async start(options: FleetOptions): Promise<Fleet> {
    const fleet = new Fleet(options);
    try {
      await fleet.#start();
      return fleet;
    } catch (error) {
      await fleet[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The number of agents that have been started. */
  get agents(): number {
    return this.#agents;
  }

  /** Creates a client for one replica. The fleet closes the client. */
  connect({ origin }: Replica, identity: Identity = this.writer): LetterlockClient {
    return this.#resources.use(
      new LetterlockClient({ address: origin, trust: { pinned: this.#fingerprint }, identity, proxy: false }),
    );
  }

  /**
   * Creates pods and starts their agents, 100 at a time.
   * @param options.waits - Whether each batch waits for its files. If not, all agents start at once. Default: true.
   * @param options.signal - Stops the waiting and the starting of agents.
   */
  async addAgents(
    count: number,
    options: { readonly waits?: boolean; readonly signal?: AbortSignal } = {},
  ): Promise<void> {
    const { waits = true, signal } = options;
    const total = this.#agents + count;
    const aborted = new Promise((resolve) => signal?.addEventListener('abort', resolve, { once: true }));
    while (this.#workers.length < agentProcesses)
      this.#workers.push(this.#resources.use(new Child(new URL('agents-process.ts', import.meta.url))));
    await this.#publishEndpoints();
    const feed = async (worker: Child<AgentsFunctions>): Promise<void> => {
      while (this.#agents < total) {
        if (signal?.aborted === true) return;
        const numbers = Array.from({ length: Math.min(batchSize, total - this.#agents) }, () => this.#agents++);
        const wanted = numbers.map((number) => ({ number, binding: chooseBinding(number, this.#options.bindings) }));
        const pods = await this.api.call('createPods', { pods: wanted, settings: this.#settings });
        const started = worker.call('start', { pods, folder: this.#folder, waits });
        await Promise.race([waits ? started.then(() => this.api.call('markReady', numbers)) : started, aborted]);
      }
    };
    await Promise.all(this.#workers.map(feed));
  }

  /** Writes the next version of a binding's secret through the first replica. */
  async write(binding: number): Promise<void> {
    const { namespace, name } = locateBinding(binding);
    const ver = (this.#versions[binding] ?? 0) + 1;
    const values = new Map([[valueName, Buffer.from(buildValue(binding, ver))]]);
    await this.#client.writeBindingSecret({ namespace, binding: name, secret: secretName, values, ver });
    this.#versions[binding] = ver;
  }

  /** Counts the agents that are receiving updates. */
  async countConnected(): Promise<number> {
    return sum(await Promise.all(this.#workers.map((worker) => worker.call('countConnected'))));
  }

  /** Counts the agents whose file is missing, or does not hold the latest value of their own binding. */
  async countWrongFiles(): Promise<number> {
    return sum(await Promise.all(this.#workers.map((worker) => worker.call('countWrongFiles', this.#versions))));
  }

  /** Returns the events of all agents since the previous call. */
  async takeEvents(): Promise<AgentEvents> {
    const all = await Promise.all(this.#workers.map((worker) => worker.call('takeEvents')));
    return {
      dials: all.flatMap(({ dials }) => dials),
      writes: all.flatMap(({ writes }) => writes),
      warnings: all.flatMap(({ warnings }) => warnings),
      renewals: sum(all.map(({ renewals }) => renewals)),
    };
  }

  /** Returns the warnings that the next `takeEvents` will return. */
  async readWarnings(): Promise<readonly string[]> {
    return (await Promise.all(this.#workers.map((worker) => worker.call('readWarnings')))).flat();
  }

  /** Returns the CPU time that the running replicas have used together. */
  readCpuSeconds(): number {
    return sum(this.replicas.filter(({ isRunning }) => isRunning).map((replica) => replica.readCpuSeconds()));
  }

  /** Kills replicas, and then takes them out of the Service. */
  async kill(replicas: readonly Replica[]): Promise<void> {
    await Promise.all(replicas.map((replica) => replica.stop('SIGKILL')));
    for (const { address } of replicas) this.#endpoints.delete(address);
    await this.#publishEndpoints();
  }

  /**
   * Starts stopped replicas, and adds each to the Service as soon as it is ready. If no replica is running, the admin
   * unseals the first one. The replicas unseal each other.
   */
  async revive(replicas: readonly Replica[]): Promise<void> {
    await Promise.all(replicas.map((replica) => replica.start()));
    if (this.#endpoints.size === 0) {
      const first = replicas[0]!;
      await this.connect(first, this.#admin).giveShare({ pin: { acceptUnpinned: true }, boot: first.boot });
    }
    await Promise.all(replicas.map((replica) => this.#join(replica)));
  }

  [Symbol.asyncDispose](): Promise<void> {
    // After a signal, the scenario fails and disposes the fleet again. It must not exit before the replicas have.
    return (this.#disposed ??= this.#resources.disposeAsync());
  }

  async #start(): Promise<void> {
    await this.#createReplicas();
    await this.#createBindings();
    const [first, ...others] = this.replicas as [Replica, ...Replica[]];
    await first.start();
    using admin = new LetterlockClient({
      address: first.origin,
      trust: { onFirstContact: () => true },
      identity: this.#admin,
      proxy: false,
    });
    await admin.initialise({
      boot: first.boot,
      admins: [encodeBase64url(readCertificate(this.#certificate).der)],
      k: 1,
    });
    this.#fingerprint = (await admin.state()).fingerprint!;
    await this.connect(first, this.#admin).checkShare();
    await this.#join(first);
    await this.revive(others);
    await this.#mountTrust();
    this.#client = this.connect(first);
    let next = 0;
    const writeRest = async (): Promise<void> => {
      for (let binding = next++; binding < this.#options.bindings; binding = next++) {
        const { namespace, name } = locateBinding(binding);
        const hasKey = (): Promise<boolean> =>
          this.#client.bindingKey({ namespace, binding: name }).then(Boolean, () => false);
        await waitUntil(`the binding ${namespace}/${name} has a key`, startSeconds, hasKey);
        await this.write(binding);
      }
    };
    await Promise.all(Array.from({ length: writeConcurrency }, writeRest));
  }

  async #createReplicas(): Promise<void> {
    const { checkout = join(import.meta.dirname, '../..'), replicas, memoryMebibytes = 512, profile } = this.#options;
    const etcd = await EtcdServer.start({ isDurable: true });
    this.#resources.defer(() => etcd.close());
    const ports = { direct: await reservePort(), grpc: await reservePort(), health: await reservePort() };
    const addresses = Array.from({ length: replicas }, (_, index) => `127.0.1.${index + 1}`);
    const keys = addresses.map(() => generateSigningKey('P-256'));
    const serviceOrigin = `https://${serviceHost}:${ports.direct}`;
    const common = {
      'trust-domain': trustDomain,
      store: 'etcd',
      'etcd-endpoints': etcd.endpoint,
      'etcd-ca-file': this.#writeFile('etcd-ca.crt', etcd.credentials!.ca),
      'etcd-cert-file': this.#writeFile('etcd.crt', etcd.credentials!.certificate),
      'etcd-key-file': this.#writeFile('etcd.key', etcd.credentials!.key),
      'init-certificates': this.#writeFile('admin.crt', this.#certificate),
      'init-accept-single-holder': 'true',
      identities: this.writer.keyset!,
      kubernetes: this.#writeFile('kubeconfig', await this.api.call('listen')),
      'kubernetes-agent-image': `registry.example/letterlock-agent@${agentImageDigest}`,
      'kubernetes-agent-digests': agentImageDigest,
      'kubernetes-agent-direct-origin': serviceOrigin,
      'kubernetes-agent-target': `${serviceHost}:${ports.grpc}`,
    };
    this.#settings = loadConfig({ flags: { ...common, 'init-accept-single-holder': true } }).kubernetes!.injection!;
    if (profile !== undefined) mkdirSync(profile, { recursive: true });
    for (const [index, address] of addresses.entries()) {
      const key = keys[index]!.keyObject.export({ format: 'pem', type: 'pkcs8' });
      const flags = {
        ...common,
        'kubernetes-pod': `letterlock-server-${index}`,
        'listen-direct': `${address}:${ports.direct}`,
        'listen-grpc': `${address}:${ports.grpc}`,
        'listen-health': `${address}:${ports.health}`,
        'public-origins': `${serviceOrigin},https://${address}:${ports.direct}`,
        'attest-static-key-file': this.#writeFile(`replica-${index}.key`, key),
        'attest-static-fingerprints': keys.map(({ thumbprint }) => thumbprint).join(','),
        peers: addresses.map((each) => `${each}:${ports.grpc}`).join(','),
        ...this.#options.flags,
      };
      const nodeFlags = [
        `--max-old-space-size=${memoryMebibytes / 2}`,
        ...(profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profile}`]),
      ];
      const logFile = join(profile ?? this.#folder, `replica-${index}.log`);
      const replica = new Replica({ checkout, address, ports, flags, nodeFlags, logFile });
      this.replicas.push(replica);
      // Node writes a profile only if the process exits by itself.
      this.#resources.defer(() => replica.stop(profile === undefined ? 'SIGKILL' : 'SIGTERM'));
    }
  }

  async #createBindings(): Promise<void> {
    const bindings = Array.from({ length: this.#options.bindings }, (_, binding) => locateBinding(binding));
    for (const name of new Set(['kube-system', 'letterlock-system', ...bindings.map(({ namespace }) => namespace)])) {
      const body = { apiVersion: 'v1', kind: 'Namespace', metadata: { name } };
      await this.api.call('send', { method: 'POST', path: '/api/v1/namespaces', body });
    }
    for (const metadata of bindings) {
      const spec = {
        workload: { serviceAccountNames: [metadata.name] },
        secrets: [{ name: secretName, keys: [valueName], files: [{ path: valueName, key: valueName }] }],
        writers: { identities: [{ name: 'writer', thumbprint: this.writer.id, secrets: ['*'] }] },
      };
      const body = { apiVersion: 'letterlock.dev/v1alpha1', kind: 'SecretBinding', metadata, spec };
      const path = `/apis/letterlock.dev/v1alpha1/namespaces/${metadata.namespace}/secretbindings`;
      await this.api.call('send', { method: 'POST', path, body });
    }
  }

  /** Copies the trust ConfigMap into the folder that all agents read, as the kubelet would. */
  async #mountTrust(): Promise<void> {
    const path = `/api/v1/namespaces/${locateBinding(0).namespace}/configmaps/${trustConfigMap.name}`;
    mkdirSync(join(this.#folder, 'trust'));
    await waitUntil('the controller has published the trust bundle', startSeconds, async () => {
      const found = await this.api.call('send', { method: 'GET', path }).catch(() => ({}));
      const { data = {} } = found as { readonly data?: Readonly<Record<string, string>> };
      for (const [name, content] of Object.entries(data)) this.#writeFile(join('trust', name), content);
      return trustConfigMap.bundle in data;
    });
  }

  async #join(replica: Replica): Promise<void> {
    await waitUntil(`the replica at ${replica.address} is ready`, startSeconds, () => replica.isReady());
    this.#endpoints.add(replica.address);
    await this.#publishEndpoints();
  }

  async #publishEndpoints(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.call('setEndpoints', [...this.#endpoints])));
  }

  #writeFile(name: string, content: string): string {
    const path = join(this.#folder, name);
    writeFileSync(path, content, { mode: 0o600 });
    return path;
  }
}

/**
 * Polls until a condition holds.
 * @throws An error that quotes `condition`, after `seconds`.
 */
export async function waitUntil(condition: string, seconds: number, holds: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + seconds * 1000;
  while (!(await holds())) {
    if (performance.now() > deadline) throw new Error(`Timed out after ${seconds} s waiting until ${condition}`);
    await pause(100);
  }
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
