/**
 * Defines the actors of the search (the writer, the sweeper and the clients), and the requests that each can start.
 * @module
 */
import { canonicalBytes } from '@letterlock/protocol';
import type { WrapTask } from '../run-wrap.ts';
import { absentWrap, type SeenWrap, type WrapRecord } from '../wrap-record.ts';
import type { Client } from './search-judge.ts';
import { factsFor } from './wrap-runs.ts';

/** The part of an actor's history that determines its next requests. */
export interface Profile {
  /** The number of requests so far, by kind. */
  readonly counts: Readonly<Record<string, number>>;
  /** What the actor has learned from the responses. */
  readonly knows: readonly string[];
}

/** A request that an actor may start now. */
export interface ActorRequest {
  readonly kind: string;
  readonly task: (name: string) => WrapTask;
}

export const expirySeconds = 1000;
const record: WrapRecord = {
  at: 100,
  envelopeHash: 'eh',
  exp: expirySeconds,
  id: 'w',
  path: 'p',
  payloadHash: 'ph',
  recipient: 'k:reader',
  state: 'STORED',
  windowSeconds: 60,
  writerKey: { crv: 'P-256', kty: 'EC', x: 'x', y: 'y' },
  writer: 'writer',
};
/** The wrap as it was first stored, which a replica that sees no later change has in its cache. */
export const rememberedWrap: SeenWrap = { record, revision: 2 };
const envelope = canonicalBytes({ hdr: 'content' });

/** The facts that affect an actor's next requests. Others are dropped, so that more states coincide. */
const remembered: ReadonlySet<string> = new Set(['stored', 'delivered', 'acknowledged', 'gone', 'already_claimed']);

export function isRemembered(fact: string): boolean {
  return remembered.has(fact);
}

/** Returns the writer's next requests. It retries storing until that is confirmed, and may then revoke. */
export function listWriterRequests({ counts, knows }: Profile): readonly ActorRequest[] {
  if (!knows.includes('stored')) {
    if ((counts['store'] ?? 0) >= 2) return [];
    const event = { do: 'store', record } as const;
    return [
      { kind: 'store', task: () => ({ id: 'w', event, from: absentWrap, envelope, factsOf: factsFor('writer') }) },
    ];
  }
  if ((counts['revoke'] ?? 0) >= 1) return [];
  const event = { do: 'revoke', by: 'writer', mayDestroy: () => false } as const;
  return [{ kind: 'revoke', task: () => ({ id: 'w', event, from: 'read', factsOf: factsFor('writer') }) }];
}

/** Returns the sweeper's next requests. It may run at any time, and purges tombstones as soon as they expire. */
export function listSweeperRequests({ counts }: Profile, sweeps: number): readonly ActorRequest[] {
  if ((counts['sweep'] ?? 0) >= sweeps) return [];
  const event = { do: 'sweep', tombstoneSeconds: 0 } as const;
  return [{ kind: 'sweep', task: () => ({ id: 'w', event, from: 'read', factsOf: factsFor('service') }) }];
}

/**
 * Returns a client's next requests. It opens until it is refused, even after a delivery, and acknowledges deliveries.
 */
export function listClientRequests(
  { counts, knows }: Profile,
  { reader: by, claimId }: Client,
  opens: number,
  recent?: SeenWrap,
): readonly ActorRequest[] {
  const requests: ActorRequest[] = [];
  const isFinished = ['acknowledged', 'gone', 'already_claimed'].some((fact) => knows.includes(fact));
  if (!isFinished && (counts['open'] ?? 0) < opens) {
    const event = (name: string) => ({ do: 'open', by, claimId, bodyHash: name, proof: 'p' }) as const;
    requests.push({
      kind: 'open',
      task: (name) => ({ id: 'w', event: event(name), from: 'read', recent, factsOf: factsFor(by) }),
    });
  }
  if (knows.includes('delivered') && !knows.includes('acknowledged') && (counts['acknowledge'] ?? 0) < 2) {
    const event = { do: 'acknowledge', by, claimId, proof: 'p' } as const;
    requests.push({
      kind: 'acknowledge',
      task: () => ({ id: 'w', event, from: 'read', recent, factsOf: factsFor(by) }),
    });
  }
  return requests;
}
