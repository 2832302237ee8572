/** Runs three replicas on one etcd, with three admins (a quorum of two), a writer and a reader. @module */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  createIdentity,
  formatKeyFile,
  LetterlockClient,
  type ClientOptions,
  type Identity,
  type SharePin,
} from '@letterlock/client';
import { certificatePem, createSelfSignedCertificate, generateSigningKey, readCertificate } from '@letterlock/crypto';
import { encodeBase64url } from '@letterlock/protocol';
import { EtcdServer } from '@letterlock/server/testing';
import { reservePort } from '@letterlock/server/testing/ports';
import { program, Replica } from './replica.ts';

/** A public origin that all replicas share. Its name is never resolved, because clients dial explicit addresses. */
export const sharedOrigin = 'https://letterlock.test:8443';
const adminNames = ['anna', 'ben', 'carla'] as const;
export type AdminName = (typeof adminNames)[number];

export class Installation implements AsyncDisposable {
  readonly folder: string;
  readonly replicas: readonly [Replica, Replica, Replica];
  readonly admins: Readonly<Record<AdminName, Identity>>;
  readonly writer = createIdentity({ name: 'walter' });
  readonly reader = createIdentity({ name: 'rita' });
  readonly #etcd: EtcdServer;
  readonly #certificates: readonly string[];
  readonly #pins = new Map<string, SharePin>();
  readonly #clients: LetterlockClient[] = [];
  #fingerprint = '';

  private constructor(
    etcd: EtcdServer,
    ports: readonly [number, number, number],
    peerPorts: readonly number[],
    hasAuditFiles: boolean,
  ) {
    this.#etcd = etcd;
    this.folder = mkdtempSync(join(tmpdir(), 'letterlock-replicas-'));
    this.admins = Object.fromEntries(
      adminNames.map((name) => [name, createIdentity({ name, isSingleKey: true })]),
    ) as Record<AdminName, Identity>;
    this.#certificates = adminNames.map((name) => createAdminCertificate(name, this.admins[name]));
    const args = this.#buildServerArguments();
    const peerArguments = this.#buildPeerArguments(peerPorts);
    this.replicas = ports.map(
      (port, index) =>
        new Replica({
          port,
          folder: this.folder,
          args: [
            ...args,
            ...(peerArguments[index] ?? []),
            ...(hasAuditFiles ? [`--audit-sinks=file:${join(this.folder, `audit-${port}.jsonl`)}`] : []),
            `--listen-direct=127.0.0.1:${port}`,
            `--public-origins=https://127.0.0.1:${port},${sharedOrigin}`,
          ],
        }),
    ) as [Replica, Replica, Replica];
  }

  /**
   * Starts all replicas. The first is initialised and therefore unsealed. The others stay sealed, unless `hasPeers`
   * lets the replicas attest and unseal each other. With `hasAuditFiles`, each writes `audit-<port>.jsonl` in `folder`.
   */
  static async start({ hasPeers = false, hasAuditFiles = false } = {}): Promise<Installation> {
    const etcd = await EtcdServer.start();
    const peerPorts = hasPeers ? [await reservePort(), await reservePort(), await reservePort()] : [];
    const created = new Installation(
      etcd,
      [await reservePort(), await reservePort(), await reservePort()],
      peerPorts,
      hasAuditFiles,
    );
    for (const replica of created.replicas) {
      await replica.start();
      if (replica === created.replicas[0]) await created.#initialise(replica);
    }
    return created;
  }

  /** The fingerprint of the instance key. */
  get fingerprint(): string {
    return this.#fingerprint;
  }

  /** Creates a client for all replicas. It tries the first replica first, unless `options` overrides that. */
  client(identity: Identity, options: Partial<ClientOptions> = {}): LetterlockClient {
    const created = new LetterlockClient({
      address: this.replicas.map(({ address }) => address),
      trust: { pinned: this.#fingerprint },
      identity,
      pick: () => 0,
      ...options,
    });
    this.#clients.push(created);
    return created;
  }

  /** Runs a `letterlock` command as an admin against the given replicas, with a temporary home folder. */
  async letterlock(
    as: AdminName,
    command: string,
    replicas: readonly Replica[] = this.replicas,
  ): Promise<{ readonly status: number | null; readonly stdout: string; readonly stderr: string }> {
    const child = spawn(program, command.split(' '), {
      cwd: this.folder,
      env: {
        PATH: process.env['PATH'] ?? '',
        HOME: join(this.folder, 'home'),
        LETTERLOCK_ADDRESS: replicas.map(({ address }) => address).join(','),
        LETTERLOCK_KEY: join(this.folder, `${as}.key`),
      },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const [stdout, stderr]: [Buffer[], Buffer[]] = [[], []];
    child.stdout.on('data', (chunk: Buffer) => stdout.push(chunk));
    child.stderr.on('data', (chunk: Buffer) => stderr.push(chunk));
    const [status] = (await once(child, 'close')) as [number | null];
    return { status, stdout: Buffer.concat(stdout).toString(), stderr: Buffer.concat(stderr).toString() };
  }

  /** Unseals one replica with the shares of two admins. */
  async unseal({ address, boot }: Replica): Promise<void> {
    for (const name of ['anna', 'ben'] as const) {
      const identity = this.admins[name];
      using admin = this.client(identity, { address });
      await admin.giveShare({ pin: this.#pins.get(identity.id)!, boot });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.close();
    for (const replica of this.replicas) await replica.stop();
    await this.#etcd.close();
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #initialise({ address, boot }: Replica): Promise<void> {
    const anna = new LetterlockClient({ address, trust: { onFirstContact: () => true }, identity: this.admins.anna });
    await anna.initialise({
      boot,
      admins: this.#certificates.map((pem) => encodeBase64url(readCertificate(pem).der)),
      k: 2,
    });
    this.#fingerprint = (await anna.state()).fingerprint!;
    anna.close();
    for (const identity of Object.values(this.admins)) {
      using admin = this.client(identity, { address });
      this.#pins.set(identity.id, await admin.checkShare());
    }
  }

  /** Returns, for each of the replicas' gRPC ports, the arguments that give that replica a static identity. */
  #buildPeerArguments(ports: readonly number[]): readonly (readonly string[])[] {
    const keys = ports.map(() => generateSigningKey('P-256'));
    return keys.map(({ keyObject }, index) => {
      const file = join(this.folder, `replica-${index}.key`);
      writeFileSync(file, keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
      return [
        `--attest-static-key-file=${file}`,
        `--attest-static-fingerprints=${keys.map(({ thumbprint }) => thumbprint).join(',')}`,
        `--listen-grpc=127.0.0.1:${ports[index]}`,
        `--peers=${ports.map((port) => `127.0.0.1:${port}`).join(',')}`,
      ];
    });
  }

  #buildServerArguments(): readonly string[] {
    const { ca, certificate, key } = this.#etcd.credentials!;
    mkdirSync(join(this.folder, 'home'));
    const file = (name: string, content: string | Uint8Array): string => {
      writeFileSync(join(this.folder, name), content, { mode: 0o600 });
      return name;
    };
    for (const name of adminNames) file(`${name}.key`, formatKeyFile(this.admins[name]).expose());
    const grants = [
      { who: this.writer.id, verbs: ['wrap', 'write'], path: 'team-a' },
      { who: this.reader.id, verbs: ['read'], path: 'team-a' },
    ];
    const settings = {
      'trust-domain': 'test.example',
      store: 'etcd',
      'etcd-endpoints': this.#etcd.endpoint,
      'etcd-ca-file': file('etcd-ca.crt', ca),
      'etcd-cert-file': file('etcd.crt', certificate),
      'etcd-key-file': file('etcd.key', key),
      'init-certificates': this.#certificates.map((pem, index) => file(`${index}.crt`, pem)).join(','),
      'init-threshold': '2',
      'listen-health': 'none',
      identities: `${this.writer.keyset!},${this.reader.keyset!}`,
      grants: JSON.stringify(grants),
    };
    return Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
  }
}

export function createAdminCertificate(name: string, admin: Identity): string {
  const now = Math.floor(Date.now() / 1000);
  const validity = { notBeforeSeconds: now - 300, notAfterSeconds: now + 86_400 };
  return certificatePem(createSelfSignedCertificate({ key: admin.signingKey, commonName: name, ...validity }));
}
