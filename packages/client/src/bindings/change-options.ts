/** The options and results of the calls that build a version of a binding's secret from a stored version. @module */
import type { Envelope, EnvelopeHeader, KeyChange, KeyHolder } from '@letterlock/protocol';
import type { Content } from '../arguments/content-bytes.ts';
import type { CallOptions } from '../transport/deadline.ts';
import type { WrittenBindingSecret } from './binding-secrets.ts';
import type { BindingSecretName } from './encrypt-binding-secret.ts';

/** The options that all changes of a binding's secret have in common. */
export interface ChangeBindingSecretOptions extends CallOptions, BindingSecretName {
  /**
   * The binding's `keyHeldBy`. Take it from the SecretBinding, and never from the service. With `Service`, the service
   * builds the new version, and this identity signs it unseen. With `Pod` or `Reader`, the client decrypts the stored
   * version itself, so this identity must also be one of the binding's keepers or recipients.
   */
  readonly keyHeldBy: KeyHolder;
  /**
   * The ids of the binding's keepers and recipients. Required with `Pod` or `Reader`. Values that are carried over are
   * encrypted only to those of them that could already decrypt the values, and to those in `alsoTo`.
   */
  readonly to?: readonly string[] | undefined;
  /** The ids in `to` that are to receive the stored values although they cannot decrypt them yet. */
  readonly alsoTo?: readonly string[] | undefined;
  /**
   * Decides whether to carry over values from the writer with this id. Required with `Pod` or `Reader`, because this
   * identity would otherwise sign values that a compromised service has forged.
   */
  readonly isWriterAllowed?: ((writerId: string) => boolean) | undefined;
  /**
   * With `Pod` or `Reader`: the keys that the SecretBinding lists for the secret. A rollback or a copy leaves out other
   * keys only if this option is set, because the service is not trusted to choose them.
   */
  readonly listedKeys?: readonly string[] | undefined;
  /** The values to set, by key. */
  readonly values?: ReadonlyMap<string, Content> | undefined;
}

export interface UpdateBindingSecretOptions extends ChangeBindingSecretOptions {
  /** The keys to remove. The binding must no longer list them. */
  readonly remove?: readonly string[] | undefined;
}

export interface RollbackBindingSecretOptions extends ChangeBindingSecretOptions {
  /** The version whose values become current again. */
  readonly ver: number;
}

export interface CopyBindingSecretOptions extends ChangeBindingSecretOptions {
  /** The secret to copy, in the same namespace. `keyHeldBy` is that of its binding, and `ver` defaults to the latest. */
  readonly from: {
    readonly binding: string;
    readonly secret: string;
    readonly keyHeldBy: KeyHolder;
    readonly ver?: number | undefined;
  };
}

export interface ExportBindingSecretOptions extends ChangeBindingSecretOptions {
  /** The version to export. Default: the latest. */
  readonly ver?: number | undefined;
  /** The keys to leave out. */
  readonly remove?: readonly string[] | undefined;
}

/** Describes the values of a version that was built from a stored version. */
export interface ChangedKeys {
  /** The keys of the new version, sorted. */
  readonly keys: readonly string[];
  /** The number of the stored version whose values were carried over. */
  readonly fromVersion: number;
}

export interface ChangedBindingSecret extends WrittenBindingSecret, ChangedKeys {}

/** A signed envelope for a SecretEnvelope. Nothing has been stored yet. */
export interface ExportedBindingSecret extends ChangedKeys, Pick<WrittenBindingSecret, 'recipients' | 'leftOut'> {
  readonly envelope: Envelope;
  readonly header: EnvelopeHeader;
}

/** A change of any kind, with the version that it starts from. */
export interface BindingChange extends UpdateBindingSecretOptions {
  readonly operation: KeyChange['operation'];
  readonly source: { readonly path: string; readonly ver: number | undefined };
}

/** A signed version that is ready to be stored. `eh` is the hash of its header. */
export interface BuiltVersion extends ExportedBindingSecret, Pick<WrittenBindingSecret, 'isKeeperRunning'> {
  readonly eh: string;
  /** Whether pods may receive the values as environment variables. */
  readonly isForVariables: boolean;
}
