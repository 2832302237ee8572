/** Runs this release's server on the etcd snapshot of an earlier release, at the time of that snapshot. @module */
import { randomUUID } from 'node:crypto';
import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { createIdentity, LetterlockClient, parseKeyFile, type Identity } from '@letterlock/client';
import type { RetainedBindings } from '@letterlock/core';
import { buildLivePod, liveBinding, reviewedPod } from '@letterlock/core/testing';
import { generateOpeningKey, generateSigningKey, getSealingKey } from '@letterlock/crypto';
import { loadConfig } from '@letterlock/server/config';
import { startServer, type RunningServer } from '@letterlock/server/main';
import { EtcdServer, EtcdStore } from '@letterlock/server/testing';
import { reservePort } from '@letterlock/server/testing/ports';
import { createEtcdSettings, createFakeWorkloads, TestAgent } from '@letterlock/server/testing/workloads';

interface Facts {
  /** The Unix time of the snapshot, in seconds. */
  readonly writtenAt: number;
  readonly trustDomain: string;
  readonly fingerprint: string;
  readonly claimId: string;
  readonly wraps: Readonly<Record<string, string>>;
  /** The id of an identity that was revoked. */
  readonly former: string;
  readonly admins: readonly string[];
}

/** The etcd prefixes of the released store, and of the store into which its backups are restored. */
const prefixes = { original: 'letterlock/', restored: 'restored/' } as const;

export class ReleasedStore {
  readonly facts: Facts;
  readonly writer: Identity;
  readonly reader: Identity;
  readonly admins: readonly [Identity, Identity, Identity];
  stores!: Readonly<Record<keyof typeof prefixes, EtcdStore>>;
  server!: RunningServer;
  readonly #folder: string;
  readonly #fake = createFakeWorkloads({ unsealed: (services) => (this.#retained = services?.retained) });
  #retained: RetainedBindings | undefined;
  readonly #clients: LetterlockClient[] = [];
  readonly #resources = new AsyncDisposableStack();
  #flags: Readonly<Record<string, string>> = {};
  #agentsPort = 0;
  #startedMilliseconds: number | undefined;

  /** @param heldBindings - The bindings of the namespace `shop` whose key the reader holds. */
  constructor(folder: string, heldBindings: readonly string[]) {
    this.#folder = join(import.meta.dirname, folder);
    this.facts = JSON.parse(this.#read('facts.json').toString()) as Facts;
    const readIdentity = (name: string): Identity => {
      const { signingKey, openingKeys } = parseKeyFile(this.#read(`${name}.key`));
      return { id: signingKey.thumbprint, signingKey, openingKeys };
    };
    this.writer = readIdentity('writer');
    this.reader = readIdentity('reader');
    this.admins = [readIdentity('admin-1'), readIdentity('admin-2'), readIdentity('admin-3')];
    const holders = [{ name: 'reader', thumbprint: this.reader.id }];
    for (const name of heldBindings)
      this.#fake.bindings.put(liveBinding({ name, holders, keyHeldBy: name === 'kept' ? 'Pod' : 'Reader' }));
  }

  /** Returns the time, which runs from the snapshot's once a server has started, because the stored wraps expire. */
  nowSeconds(): number {
    return this.facts.writtenAt + Math.floor((Date.now() - (this.#startedMilliseconds ?? Date.now())) / 1000);
  }

  async startEtcd(): Promise<void> {
    const folder = this.#resources.use(mkdtempDisposableSync(join(tmpdir(), 'letterlock-upgrade-')));
    const [snapshot, keyFile] = [join(folder.path, 'snapshot.db'), join(folder.path, 'replica.key')];
    writeFileSync(snapshot, gunzipSync(this.#read('snapshot.db.gz')));
    const etcd = this.#resources.adopt(await EtcdServer.start({ snapshot }), (each) => each.close());
    const open = (prefix: string): EtcdStore =>
      this.#resources.adopt(
        new EtcdStore({ endpoints: [etcd.endpoint], credentials: etcd.credentials, prefix }),
        (each) => each.close(),
      );
    this.stores = { original: open(prefixes.original), restored: open(prefixes.restored) };
    const replica = generateSigningKey('P-256');
    writeFileSync(keyFile, replica.keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
    this.#flags = {
      ...this.#resources.use(createEtcdSettings([etcd])).flags,
      'trust-domain': this.facts.trustDomain,
      'init-threshold': '2',
      'listen-direct': '127.0.0.1:0',
      'attest-static-key-file': keyFile,
      'attest-static-fingerprints': replica.thumbprint,
      'listen-health': 'none',
      'log-level': 'silent',
    };
    this.#resources.defer(() => this.stopServer());
  }

  /** Starts a sealed server, whose settings name the admins of the released store. */
  async startServer(store: keyof typeof prefixes): Promise<void> {
    this.#startedMilliseconds ??= Date.now();
    this.#agentsPort = await reservePort();
    const flags = {
      ...this.#flags,
      'etcd-prefix': prefixes[store],
      'init-certificates': this.facts.admins,
      'listen-grpc': `127.0.0.1:${this.#agentsPort}`,
    };
    const clock = { nowSeconds: () => this.nowSeconds(), monotonicSeconds: () => Math.floor(performance.now() / 1000) };
    this.server = await startServer(loadConfig({ flags }), { clock, workloadPorts: this.#fake.ports });
  }

  async unseal(admins: readonly Identity[]): Promise<void> {
    for (const admin of admins)
      await this.createClient(admin).giveShare({ pin: { acceptUnpinned: true }, boot: this.server.bootFingerprint });
  }

  createClient(identity: Identity): LetterlockClient {
    const client = new LetterlockClient({
      address: this.server.origin,
      trust: { pinned: this.facts.fingerprint },
      identity,
    });
    this.#clients.push(client);
    return client;
  }

  /** Enrols the agent of a new pod, and returns the outcome of its request for a secret. */
  async readAsNewPod(path: string): Promise<unknown> {
    const { trustDomain } = this.facts;
    const podUid = randomUUID();
    const [podName, token] = [`orders-${podUid}`, `the token of ${podUid}`];
    const { witness } = this.#fake;
    witness.tokens.set(token, {
      facts: { ...reviewedPod, podName, podUid },
      audience: `letterlock-enrol:${trustDomain}`,
    });
    const pod = buildLivePod({ metadata: { name: podName, uid: podUid }, status: { podIP: '127.0.0.1' } });
    witness.pods.set(`${reviewedPod.namespace}/${podName}`, pod);
    const identity = createIdentity();
    const { chain } = await this.createClient(identity).enrol(token);
    const agent = new TestAgent({ port: this.#agentsPort, trustDomain, key: identity.signingKey, chain });
    try {
      return await agent.call('Read', { path, rpk: getSealingKey(generateOpeningKey('P-256')).jwk });
    } finally {
      agent.close();
    }
  }

  /** Runs the sweep for deleted bindings as in a new cluster without bindings, and returns what it did with each. */
  async sweepWithoutBindings(): Promise<{ readonly purged: readonly string[]; readonly missing: readonly string[] }> {
    const missing: string[] = [];
    const purged = await this.#retained!.sweep({
      exists: () => false,
      deletions: { find: () => undefined, clear: async () => undefined },
      purge: async () => undefined,
      missing: (_namespace, name) => void missing.push(name),
    });
    return { purged, missing };
  }

  async stopServer(): Promise<void> {
    for (const client of this.#clients.splice(0)) client.close();
    await (this.server as RunningServer | undefined)?.close();
  }

  close(): Promise<void> {
    return this.#resources.disposeAsync();
  }

  #read(name: string): Buffer {
    return readFileSync(join(this.#folder, name));
  }
}
