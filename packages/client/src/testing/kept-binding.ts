/**
 * Runs a real server in this process with one binding that has keepers. Tests add simulated pods, which wait for a
 * keeper and make the same calls as a real agent.
 * @module
 */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { requestDelivery, decodeValues, readSecret, RpcClient, type Trust } from '@letterlock/agent/testing';
import {
  agentImageDigest,
  injectionSettings,
  liveBinding,
  buildLivePod,
  reviewedPod,
} from '@letterlock/core/testing/fake-cluster';
import {
  certificatePem,
  createSelfSignedCertificate,
  detachPlan,
  generateSigningKey,
  hash43,
  importVerifyingKey,
  verifyBundle,
  randomIdentifier,
  type SigningKey,
} from '@letterlock/crypto';
import { canonicalize, decodeBase64url, type JcsObject, type WatchEvent } from '@letterlock/protocol';
import { loadConfig, startServer, type RunningServer } from '@letterlock/server';
import { reservePort } from '@letterlock/server/testing/ports';
import { createFakeWorkloads } from '@letterlock/server/testing/workloads';
import type { ClientOptions } from '../client-options.ts';
import { LetterlockClient } from '../client.ts';
import { createIdentity, type Identity } from '../identities/identity.ts';

type KubernetesServices = NonNullable<
  Parameters<NonNullable<ReturnType<typeof createFakeWorkloads>['ports']['unsealed']>>[0]
>;

export const keptBinding = { namespace: 'shop', binding: 'orders-db' } as const;
const { namespace, binding } = keptBinding;
const { trustDomain } = injectionSettings;
const evidence = { t: 'binding', ns: namespace, name: binding } as const;
const nowSeconds = (): number => Math.floor(Date.now() / 1000);
const secretKey = 'password';

/** A simulated pod with an enrolled agent. */
export interface KeptPod extends Disposable {
  readonly name: string;
  readonly uid: string;
  readonly identity: Identity;
  /** Resolves once the pod can read `count` secrets. */
  readonly offered: (count: number) => Promise<void>;
  /** Reads a secret's value. Rejects with 'not_found' until a keeper has passed the secret's file key to this pod. */
  readonly read: (secret: string, ver?: number) => Promise<string>;
  /** Reads the latest version of a secret of any binding, and returns all of its values. */
  readonly readAll: (binding: string, secret: string) => Promise<Record<string, string>>;
  /** Waits for a one-time secret that was written to this pod, and returns its value. */
  readonly open: () => Promise<string>;
  /** Returns the signed delivery plan that arrived with the last one-time secret, if that secret had a plan. */
  readonly attachedPlan: () => string | undefined;
}

export class KeptBinding implements AsyncDisposable {
  readonly fake: ReturnType<typeof createFakeWorkloads>;
  readonly writer = createIdentity();
  readonly #folder = mkdtempSync(join(tmpdir(), 'letterlock-kept-'));
  readonly #keepers: readonly Identity[];
  readonly #grpcPort: number;
  readonly #cleanups: (() => void)[] = [];
  server!: RunningServer;
  services!: KubernetesServices;

  private constructor(keepers: readonly Identity[], grpcPort: number, unsealed: () => void) {
    this.#keepers = keepers;
    this.#grpcPort = grpcPort;
    this.fake = createFakeWorkloads({
      checkSourceAddress: false,
      serviceHosts: ['localhost'],
      forms: () => ({ settings: [injectionSettings], imageDigests: [agentImageDigest] }),
      unsealed: (services) => {
        if (services === undefined) return;
        this.services = services;
        unsealed();
      },
    });
  }

  /**
   * Starts the server and registers the writer and the keepers.
   * @param keepers - The identities that the binding lists as keepers.
   * @param secrets - The names of the binding's secrets.
   */
  static async start(keepers: readonly Identity[], secrets: readonly string[] = ['db']): Promise<KeptBinding> {
    const ready = Promise.withResolvers<void>();
    const world = new KeptBinding(keepers, await reservePort(), ready.resolve);
    world.fake.bindings.put(
      liveBinding({
        namespace,
        name: binding,
        keyHeldBy: 'Pod',
        serviceAccountNames: [reviewedPod.serviceAccount],
        holders: keepers.map(({ id }, index) => ({ name: `keeper-${index}`, thumbprint: id })),
        secrets: secrets.map((name) => ({ name, opens: 'Unlimited' })),
        writers: { serviceAccounts: [], identities: [{ thumbprint: world.writer.id, secrets: ['*'] }] },
      }),
    );
    // The gRPC listener also serves replicas, so it needs attestation settings even though no other replica exists.
    const replica = generateSigningKey('P-256');
    const keyFile = join(world.#folder, 'replica.key');
    writeFileSync(keyFile, replica.keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
    const flags = {
      ...world.fake.flags,
      store: 'memory',
      'listen-direct': '127.0.0.1:0',
      'listen-health': 'none',
      'listen-grpc': `127.0.0.1:${world.#grpcPort}`,
      'init-certificates': [adminCertificate(generateSigningKey('P-256'))],
      'init-accept-single-holder': true,
      'attest-static-key-file': keyFile,
      'attest-static-fingerprints': replica.thumbprint,
      'log-level': 'silent',
    };
    world.server = await startServer(loadConfig({ flags }), { workloadPorts: world.fake.ports });
    await ready.promise;
    for (const identity of [world.writer, ...keepers]) await world.client(identity).register({ evidence });
    return world;
  }

  /** Creates a client that is closed together with the server. */
  client(identity: Identity, options: Partial<ClientOptions> = {}): LetterlockClient {
    const client = new LetterlockClient({ ...this.#buildOptions(identity), ...options });
    this.#cleanups.push(() => client.close());
    return client;
  }

  /** Writes a version of a secret with `text` as its only value, encrypted to the keepers. */
  async write(secret: string, ver: number, text: string, writer: Identity = this.writer): Promise<void> {
    const values = new Map([[secretKey, text]]);
    const to = this.#keepers.map(({ id }) => id);
    await this.client(writer).writeBindingSecret({ ...keptBinding, secret, ver, values, to });
  }

  /** Adds a pod that the binding selects. Its agent enrols and then watches for secrets. */
  async addPod(name: string, serviceAccount = reviewedPod.serviceAccount): Promise<KeptPod> {
    const [uid, token, identity] = [randomUUID(), `the token of ${name}`, createIdentity()];
    const facts = { ...reviewedPod, serviceAccount, podName: name, podUid: uid };
    this.fake.witness.tokens.set(token, { facts, audience: `letterlock-enrol:${trustDomain}` });
    this.fake.witness.pods.set(
      `${namespace}/${name}`,
      buildLivePod({ metadata: { name, uid }, spec: { serviceAccountName: serviceAccount } }),
    );
    const { chain, bundle, sik } = await this.client(identity).enrol(token);
    const instanceKey = importVerifyingKey(sik);
    const { certs, seq } = verifyBundle(bundle, instanceKey, { nowSeconds: nowSeconds(), minSeq: 1 });
    const trust: Trust = { instanceKey, caCertificates: certs.map(toPem), seq };
    const rpc = new RpcClient({
      target: `localhost:${this.#grpcPort}`,
      trustDomain,
      key: identity.signingKey,
      certificates: chain.map(toPem),
      caCertificates: trust.caCertificates,
      nowSeconds,
    });
    const stop = new AbortController();
    const readable = new Set<string>();
    const wraps = new Set<string>();
    const events = new EventTarget();
    const onEvent = ({ secret, version, wrap, awaitsKey }: WatchEvent): void => {
      if (version > 0 && awaitsKey !== true) readable.add(secret);
      if (wrap !== '') wraps.add(wrap);
      events.dispatchEvent(new Event('event'));
    };
    void rpc.watch(onEvent, stop.signal).catch(() => undefined);
    const selector = `spiffe://${trustDomain}/ns/${namespace}/sa/${serviceAccount}`;
    const end = (): void => {
      stop.abort();
      rpc.close();
    };
    this.#cleanups.push(end);
    let attachedPlan: string | undefined;
    return {
      name,
      uid,
      identity,
      offered: async (count) => {
        while (readable.size < count) await once(events, 'event', { signal: stop.signal });
      },
      read: async (secret, version = 1) => {
        const options = { rpc, trust, identity, selector, namespace, signal: stop.signal };
        const { values } = await readSecret({ binding, secret, version }, options);
        return Buffer.from(values.get(secretKey)!.expose()).toString();
      },
      readAll: async (from, secret) => {
        const options = { rpc, trust, identity, selector, namespace, signal: stop.signal };
        const { values } = await readSecret({ binding: from, secret, version: 1 }, options);
        return Object.fromEntries([...values].map(([key, value]) => [key, Buffer.from(value.expose()).toString()]));
      },
      open: async () => {
        while (wraps.size === 0) await once(events, 'event', { signal: stop.signal });
        const [id = ''] = wraps;
        const cid = randomIdentifier();
        const sentBodyHashes: string[] = [];
        const request = (rpk: JcsObject): string => {
          const body = canonicalize({ cid, id, rpk });
          sentBodyHashes.push(hash43(body));
          return body;
        };
        const options = { rpc, trust, identity, selector, namespace, signal: stop.signal };
        const { content } = await requestDelivery('Open', request, { id, cid, sentBodyHashes }, options);
        attachedPlan = detachPlan(content.expose()).jws;
        const { values } = decodeValues(content.expose());
        return Buffer.from(values.get(secretKey)!.expose()).toString();
      },
      attachedPlan: () => attachedPlan,
      [Symbol.dispose]: end,
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const end of this.#cleanups) end();
    await this.server.close();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #buildOptions(identity: Identity) {
    const address = this.server.origin.replace('//localhost', '//127.0.0.1');
    return { address, trust: { pinned: this.server.fingerprint! }, identity };
  }
}

function toPem(der: string): string {
  return certificatePem(decodeBase64url(der));
}

function adminCertificate(key: SigningKey): string {
  const dates = { notBeforeSeconds: nowSeconds() - 60, notAfterSeconds: nowSeconds() + 3600 };
  return certificatePem(createSelfSignedCertificate({ key, commonName: 'admin', ...dates }));
}
