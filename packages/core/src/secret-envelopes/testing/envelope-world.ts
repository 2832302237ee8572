/** A fixture for tests of SecretEnvelopes: a binding's secrets, the envelope key, a writer and a keeper. @module */
import {
  decodeContent,
  decodeSecretMap,
  encodeContent,
  encodeSecretMap,
  encryptEnvelope,
  secretMapType,
  type EnvelopeHeaderInput,
  type SealingKey,
} from '@letterlock/crypto';
import { decodeUtf8, encodeUtf8, toSecretEnvelopeMembers, type SecretEnvelopeSpec } from '@letterlock/protocol';
import type { LiveBinding } from '../../policy/live-binding.ts';
import { liveBinding } from '../../policy/testing/fake-bindings.ts';
import { EnvelopeKeys } from '../../workloads/index.ts';
import {
  BindingWorld,
  bnd,
  instanceKey,
  readerPod,
  secretPath,
  trustDomain,
  type Pod,
} from '../../workloads/testing/binding-world.ts';
import { reader, writer, type Party } from '../../wraps/testing/wrap-world.ts';
import type { EnvelopeOutcome } from '../envelope-outcome.ts';
import { SecretEnvelopes, type EnvelopeRequest, type SecretEnvelopesOptions } from '../secret-envelopes.ts';
import { digestEnvelopeSpec } from '../verify-spec.ts';

export const keeper = reader;
export const target = { namespace: 'shop', binding: 'orders-db', secret: 'db' } as const;
export const forKeeper = { keyHeldBy: 'Pod', holders: [{ name: 'keeper', thumbprint: keeper.id }] } as const;

/** The differences from a valid envelope for the service. */
export interface SpecChange extends Partial<EnvelopeHeaderInput> {
  readonly values?: Readonly<Record<string, string>>;
  /** Replaces the whole decrypted content. */
  readonly content?: Uint8Array;
  readonly by?: Party;
  readonly holders?: readonly Party[];
  readonly to?: readonly SealingKey[];
}

export class EnvelopeWorld extends BindingWorld {
  readonly writerId = writer.id;
  readonly envelopeKeys: EnvelopeKeys;
  readonly revoked = new Set<string>();
  readonly keysets = new Map([[keeper.id, keeper.keyset]]);
  readonly options: SecretEnvelopesOptions;
  /** The number of times that the private envelope key was requested. */
  keyRequests = 0;

  constructor(replica?: ConstructorParameters<typeof BindingWorld>[0]) {
    super(replica);
    const { barrier, clock, audit, bindings, secrets, keys } = this;
    const common = { store: replica?.through ?? this.store, barrier, clock, audit, instanceKey };
    this.envelopeKeys = new EnvelopeKeys({ ...common, trustDomain });
    const envelopeKeys = {
      ensureCurrent: () => this.envelopeKeys.ensureCurrent(),
      findOpeningKey: (keyId: string) => {
        this.keyRequests += 1;
        return this.envelopeKeys.findOpeningKey(keyId);
      },
    };
    this.options = {
      ...common,
      bindings,
      secrets,
      support: { trustDomain, keys, envelopeKeys },
      ensureBindingKey: (namespace, name) => keys.ensure(namespace, name),
      identities: { currentKeyset: async (id) => this.keysets.get(id), isRevoked: async (id) => this.revoked.has(id) },
      requireAcknowledgedShares: async () => undefined,
    };
    if (replica === undefined) this.bind();
  }

  /** Replaces the binding with one that differs from the default as given. */
  bind(change: Partial<LiveBinding> = {}): void {
    const { writers } = liveBinding();
    const identities = [{ name: 'ada', thumbprint: writer.id, secrets: ['db'] }];
    const secrets = [{ name: 'db', keys: ['password'], opens: 'Unlimited' }] as const;
    this.bindings.put(liveBinding({ secrets, writers: { ...writers, identities }, ...change }));
  }

  /** Advances the clock by a second, and signs an envelope. */
  async sign(change: SpecChange = {}): Promise<SecretEnvelopeSpec> {
    this.clock.advance(1);
    const { values = { password: 'first' }, content, by = writer, holders, to, ...header } = change;
    const key = await this.envelopeKeys.ensureCurrent();
    const recipients = to ?? holders?.map(({ keyset }) => keyset.enc) ?? [key];
    const ids = holders?.map(({ id }) => id) ?? recipients.map(({ thumbprint }) => thumbprint);
    const { iat = this.clock.nowSeconds() } = header;
    using map = encodeSecretMap(new Map(Object.entries(values).map(([name, value]) => [name, encodeUtf8(value)])));
    const rcp = ids.map((id) => `k:${id}`);
    const { envelope } = await encryptEnvelope({
      header: { kind: 'kv', mode: 'e2e', path: secretPath, bnd, ver: iat, iat, rcp, ...header },
      content: content ?? encodeContent({ type: secretMapType }, map.expose()),
      recipients,
      writer: by.sig,
    });
    const names = { binding: target.binding, secret: target.secret, keys: Object.keys(values) };
    return { ...names, writerKey: { ...by.sig.jwk }, ...toSecretEnvelopeMembers(envelope) };
  }

  /** Applies an envelope as the controller does. */
  apply(
    spec: SecretEnvelopeSpec,
    request: Partial<EnvelopeRequest> = {},
    options: Partial<SecretEnvelopesOptions> = {},
  ): Promise<EnvelopeOutcome> {
    return new SecretEnvelopes({ ...this.options, ...options }).apply({
      target,
      uid: 'uid-of-the-envelope',
      digest: digestEnvelopeSpec(spec),
      changedAtSeconds: this.clock.nowSeconds(),
      loadSpec: async () => spec,
      findSibling: () => undefined,
      ...request,
    });
  }

  /** Advances the clock by a second, and writes the next version without an envelope. */
  async writeDirectly(): Promise<void> {
    this.clock.advance(1);
    await this.write(await this.make({ ver: (await this.latestVersion()) + 1 }));
  }

  async latestVersion(): Promise<number> {
    return (await this.secrets.observe(secretPath))?.ver ?? 0;
  }

  /** Destroys the binding's keys and versions, as the deletion of a binding does. */
  async purge(): Promise<void> {
    await this.keys.destroy(target.namespace, target.binding);
    await this.secrets.purge(`k8s/${bnd}`);
  }

  /** Reads the latest password as a pod's agent does. */
  async readPassword(pod: Pod = readerPod): Promise<string> {
    const { content } = decodeContent(encodeUtf8(await this.contentFor(pod)));
    return decodeUtf8(decodeSecretMap(content).get('password')!.expose());
  }
}
