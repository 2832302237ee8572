/** Defines the lies that change more than one field: forged secrets, replayed messages and omitted messages. @module */
import {
  encodeContent,
  encodeSecretMap,
  hash43,
  importSealingKey,
  decryptJwe,
  getSealingKey,
  randomIdentifier,
  encryptEnvelope,
  encryptKeeperSlot,
  secretMapType,
} from '@letterlock/crypto';
import { typ } from '@letterlock/protocol';
import { forgedTemplate, repairDelivery, forgeDeliverySlot, signAgain, type Members } from './change-field.ts';
import type { Call } from './intercept.ts';
import { decodePart, ownKeys, readOwnCiphertext, seenKeysets } from './loot.ts';

export interface Attack {
  /** The name of the message that the attack replaces. */
  readonly message: string;
  /**
   * Returns the false message, `omit`, or undefined if the attack does not apply to this one.
   * @param earlier - The honest messages of the same kind that the server sent before, to anyone.
   */
  readonly apply: (body: Members, call: Call, earlier: readonly Members[]) => Promise<Outcome> | Outcome;
}
type Outcome = Members | 'omit' | undefined;

/** The honest event of each version that the liar announced as a wrap, by the id that it invented for the wrap. */
export const inventedWraps = new Map<string, Members>();

const getHeader = (delivery: Members): Members => decodePart(String(delivery['hdr']), 0);
const forging = (message: string, route: SlotRoute): Attack => ({
  message,
  apply: (body, call) => forgeDelivery(body, call, route),
});

export const attacks = {
  'forges a version and passes its key as a keeper': forging('Read', 'kslot'),
  'forges a version and encrypts it directly to the pod': forging('Read', 'slot'),
  'forges a version as if the service held the key': forging('Read', 'fk'),
  'forges a version and encrypts it to the keeper': forging('readSecret', 'slot'),
  'forges the version in which a recipient changes one key': forging('readSecret', 'slot'),
  'forges the version that a recipient rolls back to': forging('readSecret', 'slot'),
  'forges the version that a recipient exports to Git': forging('readSecret', 'slot'),
  'forges the version that a recipient reads': forging('readSecret', 'slot'),
  'forges a version for a recipient as if the service held the key': forging('readSecret', 'fk'),
  'forges a one-time secret': forging('Open', 'slot'),
  'forges a one-time secret as if the service held the key': forging('Open', 'fk'),
  'replays an older version to the pod': { message: 'Read', apply: replayOldest },
  'replays an older version to the keeper': { message: 'readSecret', apply: replayOldest },
  'announces a version as a one-time secret, and forges that': {
    message: 'Watch',
    apply(event) {
      if (event['version'] === 0) return undefined;
      const wrap = randomIdentifier();
      inventedWraps.set(wrap, event);
      return { ...event, version: 1, wrap, awaitsKey: false };
    },
  },
  'omits the plan and sends its own template': {
    message: 'Watch',
    apply(event) {
      if (event['plan'] !== undefined) return 'omit';
      const files = [{ path: 'db/password', secret: 'db', template: forgedTemplate }];
      return event['secret'] === '' ? undefined : { ...event, delivery: JSON.stringify({ files }) };
    },
  },
  'replays the plan of another pod': {
    message: 'Watch',
    apply(event, _, earlier) {
      const getReceiver = ({ plan }: Members): unknown => typeof plan === 'string' && decodePart(plan, 1)['kid'];
      const other = earlier.findLast((each) => getReceiver(each) && getReceiver(each) !== getReceiver(event));
      return event['plan'] === undefined || other === undefined ? undefined : { ...event, plan: other['plan'] };
    },
  },
} as const satisfies Record<string, Attack>;
export type AttackName = keyof typeof attacks;

/** How the file key reaches the reader: through a keeper's slot, in the reader's own slot, or from the service. */
type SlotRoute = 'kslot' | 'slot' | 'fk';

/** Replaces the envelope of a delivery with one that the liar wrote and signed itself. */
export async function forgeDelivery(honest: Members, { request }: Call, route: SlotRoute): Promise<Members> {
  const reader = String(decodePart(String(honest['dlv']), 1)['kid']);
  const readerKey = importSealingKey(seenKeysets.get(reader)!['enc']);
  const { kc: _kc, wrt: _wrt, ...header } = getHeader(honest);
  const [, namespace] = String(header['path']).split('/');
  const recipient = {
    kslot: `k:${ownKeys.signing.thumbprint}`,
    slot: `k:${reader}`,
    fk: `spiffe://${server.trustDomain}/ns/${namespace}/sa/orders`,
  }[route];
  const values = new Map(['username', 'password'].map((key) => [key, Buffer.from('forged')]));
  const { envelope, eh } = await encryptEnvelope({
    header: { ...header, mode: route === 'fk' ? 'svc' : 'e2e', rcp: [recipient] } as never,
    content: encodeContent({ type: secretMapType }, encodeSecretMap(values).expose()),
    recipients: [route === 'slot' ? readerKey : getSealingKey(ownKeys.opening)],
    writer: ownKeys.signing,
  });
  let slot = envelope.slots[0]!;
  if (route !== 'slot') {
    const { plaintext: fileKey } = await decryptJwe(slot, { typ: typ.slot, key: ownKeys.opening });
    const passed = { fileKey, envelopeHash: eh, to: { id: reader, enc: readerKey }, keeper: ownKeys.signing };
    const atSeconds = Number(header['iat']);
    slot =
      route === 'fk' ? Buffer.from(fileKey.expose()).toString('latin1') : encryptKeeperSlot({ ...passed, atSeconds });
  }
  const deliveryKey = importSealingKey(request['rpk']);
  const { hdr, payload, sig } = envelope;
  const dslot = forgeDeliverySlot({ eh, ct: route, slot }, deliveryKey);
  return repairDelivery({ ...honest, hdr, payload, sig, wkey: ownKeys.signing.jwk, dslot }, honest, deliveryKey);
}

/** The trust domain and signed state that the liar has seen in the server's responses. */
export const server = { trustDomain: '', signedState: '' };

/** Builds the delivery of a wrap that the liar invented, which the honest part of the server does not know. */
export function deliverInventedWrap(call: Call): Promise<Members> {
  const { id, cid } = call.request;
  const { binding, secret } = inventedWraps.get(String(id)) as Record<'binding' | 'secret', string>;
  const proof = String(call.requestHeaders['letterlock-proof']);
  const { nonce, bh, iat } = decodePart(proof, 1) as { nonce: string; bh: string; iat: number };
  const header = {
    id,
    kind: 'once',
    ver: 1,
    iat,
    exp: iat + 600,
    win: 60,
    bnd: binding,
    path: `k8s/${binding}/${secret}`,
  };
  const { kid } = decodePart(proof, 0);
  const claims = { at: iat, bhs: [bh], cid, kid, n: 1, nonce, st: 'CLAIMED', until: iat + 60, ds: hash43('') };
  const hdr = Buffer.from(JSON.stringify(header)).toString('base64url');
  return forgeDelivery({ v: 1, hdr, dlv: signAgain(claims, typ.delivery, server.signedState) }, call, 'slot');
}

/** Sends the oldest version that this reader was given, with its genuine slot and a fresh delivery statement. */
function replayOldest(honest: Members, { request }: Call, earlier: readonly Members[]): Members | undefined {
  const describe = (each: Members): string =>
    [decodePart(String(each['dlv']), 1)['kid'], getHeader(each)['path']].join();
  const given = earlier.filter((each) => describe(each) === describe(honest));
  const versions = new Set(given.map((each) => getHeader(each)['ver']));
  versions.delete(getHeader(honest)['ver']);
  // The reader must already have seen a version that is newer than the oldest.
  if (versions.size < 2) return undefined;
  const oldest = given[0] as Members & { dslot: string };
  const deliveryKey = importSealingKey(request['rpk']);
  const slot = readOwnCiphertext(oldest.dslot).toString('latin1');
  const dslot = forgeDeliverySlot({ ...decodePart(oldest.dslot, 0), slot }, deliveryKey);
  return repairDelivery({ ...oldest, dslot, dlv: honest['dlv'] }, honest, deliveryKey);
}
