/** The dependencies of the operations on versioned secrets. @module */
import type { Keyset, SigningKey } from '@letterlock/crypto';
import type { AuditedStore } from '../audit/index.ts';
import type { BindingSupport } from '../envelopes/binding-slot.ts';

export interface SecretsOptions extends AuditedStore {
  /** The service's private key, which signs receipts and delivered secrets. */
  readonly instanceKey: SigningKey;
  readonly directory: { readonly currentKeyset: (id: string) => Promise<Keyset | undefined> };
  readonly quota: { readonly liveSecretVersionsPerIdentity: number; readonly liveBytesPerIdentity: number };
  /** Support for SecretBindings. It is absent outside Kubernetes. */
  readonly bindings?: BindingSupport;
}
