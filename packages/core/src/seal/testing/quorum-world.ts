/**
 * Provides replicas of one durable installation, and performs the admins' and unsealers' side of a change of the admins.
 * @module
 */
import {
  decryptShare,
  encryptUnsealShare,
  importSealingKey,
  randomIdentifier,
  shareAcknowledgement,
  shareCommitment,
  signJws,
  signOperation,
} from '@letterlock/crypto';
import {
  encodeBase64url,
  typ,
  type Operation,
  type OperationArguments,
  type QuorumStatusResponse,
  type UnsealStatusResponse,
} from '@letterlock/protocol';
import { permit } from '../../policy/decide.ts';
import type { Permitted } from '../../policy/permitted.ts';
import { countRequiredSignatures, verifyOperations } from '../../proof/index.ts';
import { prove } from '../../proof/proven.ts';
import { MemoryStore, refuseRetiredKeys, type Store } from '../../store/index.ts';
import { FixedClock } from '../../store/testing/fixed-clock.ts';
import type { CallPeer } from '../peers/unseal-by-peer.ts';
import { replicaDelaySeconds } from '../quorum/quorum.ts';
import { FakeAttestor } from './fake-attestor.ts';
import { createTestAdmin, receivedDirect, SealWorld, type TestAdmin } from './seal-world.ts';

export const anna = createTestAdmin('anna');
export const ben = createTestAdmin('ben');
export const carla = createTestAdmin('carla');
export const dora = createTestAdmin('dora');
/** An unsealer's key and certificate. */
export const robot = createTestAdmin('robot');

type QuorumOperation = 'quorum.change' | 'quorum.cancel' | 'unsealer.add';
type ReplicaOptions = NonNullable<ConstructorParameters<typeof SealWorld>[0]>;

export const listIds = (...holders: readonly TestAdmin[]): string[] => holders.map(({ certificate }) => certificate.id);

/** The change that most tests make: dora replaces ben, and two admins are still needed. */
export const replaceBen: OperationArguments<'quorum.change'> = {
  admins: listIds(anna, carla, dora),
  certificates: [encodeBase64url(dora.der)],
  gen: 1,
  k: 2,
  unsealers: [],
};

/** An installation whose admins are anna, ben and carla, with a threshold of 2. */
export class QuorumWorld {
  readonly clock = new FixedClock();
  /** The store itself, as someone with access to etcd sees it. */
  readonly store = new MemoryStore();
  #instance = '';

  /** Initialises the installation, and returns its first replica, which is unsealed. */
  static async create(options: ReplicaOptions = {}): Promise<{ world: QuorumWorld; first: SealWorld }> {
    const world = new QuorumWorld();
    const first = await world.start(options);
    await first.installation.initialise();
    await first.installation.claimOwnStart();
    world.#instance = first.installation.configuration!.inst;
    return { world, first };
  }

  /** Starts a sealed replica. */
  async start({ store = this.store, ...options }: ReplicaOptions = {}): Promise<SealWorld> {
    const replica = new SealWorld({
      admins: [anna, ben, carla],
      threshold: 2,
      isTransient: false,
      testClock: this.clock,
      attestor: new FakeAttestor({ instance: randomIdentifier(), start: 'start' }),
      store: refuseRetiredKeys(store),
      ...options,
    });
    await replica.installation.load();
    return replica;
  }

  /** Starts a replica, and unseals it with the shares of `admins`. */
  async startUnsealed(admins: readonly TestAdmin[], options: ReplicaOptions = {}): Promise<SealWorld> {
    const replica = await this.start(options);
    await unsealWith(replica, admins);
    await replica.installation.claimOwnStart();
    return replica;
  }

  /** Signs one copy of an operation for each signer. */
  sign<N extends QuorumOperation>(op: N, args: OperationArguments<N>, signers: readonly TestAdmin[]): string[] {
    const claims = { args, exp: this.clock.nowSeconds() + 3600, inst: this.#instance, nonce: randomIdentifier(), op };
    return signers.map(({ signing }) => signOperation(signing, claims as Operation));
  }

  /** Submits a change that anna and ben have signed, unless other signers are given. */
  propose(replica: SealWorld, changes: Partial<typeof replaceBen> = {}, signers = [anna, ben]): Promise<boolean> {
    return submit(replica, this.sign('quorum.change', { ...replaceBen, ...changes }, signers));
  }

  addUnsealer(replica: SealWorld, unsealer = robot): Promise<boolean> {
    const args = { certificate: encodeBase64url(unsealer.der), gen: 1 };
    return submit(replica, this.sign('unsealer.add', args, [anna, ben]));
  }

  /** Lets the waiting time pass, and runs each replica's background tasks once. */
  async tick(...replicas: readonly SealWorld[]): Promise<void> {
    this.clock.advance(replicaDelaySeconds);
    for (const replica of replicas) {
      await replica.installation.followEpoch();
      if (replica.installation.state !== 'unsealed') continue;
      const others = replicas.filter((other) => other !== replica);
      await replica.installation.quorum.advance(others.map((other) => callPeer(replica, other)));
    }
  }

  /** Has the new admins check their shares, and runs the replicas until the previous record key is retired. */
  async complete(replicas: readonly SealWorld[], admins = [anna, carla, dora]): Promise<void> {
    await this.tick(...replicas);
    for (const admin of admins) await checkNextShare(replicas[0]!, admin);
    for (let step = 0; step < 3; step += 1) await this.tick(...replicas);
  }
}

/** Returns the function with which one replica calls another. */
export function callPeer(from: SealWorld, to: SealWorld): CallPeer {
  return (request) => to.installation.unsealPeer(request, from.boot.tls.thumbprint, receivedDirect);
}

export async function unsealWith(replica: SealWorld, admins: readonly TestAdmin[]): Promise<void> {
  for (const admin of admins) await replica.giveShare(await replica.unsealJws(admin));
}

/**
 * Verifies and authorises a signed operation as the server's handler does, and returns a function that applies it.
 * @returns Undefined if the operation has too few signatures.
 */
export async function authorise(
  replica: SealWorld,
  copies: readonly string[],
): Promise<(() => Promise<void>) | undefined> {
  const { installation, clock } = replica;
  const { inst, k } = installation.configuration!;
  const verified = await verifyOperations(copies, {
    admins: new Map([...installation.admins()].map(([id, { verifyingKey }]) => [id, verifyingKey])),
    inst,
    clock,
    received: receivedDirect,
    k: (op) => countRequiredSignatures(op, k),
  });
  if (!verified.isComplete) return undefined;
  const { operation, proven } = verified;
  const permitted = permit({ act: operation.op } as never, proven, {
    grants: [],
    nowSeconds: clock.nowSeconds(),
  }) as never;
  if (operation.op === 'quorum.change') return () => installation.quorum.propose(permitted, operation.args, verified);
  if (operation.op === 'quorum.cancel')
    return () => installation.quorum.cancel(permitted, operation.args.change, verified);
  if (operation.op === 'unsealer.add') return () => installation.unsealers.add(permitted, operation.args, verified);
  throw new TypeError(`Cannot apply ${operation.op}`);
}

/** Applies a signed operation, and returns whether it had enough signatures. */
export async function submit(replica: SealWorld, copies: readonly string[]): Promise<boolean> {
  const apply = await authorise(replica, copies);
  await apply?.();
  return apply !== undefined;
}

/** Permits a request of a share holder, whose signature the route has verified. */
export function permitHolder<N extends 'quorum.status' | 'quorum.check'>(
  act: N,
  { certificate }: TestAdmin,
): Permitted<N> {
  const { requestId, bodyHash } = receivedDirect;
  const credential = {
    factor: 'proof',
    binding: 'none',
    listener: 'direct',
    proof: undefined,
    nonce: undefined,
  } as const;
  const proven = prove(
    { id: certificate.id, isAdmin: false, keyset: undefined, ...credential, bodyHash, requestId },
    undefined,
  );
  return permit<N>({ act } as never, proven, { grants: [], nowSeconds: 0 });
}

export function readQuorumStatus(replica: SealWorld, holder = anna): Promise<QuorumStatusResponse> {
  return replica.installation.quorum.status(permitHolder('quorum.status', holder));
}

/** Decrypts an admin's share of the pending change, and proves that to the replica. */
export async function checkNextShare(replica: SealWorld, admin: TestAdmin): Promise<void> {
  const { id: change, gen, share: encrypted } = (await readQuorumStatus(replica, admin)).change!;
  const { inst } = replica.installation.configuration!;
  const { share } = await decryptShare(encrypted!, admin.opening, { inst, gen });
  const request = { ack: shareAcknowledgement(share, inst), change };
  await replica.installation.quorum.check(permitHolder('quorum.check', admin), request);
}

export function readUnsealerStatus(
  replica: SealWorld,
  unsealer = robot,
  connection = 'first',
): Promise<UnsealStatusResponse> {
  return replica.installation.unsealers.status(permitHolder('quorum.status', unsealer), connection);
}

/**
 * Submits an unsealer's share without heeding any hold.
 * @param issued - The status with the share. By default, the replica is asked for it.
 */
export async function unsealAsUnsealer(
  replica: SealWorld,
  unsealer = robot,
  issued?: UnsealStatusResponse,
): Promise<void> {
  const { share: encrypted, inst, gen } = issued ?? (await readUnsealerStatus(replica, unsealer));
  const { share } = await decryptShare(encrypted, unsealer.opening, { inst, gen });
  const context = { boot: replica.boot.boot, gen, inst, purpose: 'unseal' };
  const to = importSealingKey(replica.boot.enc.jwk);
  const s = await encryptUnsealShare({ ...context, to, adminId: unsealer.certificate.id, share });
  const claims = { ...context, c: shareCommitment(inst, gen, share), iat: 0, nonce: replica.nonces.issue(), s };
  await replica.giveShare(signJws({ typ: typ.unseal, key: unsealer.signing, claims }));
}

/** Returns a copy of every entry in a store, like a backup. */
export async function copyEntries(store: Store): Promise<ReadonlyMap<string, Uint8Array>> {
  const { entries } = await store.range({ prefix: '', limit: 1000 });
  return new Map(entries.map(({ key, value }) => [key, Uint8Array.from(value)]));
}

/** Writes one entry directly, or deletes it if `value` is undefined, as someone with access to etcd can. */
export async function overwrite(store: Store, key: string, value: Uint8Array | undefined): Promise<void> {
  await store.transact({
    compare: [],
    then: [value === undefined ? { do: 'delete', key } : { do: 'put', key, value }],
  });
}
