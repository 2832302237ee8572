/** A fixture for tests of a binding's secrets: its keys, a live binding, a reader pod and a writer pod. @module */
import {
  generateOpeningKey,
  importSealingKey,
  openDelivery,
  getVerifyingKey,
  readEnvelope,
  encryptEnvelope,
  type EnvelopeHeaderInput,
  type OpeningKey,
  type SealingKey,
} from '@letterlock/crypto';
import {
  canonicalBytes,
  deliveryResponse,
  encodeUtf8,
  lifetimes,
  readClaims,
  formatWorkloadSelector,
  type DeliveryResponse,
  type Envelope,
} from '@letterlock/protocol';
import { AuditTrail } from '../../audit/audit-trail.ts';
import type { BindingSlotKeys, BindingSupport } from '../../envelopes/binding-slot.ts';
import { permit } from '../../policy/index.ts';
import type { ActionName, ActionOf } from '../../policy/actions.ts';
import type { Permitted } from '../../policy/permitted.ts';
import { FakeBindings, liveBinding } from '../../policy/testing/fake-bindings.ts';
import { prove, type Caller, type CallerWorkload } from '../../proof/proven.ts';
import { Secrets } from '../../secrets/secrets.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import type { Store } from '../../store/store.ts';
import { FakeBarrier } from '../../store/testing/fake-barrier.ts';
import { FixedClock } from '../../store/testing/fixed-clock.ts';
import { callerFor, instanceKey, createWrapParty, type Party } from '../../wraps/testing/wrap-world.ts';
import { Wraps } from '../../wraps/wraps.ts';
import { BindingKeys, type BindingPublicKey } from '../binding-keys/binding-keys.ts';

export { instanceKey };
export const trustDomain = 'prod.example';
export const secretPath = 'k8s/shop/orders-db/db';
export const bnd = 'shop/orders-db';

export interface Pod extends Party {
  readonly workload: CallerWorkload;
  readonly selector: string;
}

let pods = 0;
export function createPodParty(change: Partial<CallerWorkload> = {}): Pod {
  pods += 1;
  const uid = `0f4a1c7e-2b39-4c52-9c0e-${String(pods).padStart(12, '0')}`;
  const workload = { td: trustDomain, ns: 'shop', sa: 'orders', pod: uid, by: 'svid', ...change } as const;
  return { ...createWrapParty(), workload, selector: formatWorkloadSelector(workload) };
}

/** The test pods: two with the binding's ServiceAccount, one in another namespace, and the writer. */
export const readerPod = createPodParty();
export const otherPod = createPodParty();
export const foreignPod = createPodParty({ ns: 'bank', sa: 'ledger' });
export const writerPod = createPodParty({ ns: 'ci', sa: 'deployer' });

export interface MadeEnvelope {
  readonly envelope: Envelope;
  readonly id: string;
}
export interface EnvelopeChange extends Partial<EnvelopeHeaderInput> {
  readonly to?: readonly SealingKey[];
  readonly by?: Party;
  readonly content?: string;
}

export class BindingWorld {
  readonly store: MemoryStore;
  readonly barrier: FakeBarrier;
  readonly clock: FixedClock;
  readonly audit: AuditTrail;
  readonly bindings: FakeBindings;
  readonly keys: BindingKeys;
  awaitingKeyset: BindingSupport['awaitingKeyset'];
  /** The number of times that a read has requested a private key. */
  asked = 0;
  readonly secrets: Secrets;
  readonly wraps: Wraps;

  /** @param replica - Makes this a second replica of the fixture `of`, whose store it reaches via `through`. */
  constructor(replica?: { readonly of: BindingWorld; readonly through: Store }) {
    const { store, barrier, clock, bindings } = replica?.of ?? {
      store: new MemoryStore(),
      barrier: new FakeBarrier(),
      clock: new FixedClock(),
      bindings: new FakeBindings(liveBinding()),
    };
    const audit = new AuditTrail({ replica: replica === undefined ? 'AAAAAAAAAAA' : 'BBBBBBBBBBB', barrier, clock });
    [this.store, this.barrier, this.clock, this.bindings, this.audit] = [store, barrier, clock, bindings, audit];
    const common = { store: replica?.through ?? store, barrier, clock, audit, instanceKey };
    this.keys = new BindingKeys(common);
    const counted: BindingSlotKeys = {
      findRefusal: (binding, keyId) => this.keys.findRefusal(binding, keyId),
      findWritersKey: (binding) => this.keys.findWritersKey(binding),
      findOpeningKey: (binding, keyId, number) => {
        this.asked += 1;
        return this.keys.findOpeningKey(binding, keyId, number);
      },
      prepareKeysForStoring: (binding, keyId) => this.keys.prepareKeysForStoring(binding, keyId),
    };
    const keysets = new Map([readerPod, otherPod].map(({ id, keyset }) => [id, keyset]));
    const directory = { currentKeyset: (id: string) => Promise.resolve(keysets.get(id)) };
    const support: BindingSupport = {
      trustDomain,
      keys: counted,
      awaitingKeyset: async (path, id) => this.awaitingKeyset?.(path, id),
    };
    this.secrets = new Secrets({
      ...common,
      directory,
      quota: { liveSecretVersionsPerIdentity: 100, liveBytesPerIdentity: 10_000_000 },
      bindings: support,
    });
    this.wraps = new Wraps({
      ...common,
      directory,
      quota: { liveWrapsPerIdentity: 100, liveBytesPerIdentity: 10_000_000 },
      tombstoneSeconds: 3600,
      bindings: support,
    });
  }

  async bindingKey(name = 'orders-db'): Promise<SealingKey> {
    return importSealingKey((await this.keys.ensure('shop', name)).jwk);
  }

  /**
   * Advances the clock and requests a key statement, which rotates the binding's key.
   * @returns The new key.
   */
  async renewKey(afterSeconds: number = lifetimes.bindingKey): Promise<BindingPublicKey> {
    this.clock.advance(afterSeconds);
    await this.keys.getStatement('shop', 'orders-db');
    return (await this.keys.findCurrentKey('shop', 'orders-db'))!;
  }

  async make(change: EnvelopeChange = {}): Promise<MadeEnvelope> {
    const { to, by = writerPod, content = 'content', ...header } = change;
    const { envelope, header: made } = await encryptEnvelope({
      header: {
        kind: 'kv',
        mode: 'svc',
        path: secretPath,
        ver: 1,
        iat: this.clock.nowSeconds(),
        rcp: [readerPod.selector],
        bnd,
        ...header,
      },
      content: encodeUtf8(content),
      recipients: to ?? [await this.bindingKey()],
      writer: by.sig,
    });
    return { envelope, id: made.id };
  }

  /** Builds the envelope of a one-time secret. */
  makeOnce(change: EnvelopeChange = {}): Promise<MadeEnvelope> {
    const exp = this.clock.nowSeconds() + 3600;
    return this.make({ kind: 'once', exp, win: 60, ...change });
  }

  permit<N extends ActionName>(action: ActionOf<N>, pod: Pod, change: Partial<Caller> = {}): Permitted<N> {
    const caller = callerFor(pod, { factor: 'svid', workload: pod.workload, listener: 'agent', ...change });
    const world = { grants: [], nowSeconds: this.clock.nowSeconds(), bindings: this.bindings };
    return permit<N>(action, prove(caller, {}), world);
  }

  async write({ envelope }: MadeEnvelope, by: Pod = writerPod) {
    const read = readEnvelope(envelope);
    const { id, path, wrt: writer } = read.header;
    const action = { act: 'secret.write', id, path, writer } as const;
    const permitted = this.permit<'secret.write'>(action, by, { factor: 'svid-token' });
    return this.secrets.write(permitted, canonicalBytes(envelope), read);
  }

  async storeOnce({ envelope }: MadeEnvelope, by: Pod = writerPod) {
    const read = readEnvelope(envelope);
    const { id, path, wrt: writer } = read.header;
    const action = { act: 'wrap.store', id, path, writer } as const;
    const permitted = this.permit<'wrap.store'>(action, by, { factor: 'svid-token' });
    return this.wraps.store(permitted, canonicalBytes(envelope), read);
  }

  /** Reads and decrypts a secret as an agent does. */
  async contentFor(pod: Pod, ver?: number): Promise<string> {
    const rpk = generateOpeningKey();
    const permitted = this.permit<'secret.read'>({ act: 'secret.read', path: secretPath }, pod);
    const request = { path: secretPath, rpk: { ...rpk.jwk }, ...(ver === undefined ? {} : { ver }) };
    const answer = readClaims(deliveryResponse, await this.secrets.read(permitted, request));
    return this.#open(answer, pod, rpk, { path: secretPath, nonce: permitted.caller.nonce! });
  }

  /** Claims and decrypts a one-time secret as an agent does. */
  async openOnce(pod: Pod, id: string, cid: string): Promise<string> {
    const rpk = generateOpeningKey();
    const permitted = this.permit<'wrap.open'>({ act: 'wrap.open', id }, pod);
    const answer = readClaims(deliveryResponse, await this.wraps.open(permitted, { cid, rpk: { ...rpk.jwk } }));
    const { nonce, bodyHash } = permitted.caller;
    return this.#open(answer, pod, rpk, { id, cid, nonce: nonce!, sentBodyHashes: [bodyHash] });
  }

  async #open(answer: DeliveryResponse, pod: Pod, deliveryKey: OpeningKey, expected: object): Promise<string> {
    const { content } = await openDelivery({
      response: answer,
      expected: { sentBodyHashes: [], ...expected, readerId: pod.id, selector: pod.selector },
      instanceKey: getVerifyingKey(instanceKey),
      deliveryKey,
      encryptionKeys: [pod.enc],
    });
    return Buffer.from(content.expose()).toString();
  }
}
