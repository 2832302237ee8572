import { describe, expect, test } from '@jest/globals';
import { getVerifyingKey } from '@letterlock/crypto';
import { ProblemError } from '@letterlock/protocol';
import fc from 'fast-check';
import { issueSvid, proveWorkload } from './issue.ts';
import { parseSvid, type Svid, type SvidRules } from './parse-svid.ts';
import { agentKey, authority, identity, nowSeconds, trustDomain } from './testing/forge.ts';
import {
  encodeTree,
  getChildren,
  listPlaces,
  parseTree,
  signBody,
  type Element,
} from './testing/mutate-certificate.ts';
import { parseReferenceSvid } from './testing/reference-svid.ts';

const rules: SvidRules = { trustDomain, authorities: [authority], nowSeconds };
const workload = proveWorkload({ identity, containerId: 'containerd://1' });
const { der: valid } = await issueSvid({ authority, key: getVerifyingKey(agentKey), nowSeconds, workload });

const summarize = (svid: Svid | undefined) => svid && { ...svid, key: svid.key.thumbprint };

/** Returns the result of `parseSvid`, or the reason of its refusal. Any other error fails the test. */
function parse(der: Uint8Array): Svid | string {
  try {
    return parseSvid(der, rules);
  } catch (error) {
    if (error instanceof ProblemError && error.code === 'bad_proof') return error.reason ?? '';
    throw error;
  }
}

/** Lists, as hex, the certificates that `parseSvid` accepts and that the reference rejects or reads differently. */
function findDisagreements(certificates: readonly Uint8Array[]): readonly string[] {
  return certificates.flatMap((der) => {
    const ours = parse(der);
    if (typeof ours === 'string') return [];
    const isSame = JSON.stringify(summarize(ours)) === JSON.stringify(summarize(parseReferenceSvid(der, rules)));
    return isSame ? [] : [Buffer.from(der).toString('hex')];
  });
}

/** Changes the signed part of the valid certificate, and signs it again with the CA's key. */
function changeBody(change: (body: Element) => unknown): Uint8Array {
  const body = getChildren(parseTree(valid))[0]!;
  change(body);
  return signBody(encodeTree(body), authority.key);
}

/** Changes the valid certificate without signing it again. */
function changeCertificate(change: (certificate: Element) => unknown): Uint8Array {
  const certificate = parseTree(valid);
  change(certificate);
  return encodeTree(certificate);
}

function flipBits(bytes: Uint8Array, masks: readonly number[]): readonly Uint8Array[] {
  const copy = Uint8Array.from(bytes);
  return [...copy.keys()].flatMap((at) => masks.map((mask) => copy.with(at, copy[at]! ^ mask)));
}

type Mutation = (siblings: Element[], index: number) => unknown;

const changeBytes =
  (change: (bytes: Uint8Array) => ArrayLike<number>): Mutation =>
  (siblings, index) => {
    const { content } = siblings[index]!;
    const bytes = Array.isArray(content) ? Buffer.concat(content.map((child) => encodeTree(child))) : content;
    siblings[index]!.content = Uint8Array.from(change(bytes));
  };

const mutations: readonly Mutation[] = [
  (siblings, index) => siblings.splice(index, 1),
  (siblings, index) => siblings.splice(index, 0, structuredClone(siblings[index]!)),
  (siblings, index) => siblings.push(...siblings.splice(index, 1)),
  (siblings, index) => (siblings[index] = { tag: siblings[index]!.tag | 0x20, content: [siblings[index]!] }),
  (siblings, index) => (siblings[index]!.isPadded = true),
  ...[0x01, 0x02, 0x05, 0x30, 0x81, 0x82, 0x86].map(
    (tag): Mutation =>
      (siblings, index) =>
        siblings.splice(index + 1, 0, { tag, content: tag === 0x30 ? [] : Uint8Array.of(0) }),
  ),
  changeBytes(() => []),
  changeBytes((bytes) => bytes.subarray(1)),
  changeBytes((bytes) => bytes.subarray(0, -1)),
  ...[0, 0x80, 0xff].flatMap((byte) => [
    changeBytes((bytes) => [byte, ...bytes]),
    changeBytes((bytes) => [...bytes, byte]),
  ]),
];

function mutate(root: Element, place: number, mutation: Mutation): void {
  const places = listPlaces(root);
  if (places.length > 0) mutation(...places[place % places.length]!);
}

const everyPlace = [...listPlaces(parseTree(valid)).keys()];

describe('parseSvid(), compared with the verifier of earlier releases,', () => {
  test('accepts the unchanged certificate after it is signed again, as that verifier does', () => {
    const der = changeBody(() => undefined);
    expect(summarize(parseReferenceSvid(der, rules))).toEqual(summarize(parseSvid(der, rules)));
  });

  test('accepts no certificate with a changed byte and its original signature', () => {
    expect(flipBits(valid, [0x01, 0x80]).filter((der) => typeof parse(der) !== 'string')).toEqual([]);
  });

  test('accepts nothing more after the CA signs a changed byte', () => {
    const bodies = flipBits(encodeTree(getChildren(parseTree(valid))[0]!), [0x01, 0x20, 0x80]);
    expect(findDisagreements(bodies.map((body) => signBody(body, authority.key)))).toEqual([]);
  });

  test.each([
    { name: 'the CA signs a change to any one element', change: changeBody },
    { name: 'a change to any one element, with the original signature', change: changeCertificate },
  ])('accepts nothing more after $name', ({ change }) => {
    const changed = everyPlace.flatMap((place) => mutations.map((each) => change((root) => mutate(root, place, each))));
    expect(findDisagreements(changed)).toEqual([]);
  });

  test('accepts nothing more after the CA signs several random changes', () => {
    const step = fc.tuple(fc.nat(), fc.constantFrom(...mutations));
    const property = fc.property(fc.array(step, { minLength: 2, maxLength: 3 }), (steps) => {
      const der = changeBody((body) => {
        for (const [place, mutation] of steps) mutate(body, place, mutation);
      });
      expect(findDisagreements([der])).toEqual([]);
    });
    fc.assert(property, { numRuns: 300 });
  });
});

describe('parseSvid()', () => {
  test('rejects a certificate of more than 8 KiB as malformed', () => {
    const id = { tag: 6, content: Uint8Array.of(0x2a, 3) };
    const large = { tag: 0x30, content: [id, { tag: 4, content: new Uint8Array(8192) }] };
    expect(parse(changeBody((body) => getChildren(body, 7, 0).push(large)))).toBe('cert_form');
  });

  test('rejects a certificate with the identifier of another key', () => {
    // The authority key identifier is the fifth extension.
    const der = changeBody((body) => (getChildren(body, 7, 0, 4, 1, 0)[0]!.content = new Uint8Array(20)));
    expect(parse(der)).toBe('cert_chain');
  });
});
