/**
 * Performs the requests of a link's guest, and verifies each response against the link's token
 * (docs/protocol.md#73-links).
 * @module
 */
import {
  buildCodeInput,
  buildLinkHeader,
  buildLinkIdInput,
  buildLinkTokenInput,
  isLinkHeader,
  keysetClaims,
  limits,
  parseJws,
  readClaims,
  receiptClaims,
  toConfirmationCode,
  toLinkId,
  typ,
  type Envelope,
  type GuestClaims,
  type LinkDescriptor,
  type LinkState,
  type ReceiptClaims,
  type VisitLinkRequest,
  type VisitLinkResponse,
} from '@letterlock/protocol';
import { toSigner, type GuestKeys, type GuestSigner } from './guest-keys.ts';
import { decryptWebEnvelope, encryptWebEnvelope, splitSecret, type GuestSecret } from './web-envelope.ts';
import { computeThumbprint, hash43, openJws, requireThat, sha256 } from './web-jose.ts';

/** Sends a request to `POST /v1/guest`, and returns the response. It rejects with a ProblemError for a refusal. */
export type GuestTransport = (request: VisitLinkRequest) => Promise<VisitLinkResponse>;

/** A link as its guest sees it. */
export interface GuestView {
  /** The id under which the owner and the audit trail know the link. */
  readonly id: string;
  /** The owner's description of the link. The token proves that the service has not changed the description. */
  readonly descriptor: LinkDescriptor;
  /** The owner's identity id. */
  readonly ownerId: string;
  readonly state: LinkState;
  /** When the link entered its state, in seconds since 1970. */
  readonly at: number;
  readonly expiresAt: number;
  /** Whether the guest's key is waiting for confirmation, or was confirmed or submitted the secret (`chosen`). */
  readonly you: VisitLinkResponse['you'];
  /** Whether the link accepts no further guests. */
  readonly isFull: boolean;
  /** The fingerprint of the service that responded. */
  readonly fingerprint: string;
  /** The code to send to the owner. It is present while the guest is waiting for confirmation. */
  readonly code: string | undefined;
  /** The service's verified receipt. Only the chosen guest receives it. */
  readonly receipt: (ReceiptClaims & { readonly jws: string }) | undefined;
}

/** A decrypted secret. Pass `envelopeHash` to `acknowledge` once the secret cannot be lost any more. */
export interface ReceivedSecret extends GuestSecret {
  readonly envelopeHash: string;
}

/**
 * Uses one link as a guest. Every method is safe to repeat, and rejects with a ProblemError: 'not_found' for an unknown
 * link, 'gone' or 'already_claimed' if the link's state forbids the request, 'conflict' if the link is full or not
 * confirmed yet, 'rate', 'sealed' or 'unavailable' if the request should be repeated later, and 'bad_envelope' if the
 * response is forged.
 */
export class LinkVisit {
  readonly #token: string;
  readonly #transport: GuestTransport;

  /** @param token - The fragment of the link. */
  constructor(token: string, transport: GuestTransport) {
    this.#token = token;
    this.#transport = transport;
  }

  /** Returns the link's id, without contacting the service. */
  async getId(): Promise<string> {
    return toLinkId(await sha256(buildLinkIdInput(this.#token)));
  }

  /** Reads the link's state without changing it. With `guest`, the result also says how the link regards that guest. */
  async view(guest?: GuestKeys | GuestSigner): Promise<GuestView> {
    return (await this.#send(guest, { act: 'view' })).view;
  }

  /** Offers the guest's keys for confirmation. The result has the code that the guest sends to the owner. */
  async offer(guest: GuestKeys | GuestSigner): Promise<GuestView> {
    return (await this.#send(guest, { act: 'offer' })).view;
  }

  /**
   * Fetches the envelope of a send link that the owner has confirmed for this guest. The envelope can be fetched again
   * until it is acknowledged. It is useless without the guest's keys, so a page may store it to survive a reload.
   */
  async fetchEnvelope(guest: GuestKeys): Promise<{ readonly view: GuestView; readonly envelope: Envelope }> {
    const { view, envelope } = await this.#send(guest, { act: 'open' });
    requireThat(envelope !== undefined, 'envelope_missing');
    return { view, envelope };
  }

  /** Verifies that the link's owner wrote an envelope for this link and this guest, and decrypts it. It sends nothing. */
  async decrypt(guest: GuestKeys, descriptor: LinkDescriptor, envelope: Envelope): Promise<ReceivedSecret> {
    await this.#checkDescriptor(descriptor);
    const { header, eh, plaintext } = await decryptWebEnvelope(envelope, descriptor.sig, guest.openingKey);
    requireThat(
      isLinkHeader(header, buildLinkHeader(await this.getId(), descriptor, guest.id)),
      'envelope_for_other_link',
    );
    return { ...splitSecret(plaintext), envelopeHash: eh };
  }

  /**
   * Confirms that the secret has arrived, so that the service deletes it, or that an invitation has been used.
   * @param envelopeHash - The hash from `decrypt`. An invitation has none.
   */
  async acknowledge(guest: GuestKeys | GuestSigner, envelopeHash?: string): Promise<GuestView> {
    return (await this.#send(guest, { act: 'ack', ...(envelopeHash === undefined ? {} : { eh: envelopeHash }) })).view;
  }

  /**
   * Encrypts a secret to the key that a request link pins, and submits it. If the response is lost, `view(guest)` says
   * whether the secret arrived: `you` is then `chosen`.
   * @throws 'too_large' above 512 KiB.
   */
  async submit(guest: GuestKeys | GuestSigner, descriptor: LinkDescriptor, secret: GuestSecret): Promise<GuestView> {
    await this.#checkDescriptor(descriptor);
    requireThat(descriptor.kind === 'request' && descriptor.enc !== undefined, 'link_kind');
    const header = buildLinkHeader(await this.getId(), descriptor, await computeThumbprint(descriptor.sig));
    const { envelope, eh } = await encryptWebEnvelope(secret, header, descriptor.enc, toSigner(guest));
    const { view } = await this.#send(guest, { act: 'submit', eh }, envelope);
    requireThat(view.receipt?.eh === eh, 'receipt_missing');
    return view;
  }

  async #send(
    guest: GuestKeys | GuestSigner | undefined,
    claims: Omit<GuestClaims, 'id'>,
    envelope?: Envelope,
  ): Promise<{ readonly view: GuestView; readonly envelope: Envelope | undefined }> {
    const id = await this.getId();
    const signed = guest && { keyset: guest.keyset, proof: await toSigner(guest).sign(typ.guest, { ...claims, id }) };
    const response = await this.#transport({
      token: this.#token,
      ...(signed && { guest: signed }),
      ...(envelope && { envelope }),
    });
    const { at, descriptor, full: isFull, rcpt, sik, st: state, until: expiresAt, you } = response;
    await this.#checkDescriptor(descriptor);
    const fingerprint = await computeThumbprint(sik);
    const receipt =
      rcpt === undefined ? undefined : { ...(await openJws(rcpt, typ.receipt, receiptClaims, sik)), jws: rcpt };
    requireThat(receipt === undefined || receipt.id === id, 'receipt_id');
    const code = guest && you === 'offered' ? await this.#computeCode(guest, fingerprint) : undefined;
    const ownerId = await computeThumbprint(descriptor.sig);
    const view = { id, descriptor, ownerId, state, at, expiresAt, you, isFull, fingerprint, code, receipt };
    return { view, envelope: response.envelope };
  }

  async #checkDescriptor(descriptor: LinkDescriptor): Promise<void> {
    requireThat((await hash43(buildLinkTokenInput(descriptor))) === this.#token, 'descriptor_hash');
  }

  async #computeCode({ id, keyset }: Pick<GuestKeys, 'id' | 'keyset'>, service: string): Promise<string> {
    const { enc } = readClaims(keysetClaims, parseJws(keyset, typ.keyset, limits.keysetBytes).payload);
    const subject = { link: this.#token, sig: id, enc: await computeThumbprint(enc), service };
    return toConfirmationCode(await sha256(buildCodeInput(subject)));
  }
}
