/**
 * Serves the guests of links. A guest has no identity, and proves only that it holds the key with which it signs. The
 * link's token lets a caller read the link's state, offer a key, or submit a requested secret. Only the guest that the
 * owner has confirmed receives an envelope. Refusals are not audited, because anyone could fill the trail with them.
 * @module
 * @mutated
 */
import { importSealingKey } from '@letterlock/crypto';
import {
  isLiveLink,
  limits,
  ProblemError,
  type Envelope,
  type GuestClaims,
  type LinkKind,
  type VisitLinkRequest,
  type VisitLinkResponse,
  type Written,
} from '@letterlock/protocol';
import { buildCallerFacts, type AuditListener } from '../audit/index.ts';
import { checkLinkEnvelope, verifyGuest, type ProvenGuest } from './check-link.ts';
import {
  createStateError,
  decideAcknowledge,
  decideOffer,
  decideOpen,
  decideSubmit,
  requireKind,
  type LinkChange,
} from './decide-link.ts';
import { deriveIdFromToken, formatLinkObject, type Guest, type LinkRecord } from './link-record.ts';
import {
  createLinkReceipt,
  createUnknownLinkError,
  runDeliveryTask,
  runLinkTask,
  type LinkParts,
  type LinkTask,
  type SeenLink,
} from './link-store.ts';

/** Where a guest's request arrived. */
export interface Visit {
  readonly listener: AuditListener;
  readonly requestId: string;
  /** The kinds of link that this listener serves. Other links appear not to exist. */
  readonly kinds: readonly LinkKind[];
}

type Rule = (
  record: LinkRecord,
  guest: ProvenGuest,
  envelope: Envelope | undefined,
  now: number,
) => LinkChange | undefined;

const rules: Readonly<Record<GuestClaims['act'], Rule>> = {
  view: () => undefined,
  offer: (record, guest) => decideOffer(record, toGuest(guest)),
  submit: (record, guest, envelope, now) => {
    requireKind(record, 'request');
    const reader = { id: record.owner, keyId: importSealingKey(record.descriptor.enc).thumbprint };
    return decideSubmit(record, toGuest(guest), checkLinkEnvelope(envelope, record, guest.keyset.sig, reader), now);
  },
  open: (record, guest, _, now) => {
    requireKind(record, 'send');
    requireChosen(record, guest);
    return decideOpen(record, now);
  },
  ack: (record, guest, _, now) => {
    requireKind(record, 'send', 'invite');
    requireChosen(record, guest);
    if (guest.eh !== record.content?.eh) throw new ProblemError('bad_proof', { reason: 'proof_for_other_envelope' });
    return decideAcknowledge(record, guest.proof, now);
  },
};

/** Processes the requests of guests. */
export class LinkGuests {
  readonly #parts: LinkParts;

  constructor(parts: LinkParts) {
    this.#parts = parts;
  }

  /**
   * Applies a guest's request, and returns the link as that guest may see it.
   * @throws 'not_found', 'bad_proof', 'bad_key', 'bad_envelope', 'conflict', 'already_claimed', 'gone' or 'unavailable'.
   */
  async visit(request: VisitLinkRequest, { listener, requestId, kinds }: Visit): Promise<Written<VisitLinkResponse>> {
    const parts = this.#parts;
    const id = deriveIdFromToken(request.token);
    const guest = request.guest && verifyGuest(id, request.guest);
    const caller = { id: guest?.keyset.id ?? '', factor: 'guest', listener, binding: 'none', requestId } as const;
    const task: LinkTask = {
      id,
      decide: (record) => {
        if (!kinds.includes(record.descriptor.kind)) throw createUnknownLinkError('kind_not_served');
        return guest && rules[guest.act](record, guest, request.envelope, parts.clock.nowSeconds());
      },
      buildFacts: (act) => buildCallerFacts(caller, act, formatLinkObject({ id })),
    };
    const seen: SeenLink & { readonly envelope?: Envelope } = await (guest?.act === 'open'
      ? runDeliveryTask(parts, task)
      : runLinkTask(parts, task));
    const { at, chosen, descriptor, guests, st, until } = seen.record;
    const isCaller = (other: Guest | undefined): boolean => guest !== undefined && other?.id === guest.keyset.id;
    return {
      at,
      descriptor,
      envelope: seen.envelope,
      full: guests.length >= limits.guestsPerLink,
      rcpt: isCaller(chosen) ? createLinkReceipt(parts.instanceKey, seen) : undefined,
      sik: { ...parts.instanceKey.jwk },
      st,
      until,
      you: isCaller(chosen) ? 'chosen' : guests.some(isCaller) ? 'offered' : 'unknown',
    };
  }
}

function requireChosen(record: LinkRecord, { keyset }: ProvenGuest): void {
  if (record.chosen?.id === keyset.id) return;
  if (record.st === 'WAITING' || !isLiveLink(record.st)) throw createStateError(record);
  throw new ProblemError('already_claimed', {
    reason: 'other_guest',
    detail: 'The link was confirmed for another browser or terminal',
    members: { st: record.st, at: record.at },
  });
}

function toGuest({ keyset }: ProvenGuest): Guest {
  return { id: keyset.id, keyset: keyset.jws };
}
