/**
 * `make bench-core`: what a cycle costs without TLS and HTTP, and what of it the operations with public keys take that the protocol demands.
 * For daily work; `make bench-peers` decides.
 * @module
 */
import { diffieHellman, generateKeyPairSync, randomUUID } from 'node:crypto';
import { parseArgs } from 'node:util';
import { createIdentity, type Identity } from '@letterlock/client';
import {
  AuditTrail,
  directoryOfKeyset,
  firstDirectory,
  MemoryStore,
  NonceAuthority,
  permit,
  verifyProof,
  Wraps,
  type Channel,
  type Clock,
  type Proven,
} from '@letterlock/core';
import { createKeyring, KeyringBarrier } from '@letterlock/core/testing/stored-records';
import {
  createProof,
  generateDeliveryKey,
  hash43,
  publicOf,
  publicOfOpening,
  randomIdentifier,
  readEnvelope,
  sealEnvelope,
  signBytes,
  verifyBytes,
  verifyKeyset,
} from '@letterlock/crypto';
import { canonicalBytes, readClaims, routes, type JcsObject, type Reader } from '@letterlock/protocol';
import { machineLine, percentile, tableLines } from './kubernetes/figures.ts';

const { values } = parseArgs({
  options: { size: { type: 'string', default: '1024' }, rounds: { type: 'string', default: '9' } },
});
const [sizeBytes, rounds] = [Number(values.size), Number(values.rounds)];
if (![sizeBytes, rounds].every((each) => Number.isSafeInteger(each) && each > 0)) {
  throw new RangeError('Cannot measure: --size and --rounds are positive whole numbers');
}
/** As many as the requests of a turn at 16 connections. */
const atOnce = 16;
const turnsOfRound = 40;
const warmUpRounds = 4;
const origin = 'https://bench.example';
const path = 'bench/item';

const nowSeconds = (): number => Math.floor(Date.now() / 1000);
const clock: Clock = {
  nowSeconds,
  certainSeconds: nowSeconds,
  monotonicSeconds: () => Math.floor(performance.now() / 1000),
};
const [writer, reader] = [createIdentity({ name: 'writer' }), createIdentity({ name: 'reader' })];
const barrier = new KeyringBarrier(
  createKeyring({ inst: randomIdentifier(), generation: 1, nowSeconds: nowSeconds() }),
);
const { instanceKey } = barrier.keyring;
const nonces = new NonceAuthority({ replicaId: new Uint8Array(8), clock });
const directory = firstDirectory(
  directoryOfKeyset(verifyKeyset(writer.keyset!)),
  directoryOfKeyset(verifyKeyset(reader.keyset!)),
);
const grants = [{ who: writer.id, verbs: ['wrap'], path: 'bench' }] as const;
const wraps = new Wraps({
  store: new MemoryStore(),
  barrier,
  audit: new AuditTrail({ replica: 'AAAAAAAAAAA', barrier, clock }),
  clock,
  instanceKey,
  directory: { currentKeyset: async (id) => (await directory.find(id))?.keyset },
  quota: { liveWrapsPerIdentity: atOnce, liveBytesPerIdentity: Number.MAX_SAFE_INTEGER },
  tombstoneSeconds: 3600,
});
const exporter = hash43('exporter');

interface Request {
  readonly path: string;
  readonly body: Uint8Array;
  readonly proof: string | undefined;
  readonly channel: Channel;
}

/** As the SDK asks on a connection that is signed in: with a proof where that is evidence. */
function requestOf(by: Identity, route: string, document: object, isEvidence: boolean): Request {
  const body = canonicalBytes(document as JcsObject);
  const signed = { method: 'POST', target: origin + route, bodyHash: hash43(body), channelBinding: exporter };
  const proof = isEvidence
    ? createProof({ ...signed, key: by.signingKey, nonce: nonces.issue(), iat: nowSeconds() })
    : undefined;
  const channel = { listener: 'direct', exporter, clientKey: undefined, remoteAddress: '', signedInAs: by.id } as const;
  return { path: route, body, proof, channel };
}

function receive<T>({ body, ...request }: Request, read: Reader<T>): Promise<Proven<T>> {
  const received = { ...request, requestId: randomUUID(), method: 'POST', bodyHash: hash43(body) };
  const context = { authentication: 'proof-or-connection', nonces, publicOrigins: [origin], directory, clock } as const;
  return verifyProof(received, readClaims(read, body), context);
}

/** Does the clients' part. @returns the service's part */
async function prepareCycle(): Promise<() => Promise<void>> {
  const iat = nowSeconds();
  const { envelope, header } = await sealEnvelope({
    header: { kind: 'once', mode: 'e2e', path, ver: 1, iat, exp: iat + 600, win: 60, rcp: [`k:${reader.id}`] },
    content: new Uint8Array(sizeBytes),
    recipients: [publicOfOpening(reader.openingKeys[0])],
    writer: writer.signingKey,
  });
  const { id } = header;
  const cid = randomIdentifier();
  const wrap = requestOf(writer, '/v1/wraps', envelope, false);
  const open = requestOf(reader, `/v1/wraps/${id}/open`, { cid, rpk: generateDeliveryKey().jwk }, true);
  const acknowledge = requestOf(reader, `/v1/wraps/${id}/ack`, { cid }, true);
  return async () => {
    const world = { grants, nowSeconds: nowSeconds() };
    const storing = await receive(wrap, routes.wrap.request);
    const action = { act: 'wrap.store', id, path, writer: writer.id } as const;
    await wraps.store(permit<'wrap.store'>(action, storing, world), wrap.body, readEnvelope(storing.request));
    const opening = await receive(open, routes.open.request);
    await wraps.open(permit<'wrap.open'>({ act: 'wrap.open', id }, opening, world), opening.request);
    const ending = await receive(acknowledge, routes.acknowledge.request);
    await wraps.acknowledge(permit<'wrap.acknowledge'>({ act: 'wrap.acknowledge', id }, ending, world), ending.request);
  };
}

const statement = Buffer.alloc(400);
const [signature, verifyingKey] = [signBytes(statement, instanceKey), publicOf(instanceKey)];
const { publicKey } = generateKeyPairSync('x25519');

/** The signatures of envelope, open and acknowledgement; those of two receipts and the delivery; the key for the reader. */
function usePublicKeys(): void {
  for (let count = 0; count < 3; count += 1) {
    verifyBytes(statement, verifyingKey, signature);
    signBytes(statement, instanceKey);
  }
  diffieHellman({ privateKey: generateKeyPairSync('x25519').privateKey, publicKey });
}

/** Of this process, for each of the cycles. */
async function microsecondsOf(cycles: readonly (() => unknown)[]): Promise<number> {
  const before = process.cpuUsage();
  for (let at = 0; at < cycles.length; at += atOnce) {
    await Promise.all(cycles.slice(at, at + atOnce).map(async (run) => run()));
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / cycles.length;
}

const [whole, keys]: [number[], number[]] = [[], []];
for (let round = 0; round < warmUpRounds + rounds; round += 1) {
  const cycles = await Promise.all(Array.from({ length: atOnce * turnsOfRound }, prepareCycle));
  whole.push(await microsecondsOf(cycles));
  keys.push(await microsecondsOf(cycles.map(() => usePublicKeys)));
}
const row = (what: string, times: readonly number[]): readonly string[] => [
  what,
  [50, 0, 100].map((percent) => percentile(times.slice(warmUpRounds), percent).toFixed(0)).join(' / '),
];
const rows = [row(`a cycle of ${sizeBytes} bytes`, whole), row('its operations with public keys alone', keys)];
console.log([machineLine(), ...tableLines(['', 'CPU, µs: median / least / most'], rows)].join('\n'));
