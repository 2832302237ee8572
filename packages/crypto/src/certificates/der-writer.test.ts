import { describe, expect, test } from '@jest/globals';
import fc from 'fast-check';
import { encodeElement, encodeObjectIdentifier, encodeTime, encodeUnsignedInteger } from './der-writer.ts';
import { readDer, readObjectIdentifier } from './der.ts';

describe('encodeElement()', () => {
  test.each([
    { length: 0, header: '0400' },
    { length: 127, header: '047f' },
    { length: 128, header: '048180' },
    { length: 255, header: '0481ff' },
    { length: 256, header: '04820100' },
    { length: 65_535, header: '0482ffff' },
  ])('writes the shortest header for $length bytes', ({ length, header }) => {
    const encoded = encodeElement(4, new Uint8Array(length));
    expect(encoded.toString('hex', 0, encoded.length - length)).toBe(header);
  });

  test('throws for a length that two bytes cannot hold', () => {
    expect(() => encodeElement(4, new Uint8Array(65_536))).toThrow(RangeError);
  });
});

describe('encodeUnsignedInteger()', () => {
  test.each([
    { bytes: '0000', encoded: '020100' },
    { bytes: '00007f', encoded: '02017f' },
    { bytes: '80', encoded: '02020080' },
    { bytes: '00ff00', encoded: '020300ff00' },
  ])('encodes $bytes as $encoded', ({ bytes, encoded }) => {
    expect(encodeUnsignedInteger(Buffer.from(bytes, 'hex')).toString('hex')).toBe(encoded);
  });
});

describe('encodeObjectIdentifier()', () => {
  test('writes an identifier that the parser reads back', () => {
    const property = fc.property(fc.array(fc.nat()), (arcs) => {
      const dotted = [1, 2, ...arcs].join('.');
      expect(readObjectIdentifier(readDer(encodeObjectIdentifier(dotted))[0])).toBe(dotted);
    });
    fc.assert(property);
  });
});

describe('encodeTime()', () => {
  test.each([
    { time: '1950-01-01T00:00:00Z', tag: 0x17, text: '500101000000Z' },
    { time: '2049-12-31T23:59:59Z', tag: 0x17, text: '491231235959Z' },
    { time: '2050-01-01T00:00:00Z', tag: 0x18, text: '20500101000000Z' },
    { time: '9999-12-31T23:59:59Z', tag: 0x18, text: '99991231235959Z' },
  ])('encodes $time as $text', ({ time, tag, text }) => {
    expect(readDer(encodeTime(Date.parse(time) / 1000))).toEqual([{ tag, content: Buffer.from(text) }]);
  });

  test.each(['1949-12-31T23:59:59Z', '+010000-01-01T00:00:00Z', 'no date'])('throws for %s', (time) => {
    expect(() => encodeTime(Date.parse(time) / 1000)).toThrow('must be in the years 1950 to 9999');
  });
});
