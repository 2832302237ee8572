import { expect, test } from '@jest/globals';
import { readRecord, writeRecord, type WrapRecord } from './wrap-record.ts';

const writerKey = { crv: 'P-256', kty: 'EC', x: 'x', y: 'y' } as const;
const stored: WrapRecord = {
  at: 1,
  by: 'sa:shop/orders',
  envelopeHash: 'eh',
  exp: 2,
  id: 'i',
  path: 'p',
  payloadHash: 'ph',
  recipient: 'k:r',
  size: 3,
  slotKeyId: 'e',
  state: 'STORED',
  windowSeconds: 60,
  writer: 'w',
  writerKey,
};
const opened: WrapRecord = {
  at: 5,
  claim: {
    acknowledgementProof: 'a',
    at: 4,
    bodyHashes: ['b', 'c'],
    claimId: 'd',
    deliveries: 2,
    proof: 'o',
    reader: 'r',
    until: 64,
  },
  envelopeHash: 'eh',
  exp: 2,
  id: 'i',
  path: 'p',
  payloadHash: 'ph',
  recipient: 'k:r',
  state: 'OPENED',
  windowSeconds: 60,
  writer: 'w',
};

test.each([
  {
    name: 'stored',
    record: stored,
    text: '{"at":1,"by":"sa:shop/orders","eh":"eh","enc":"e","exp":2,"id":"i","path":"p","ph":"ph","rcp":"k:r","s":"STORED","sz":3,"v":1,"win":60,"wkey":{"crv":"P-256","kty":"EC","x":"x","y":"y"},"wrt":"w"}',
  },
  {
    name: 'opened, without the members that early records lack',
    record: opened,
    text: '{"at":5,"claim":{"aproof":"a","at":4,"bhs":["b","c"],"cid":"d","kid":"r","n":2,"proof":"o","until":64},"eh":"eh","exp":2,"id":"i","path":"p","ph":"ph","rcp":"k:r","s":"OPENED","v":1,"win":60,"wrt":"w"}',
  },
])('a wrap that is $name round-trips through its exact stored form', ({ record, text }) => {
  expect(writeRecord(record)).toBe(text);
  expect(readRecord(text)).toEqual(record);
});

test('rejects a record with an unknown version', () => {
  expect(() => readRecord(writeRecord(stored).replace('"v":1', '"v":2'))).toThrow(
    expect.objectContaining({ code: 'internal', reason: 'storage_integrity' }),
  );
});
