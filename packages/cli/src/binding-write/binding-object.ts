/** Declares the fields of a SecretBinding that the commands for its secrets read. @module */
import type { KeyHolder, LabelSelector } from '@letterlock/protocol';
import type { Condition, Metadata } from '../kubernetes/objects.ts';

/** A keeper, recipient or writer that a binding lists by its public key. */
export interface ListedIdentity {
  readonly name: string;
  readonly thumbprint: string;
}

/** The secret, in the same namespace, that another secret is copied from. */
export interface CopySource {
  readonly binding: string;
  readonly secret: string;
}

export interface SecretSpec {
  readonly name: string;
  readonly keys: readonly string[];
  readonly opens?: string;
  readonly asSecret?: { readonly name: string; readonly publish?: boolean };
  readonly files?: readonly { readonly path: string; readonly key?: string }[];
  readonly allowCopyFrom?: CopySource | undefined;
}

export interface BindingSpec {
  readonly keyHeldBy: KeyHolder;
  readonly keepers?: readonly ListedIdentity[];
  readonly recipients?: readonly ListedIdentity[];
  readonly workload?: {
    readonly serviceAccountNames: readonly string[];
    readonly shareEarlierValuesWith?: readonly string[];
    readonly podSelector?: LabelSelector;
  };
  readonly secrets?: readonly SecretSpec[];
  readonly writers?: {
    readonly identities?: readonly (ListedIdentity & { readonly secrets: readonly string[] })[];
    readonly serviceAccounts?: readonly { readonly secrets: readonly string[] }[];
  };
  readonly deletionPolicy?: string;
  readonly retainFor?: string | undefined;
}

/** A whole SecretBinding, as the API server returns it. */
export interface BindingObject {
  readonly metadata: Metadata & {
    readonly generation: number;
    readonly managedFields?: readonly { readonly manager?: string }[];
  };
  readonly spec: BindingSpec;
  readonly status?: {
    readonly observedGeneration?: number;
    readonly conditions?: readonly Condition[];
    readonly secrets?: readonly { readonly name: string; readonly latestVersion?: number }[];
    readonly published?: readonly {
      readonly name: string;
      readonly uid?: string;
      readonly reason: string;
      readonly message: string;
    }[];
  };
}

/** Returns the ids of a binding's keepers and recipients, without duplicates. An unknown binding has none. */
export function listReaders(spec: BindingSpec | undefined): readonly string[] {
  return [...new Set([...(spec?.keepers ?? []), ...(spec?.recipients ?? [])].map(({ thumbprint }) => thumbprint))];
}

/** Checks whether a binding lists an identity as a writer of a secret. */
export function listsWriter({ writers }: BindingSpec, secret: string, id: string): boolean {
  return (writers?.identities ?? []).some((writer) => writer.thumbprint === id && coversSecret(writer, secret));
}

/**
 * Checks whether an identity may have signed a version of a secret, by the rule that keepers use. If a ServiceAccount
 * may write the secret, every identity passes, because a binding cannot list the keys of pods.
 */
export function mayHaveWritten(spec: BindingSpec, secret: string, id: string): boolean {
  const accounts = spec.writers?.serviceAccounts ?? [];
  return listsWriter(spec, secret, id) || accounts.some((writer) => coversSecret(writer, secret));
}

function coversSecret({ secrets }: { readonly secrets: readonly string[] }, secret: string): boolean {
  return secrets.includes('*') || secrets.includes(secret);
}
