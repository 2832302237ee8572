/**
 * Plants secrets in a typical workflow that includes failures. It then searches for them, in every encoding, in the
 * server's output and in its memory after sealing. A control run without encryption or sealing shows that the search
 * can find them.
 * @module
 */
import { randomUUID, type KeyObject } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { beforeAll, describe, expect, jest, test } from '@jest/globals';
import { agentImageDigest, injectionSettings, reviewedPod } from '@letterlock/core/testing';
import { openWithShares } from '@letterlock/core/testing/stored-records';
import {
  combineShares,
  createKeyset,
  deriveKey,
  generateOpeningKey,
  decryptJwe,
  decryptShare,
  getSealingKey,
  randomIdentifier,
  encryptEnvelope,
  encryptKeeperSlot,
  verifyKeyset,
  type SigningKey,
} from '@letterlock/crypto';
import { enrolResponse, labels, readClaims, typ } from '@letterlock/protocol';
import { buildMilliseconds, EtcdServer, etcdProgram } from '../etcd/testing/etcd-server.ts';
import { EtcdStore } from '../etcd/etcd-store.ts';
import { createEtcdSettings } from '../testing/etcd-settings.ts';
import { createFakeWorkloads } from '../testing/fake-workloads.ts';
import type { RawHttpResponse } from '../testing/raw-connection.ts';
import { search, type Place, type Planted } from '../testing/search-planted.ts';
import { TestAgent } from '../testing/test-agent.ts';
import type { TestClient, TestRequest } from '../testing/test-client.ts';
import {
  applyAdminOperation,
  createAdmin,
  createIdentity,
  giveShare,
  grantWrap,
  initialise,
  nowSeconds,
  register,
  fetchUnsealStatus,
  createWrapEnvelope,
  type TestIdentity,
  type TestServer,
} from '../testing/test-server.ts';
import { InspectedServer } from '../testing/inspected-server.ts';
import { reservePort } from '../testing/ports.ts';

jest.setTimeout(180_000);
beforeAll(() => void etcdProgram(), buildMilliseconds);

/** The places that are searched. `wal` and `database` are etcd's files. */
type PlaceName = 'log' | 'audit' | 'metrics' | 'refusals' | 'wal' | 'database' | 'memory';

/** The secrets that a run planted, and the data to search for them. */
interface Run {
  readonly planted: Planted;
  readonly exposed: Readonly<Record<PlaceName, Place>>;
}

function privatePart(key: KeyObject): Buffer {
  return Buffer.from(key.export({ format: 'jwk' }).d!, 'base64url');
}

/** A client that records the secrets to search for, and the error responses that it received. */
class RecordingClient {
  readonly planted = new Map<string, Buffer>();
  readonly refusals: string[] = [];
  readonly #client: TestClient;
  #count = 0;

  constructor(client: TestClient) {
    this.#client = client;
  }

  plant(name: string, secret: Uint8Array | string): void {
    this.planted.set(name, Buffer.from(secret as string));
  }

  /** Generates a unique string and plants it. */
  text(what: string): string {
    const text = `canary-${what}-${randomUUID()}`;
    this.plant(what, text);
    return text;
  }

  async prove(key: SigningKey, request: TestRequest): Promise<RawHttpResponse> {
    const proof = this.#client.createProof(key, request);
    this.#count += 1;
    this.plant(`proof ${this.#count}`, proof.slice(proof.lastIndexOf('.') + 1));
    return this.send({ ...request, headers: { Authorization: `Letterlock ${proof}`, ...request.headers } });
  }

  async send(request: TestRequest): Promise<RawHttpResponse> {
    return this.note(await this.#client.send(request));
  }

  note(response: RawHttpResponse): RawHttpResponse {
    if (response.status >= 400) this.refusals.push(JSON.stringify(response.headers), response.body);
    return response;
  }
}

/** Returns the identity with a keyset that contains the given name. */
function named(identity: TestIdentity, name: string): TestIdentity {
  const enc = getSealingKey(identity.enc);
  return { ...identity, keyset: createKeyset({ sig: identity.sig, enc, seq: 1, iat: nowSeconds(), name }) };
}

/** Waits for the first record below a prefix, because some records are created in the background after unsealing. */
async function firstBelow(store: EtcdStore, prefix: string): Promise<Uint8Array> {
  for (;;) {
    const [entry] = (await store.range({ prefix, limit: 1 })).entries;
    if (entry !== undefined) return entry.value;
    await pause(50);
  }
}

/** Plants every share, and the keys that two shares unlock: the master key, the KEK and all of the service's keys. */
async function plantKeys(
  witness: RecordingClient,
  server: TestServer,
  store: EtcdStore,
  isBarrierDisabled: boolean,
): Promise<void> {
  const shares = [];
  for (const [index, admin] of server.admins.entries()) {
    const { share: sealed, inst, gen } = await fetchUnsealStatus(server, admin);
    const { share } = await decryptShare(sealed, admin.enc, { inst, gen });
    const bytes = share.expose();
    witness.plant(`share ${index}`, bytes.subarray(0, -1));
    shares.push({ x: bytes.at(-1)!, share });
  }
  using masterKey = await combineShares(2, shares.slice(0, 2));
  using kek = deriveKey(masterKey, new Uint8Array(0), labels.kek);
  using barrier = await openWithShares(store, new Map(server.admins.map(({ id, enc }) => [id, enc])));
  const { keyring } = barrier;
  witness.plant('master key', masterKey.expose());
  witness.plant('KEK', kek.expose());
  witness.plant('names key', keyring.namesKey.expose());
  witness.plant('term', keyring.termKey(1)!.expose());
  witness.plant('instance key', privatePart(keyring.instanceKey.keyObject));
  for (const [name, path] of Object.entries({ 'authority key': 'sys/ca', 'binding key': 'bk/shop/orders-db' })) {
    const value = await firstBelow(store, isBarrierDisabled ? path : barrier.getKey(path));
    const record = Buffer.from(isBarrierDisabled ? value : barrier.decrypt(path, value));
    // These bytes precede a 32-byte private key. @source RFC 5915 §3
    const start = record.indexOf(Buffer.from('0201010420', 'hex')) + 5;
    witness.plant(name, record.subarray(start, start + 32));
  }
}

/**
 * Runs the workflow, including failures, on its own server and store. With `isBarrierDisabled`, the barrier does not encrypt
 * and the server is not sealed at the end.
 */
async function run({ isBarrierDisabled }: { readonly isBarrierDisabled: boolean }): Promise<Run> {
  await using cleanUp = new AsyncDisposableStack();
  const folder = mkdtempSync(join(tmpdir(), 'letterlock-canary-'));
  cleanUp.defer(() => rmSync(folder, { recursive: true, force: true }));
  const etcd = await EtcdServer.start();
  cleanUp.defer(() => etcd.close());
  const settings = cleanUp.use(createEtcdSettings([etcd]));
  const admins = ['one', 'two', 'three'].map((name) => createAdmin(name));
  const kubernetes = createFakeWorkloads();
  const [keeper, keptWriter] = [createIdentity(), createIdentity()];
  const agentsPort = await reservePort();
  const replica = createIdentity();
  const replicaKey = join(folder, 'replica.key');
  writeFileSync(replicaKey, replica.sig.keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
  const watched = await InspectedServer.start(
    folder,
    {
      isBarrierDisabled,
      kept: {
        holders: [{ name: 'keeper', thumbprint: keeper.id }],
        writers: { serviceAccounts: [], identities: [{ thumbprint: keptWriter.id, secrets: ['*'] }] },
      },
      forms: { settings: [injectionSettings], imageDigests: [agentImageDigest] },
      flags: {
        ...settings.flags,
        ...kubernetes.flags,
        'listen-direct': '127.0.0.1:0',
        'listen-grpc': `127.0.0.1:${agentsPort}`,
        // The gRPC listener requires attestation settings, although there are no other replicas.
        'attest-static-key-file': replicaKey,
        'attest-static-fingerprints': replica.id,
        'listen-health': '127.0.0.1:0',
        'log-level': 'debug',
        'init-certificates': admins.map(({ pem }) => pem),
        'init-threshold': '2',
        'audit-sinks': [`file:${join(folder, 'audit.jsonl')}`],
      },
    },
    kubernetes.witness,
  );
  cleanUp.defer(() => watched.close());
  const server = watched.as(admins);
  await initialise(server, 2);
  const client = await server.connect();
  cleanUp.defer(() => client.close());

  const witness = new RecordingClient(client);
  const [content, path, name, rubbish] = ['content', 'path', 'name', 'rubbish'].map((what) => witness.text(what)) as [
    string,
    string,
    string,
    string,
  ];
  const [writer, reader, other, agent] = [
    named(createIdentity(), name),
    createIdentity(),
    createIdentity(),
    createIdentity(),
  ];
  for (const [index, { sig, enc }] of [writer, reader, other, agent, ...admins].entries()) {
    witness.plant(`signing key ${index}`, privatePart(sig.keyObject));
    witness.plant(`opening key ${index}`, privatePart(enc.keyObject));
  }
  const { endpoint, credentials } = etcd;
  const store = new EtcdStore({
    endpoints: [endpoint],
    credentials,
    prefix: 'letterlock/',
    timeoutMilliseconds: 20_000,
  });
  cleanUp.defer(() => store.close());
  await plantKeys(witness, server, store, isBarrierDisabled);
  for (const person of [writer, reader, other, keeper, keptWriter]) await register(server, client, person);
  await grantWrap(server, client, writer.id, path);

  // Plant two pod tokens: one that is valid for enrolment, and one that the API server does not know.
  const [token, strange] = [witness.text('token'), witness.text('strange token')];
  kubernetes.witness.tokens.set(token, kubernetes.witness.tokens.get(kubernetes.token)!);
  const enrol = (input: string) => ({
    method: 'POST',
    path: '/v1/workload/enrol',
    body: { keyset: agent.keyset, token: input },
  });

  /** Delivers a secret whose key pods hold. The service relays the secret and its key, but can read neither. */
  const deliverThroughKeeper = async (enrolment: RawHttpResponse): Promise<readonly number[]> => {
    const { chain } = readClaims(enrolResponse, enrolment.body);
    const sealed = await encryptEnvelope({
      header: {
        kind: 'kv',
        mode: 'e2e',
        path: keptPath,
        ver: 1,
        iat: nowSeconds(),
        rcp: [`k:${keeper.id}`],
        bnd: 'shop/kept',
      },
      content: Buffer.from(witness.text('kept content')),
      recipients: [getSealingKey(keeper.enc)],
      writer: keptWriter.sig,
    });
    const { plaintext: fileKey } = await decryptJwe(sealed.envelope.slots[0]!, { typ: typ.slot, key: keeper.enc });
    witness.plant('kept file key', Buffer.from(fileKey.expose()));
    const slot = encryptKeeperSlot({
      fileKey,
      envelopeHash: sealed.eh,
      to: verifyKeyset(agent.keyset),
      keeper: keeper.sig,
      atSeconds: nowSeconds(),
    });
    const { podUid: uid } = reviewedPod;
    const passed = { slots: [{ secret: 'db', slot, ver: 1 }], uid };
    const responses = [
      await witness.prove(keptWriter.sig, { method: 'POST', path: '/v1/secrets/write', body: sealed.envelope }),
      await witness.prove(keeper.sig, { method: 'POST', path: '/v1/bindings/shop/kept/keys', body: passed }),
    ];
    const { trustDomain } = kubernetes;
    const pod = new TestAgent({ port: agentsPort, trustDomain, key: agent.sig, chain });
    const rpk = { ...generateOpeningKey().jwk };
    const read = await pod.call('Read', { path: keptPath, rpk });
    pod.close();
    return [...responses.map(({ status }) => status), read === 'ok' ? 200 : 0];
  };

  const wraps = '/v1/wraps';
  const { id, envelope } = await createWrapEnvelope(writer, reader, { content, path: `${path}/db` });
  const open = { method: 'POST', path: `${wraps}/${id}/open`, body: { cid: randomIdentifier() } };
  const wrap = async (by: TestIdentity, at: string): Promise<RawHttpResponse> => {
    const { envelope: body } = await createWrapEnvelope(by, reader, { content, path: at });
    return witness.prove(by.sig, { method: 'POST', path: wraps, body });
  };
  const enrolled = await witness.prove(agent.sig, enrol(token));
  expect([enrolled.status, ...(await deliverThroughKeeper(enrolled))]).toEqual([200, 201, 200, 200]);
  const statuses = [
    // These fail for a missing grant, the wrong path, another key's proof, and malformed requests.
    await wrap(other, path),
    await wrap(writer, 'x'),
    await witness.prove(createIdentity().sig, { method: 'POST', path: wraps, body: envelope }),
    await witness.prove(writer.sig, { method: 'POST', path: wraps, body: `{"${rubbish}":1}` }),
    await witness.prove(writer.sig, { method: 'POST', path: wraps, body: { ...envelope, sig: `${rubbish}.a.b` } }),
    await witness.send({ method: 'GET', path: `/v1/${rubbish}` }),
    await witness.send({
      method: 'POST',
      path: wraps,
      body: envelope,
      headers: { Authorization: `Bearer ${rubbish}` },
    }),
    await witness.prove(writer.sig, { method: 'POST', path: wraps, body: envelope }),
    await witness.prove(other.sig, open),
    await witness.prove(reader.sig, { ...open, proof: { nonce: 'A'.repeat(54) } }),
    await witness.prove(reader.sig, open),
    await witness.prove(reader.sig, { ...open, body: { cid: randomIdentifier() } }),
    await witness.prove(agent.sig, enrol(strange)),
    witness.note(await applyAdminOperation(server, client, { op: 'identity.revoke', args: { id: other.id } })),
    await witness.prove(other.sig, open),
    await witness.send({ method: 'POST', path: '/v1/sys/unseal', body: { jws: `${rubbish}.a.b` } }),
    witness.note(await applyAdminOperation(server, client, { op: 'seal', args: {} })),
    await witness.prove(reader.sig, open),
    witness.note(await giveShare(server, admins[1]!)),
    witness.note(await giveShare(server, admins[2]!)),
    witness.note(await giveShare(server, admins[0]!)),
    // This wrap stays unopened, so that it is still stored when etcd's files are searched.
    await wrap(writer, `${path}/db`),
  ].map(({ status }) => status);
  expect(statuses).toEqual([
    403, 403, 401, 400, 400, 404, 401, 201, 404, 401, 200, 409, 403, 200, 401, 400, 200, 503, 202, 200, 409, 201,
  ]);

  const { boot, health } = watched.listening;
  const metrics = await (await fetch(`${health}/metrics`)).text();
  if (!isBarrierDisabled) {
    const { status, body } = await applyAdminOperation(server, client, { op: 'seal', args: {} });
    if (status !== 200) throw new Error(`Cannot seal: ${body}`);
  }
  const memory = await watched.memory();
  await watched.close();
  const at = (bytes: Buffer | string, landmark: string, encoding: 'latin1' | 'base64url' = 'latin1'): Place => ({
    bytes: Buffer.from(bytes as string),
    landmark: Buffer.from(landmark, encoding),
  });
  return {
    planted: witness.planted,
    exposed: {
      log: at(watched.output, boot, 'base64url'),
      audit: at(readFileSync(join(folder, 'audit.jsonl')), writer.id, 'base64url'),
      metrics: at(metrics, 'letterlock_live_wraps'),
      refusals: at(witness.refusals.join('\n'), '"code":"denied"'),
      wal: at(etcd.stored('wal'), 'letterlock/r/sys/seal'),
      database: at(etcd.stored('snap'), 'letterlock/r/sys/seal'),
      memory: at(memory, boot, 'base64url'),
    },
  };
}

const keptPath = 'k8s/shop/kept/db';

/**
 * Matches the findings that are tolerated. Node pools the last 64 KiB of small buffers, which may still hold names and
 * used proofs from recent records.
 */
const isLeftOver = /^memory: (?:path|name|proof \d+)$/;
/** The audit log names the path of each grant, as it does the paths of versioned secrets. */
const auditedPath = 'audit: path';

describe('planted secrets', () => {
  test("do not appear in the server's output, in etcd's files, or in memory after sealing", async () => {
    const { planted, exposed } = await run({ isBarrierDisabled: false });
    expect(planted.size).toBeGreaterThan(40);
    expect(search(planted, exposed).filter((each) => !isLeftOver.test(each))).toEqual([auditedPath]);
  });

  test("are found in etcd's files without the barrier, and in memory before sealing", async () => {
    const { planted, exposed } = await run({ isBarrierDisabled: true });
    const found = search(planted, exposed);
    const hidden = ['path', 'name', 'authority key', 'binding key'];
    const forgotten = ['names key', 'term', 'instance key'];
    for (const [where, names] of Object.entries({ wal: hidden, database: hidden, memory: ['path', ...forgotten] })) {
      expect(found).toEqual(expect.arrayContaining(names.map((what) => `${where}: ${what}`)));
    }
    // The service never has the key of a secret that pods hold, even without the barrier.
    expect(found.filter((each) => each.includes('kept '))).toEqual([]);
    // The log, audit sink, metrics and responses do not depend on the barrier, because secrets never reach them.
    expect(found.filter((each) => !/^(?:wal|database|memory): /.test(each))).toEqual([auditedPath]);
  });
});
