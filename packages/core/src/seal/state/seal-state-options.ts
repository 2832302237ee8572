/** What a process must know to be initialised, unsealed and sealed. @module */
import type { PeerUnsealMode } from '@letterlock/protocol';
import type { AuditFacts } from '../../audit/index.ts';
import type { Barrier, Clock, Operation, Store } from '../../store/index.ts';
import type { Admin } from '../records/admin-certificate.ts';
import type { ConfigurationExpectations } from '../records/seal-configuration.ts';
import { putBootImages, putPeerMode } from '../records/system-records.ts';
import { chooseFirstImages, type BootAttestor } from './attestation.ts';
import type { BootKeys } from './boot-keys.ts';
import type { Unsealed } from './opened.ts';

/** `Session`: what the process works with while unsealed. */
export interface SealStateOptions<Session extends Disposable = Disposable> extends ConfigurationExpectations {
  readonly admins: readonly Admin[];
  readonly threshold: number;
  readonly store: Store;
  readonly clock: Clock;
  readonly boot: BootKeys;
  /** What counts at initialisation; later only a quorum changes it. */
  readonly peerUnseal: PeerUnsealMode;
  /** Digests of server images, as `peerUnseal`: they count at initialisation. Default: that of the process that is initialised. */
  readonly bootImages?: readonly string[];
  /** Who says which processes are replicas. Default nobody: no replica gives or gets a key. */
  readonly attestor?: BootAttestor;
  /** The store ends with the process: what a lost share loses is lost at a restart anyway. */
  readonly isTransient: boolean;
  /** What else the transaction that stores a new installation must contain. Default nothing. */
  readonly firstRecords?: (barrier: Barrier) => readonly Operation[];
  /** Begins what works with the keys. It ends at the seal, when they are gone; if it throws, the process stays sealed. Default nothing. */
  readonly openSession?: (keys: Unsealed) => Session;
  /** Told of every refusal of a known admin: for the log, which has it even where no audit record can be written. */
  readonly refused?: (facts: AuditFacts) => void;
}

/** Settings that the configuration gives a new installation, and what else it needs from the first moment on. @throws 'unavailable' */
export async function firstRecordsOf(
  { peerUnseal, bootImages = [], attestor, boot, isTransient, firstRecords }: SealStateOptions,
  nowSeconds: number,
): Promise<(barrier: Barrier) => readonly Operation[]> {
  const hasPeers = attestor !== undefined && !isTransient;
  const images = hasPeers ? await chooseFirstImages(attestor, boot.boot, bootImages) : bootImages;
  return (barrier) => [
    putPeerMode(barrier, peerUnseal, nowSeconds),
    ...(images.length === 0 ? [] : [putBootImages(barrier, images, nowSeconds)]),
    ...(firstRecords?.(barrier) ?? []),
  ];
}
