/** The TypeScript SDK of Letterlock. @module */
export { SecretBytes, type Keyset, type OpeningKey, type SigningKey } from '@letterlock/crypto';
export {
  buildDeliveryPlan,
  isProblemError,
  type DeliveryPlan,
  type Envelope,
  type Evidence,
  type Grant,
  type ProblemCode,
} from '@letterlock/protocol';
export { endpointsOf, parseAddress, type ServerAddress, type ServiceAddress, type SharedOrigin } from './address.ts';
export type { OperationOutcome, RunningOperation } from './administration.ts';
export { LetterlockClient } from './client.ts';
export { clientFromEnvironment } from './client-from-environment.ts';
export type { ClientOptions, EnrolOptions } from './client-options.ts';
export {
  attestationKind,
  readBootStatement,
  readClusterToken,
  type AttestedPod,
  type TrustedCluster,
} from './attestation.ts';
export type { Content } from './content-bytes.ts';
export type { CallOptions } from './deadline.ts';
export {
  ConnectionError,
  IntegrityError,
  LetterlockError,
  MissingKeyError,
  TrustError,
  type ConnectionFailure,
  type Outcome,
  type TrustFailure,
} from './errors.ts';
export {
  createIdentity,
  identityOf,
  rotateIdentity,
  verifyKeyset,
  type Identity,
  type IdentityOptions,
  type KeysetOptions,
  type SequenceMemory,
} from './identity.ts';
export { inspectServer, type ServerInspection, type State } from './inspect-server.ts';
export { formatKeyFile, KeyFileError, parseKeyFile, type KeyFile, type KeyFileFailure } from './key-file.ts';
export type { FileKey, KeyRequest, KeyRequestsOptions, PassKeysOptions, RefuseKeysOptions } from './keeping.ts';
export type { BindingKey, BindingPlace, BindingTarget, ExpectedHolders, KeyHolders, LeftOut } from './key-holders.ts';
export type { GrantsOptions } from './list-grants.ts';
export { storeNext, type NextVersionOptions } from './next-version.ts';
export type { Claim, OpenedWrap, OpenOptions } from './open-wrap.ts';
export type { Receipt } from './receipts.ts';
export { replicasOf, type Resolve } from './replicas.ts';
export { sealWrap, type SealedWrap, type WrapContent } from './seal-secret.ts';
export { sealSecret, type SealedSecret, type SecretContent } from './seal-secret.ts';
export type { SecretReaders } from './secret-readers.ts';
export type {
  ListedSecret,
  ListSecretsOptions,
  ReadSecret,
  ReadSecretOptions,
  RewrittenSecret,
  SecretReadersOptions,
  SecretVersion,
  ShareSecretOptions,
  UpdateSecretOptions,
  VersionMemory,
  WriteSecretOptions,
  WrittenSecret,
} from './secrets.ts';
export type { Warning } from './session.ts';
export type { ProxyOption } from './tunnel.ts';
export type {
  ReadBindingSecret,
  ReadBindingSecretOptions,
  WriteBindingSecretOptions,
  WrittenBindingSecret,
} from './binding-secrets.ts';
export { encodeBindingSecret, opensOnce, sealBindingSecret, type BindingSecretName } from './seal-binding-secret.ts';
export type { FirstContact, TrustPolicy } from './trust.ts';
export type { Boot, GiveShareOptions, InitialiseOptions, ShareOutcome, SharePin, UnsealStatus } from './unseal.ts';
export type { UnknownAddress } from './unknown-address.ts';
export { judgeProof, type ReaderProof, type StoredWrap, type WrapOptions, type WrapStatus } from './wraps.ts';
