import { createHash } from 'node:crypto';
import { describe, expect, test } from '@jest/globals';
import { buildCodeInput, parseConfirmationCode, toConfirmationCode } from './confirmation-code.ts';
import { isPageUrl, parseLinkUrl } from './link-descriptor.ts';

describe('a confirmation code', () => {
  test('has the value that docs/protocol.md gives', () => {
    const [enc, link, service, sig] = ['E', 'L', 'F', 'S'].map((letter) => `${letter.repeat(42)}A`);
    const input = buildCodeInput({ enc: enc!, link: link!, service: service!, sig: sig! });
    expect(toConfirmationCode(createHash('sha256').update(input).digest())).toBe('FECY-2HXA-W521-R1XV');
  });

  test('depends on each of the first 80 bits of the hash', () => {
    const flip = (bit: number): Uint8Array =>
      Uint8Array.from({ length: 32 }, (_, index) => (index === bit >> 3 ? 1 << (bit % 8) : 0));
    const codes = [new Uint8Array(32), ...Array.from({ length: 80 }, (_, bit) => flip(bit))].map(toConfirmationCode);
    expect(new Set(codes).size).toBe(81);
  });

  test.each([
    { name: 'lower case and spaces', typed: ' 7gq4 m2xd 9ktb w0re\n', code: '7GQ4-M2XD-9KTB-W0RE' },
    { name: 'typographic dashes', typed: '7GQ4\u2013M2XD\u20119KTB-W0RE', code: '7GQ4-M2XD-9KTB-W0RE' },
    { name: 'letters for digits', typed: 'OIL0-0000-0000-0000', code: '0110-0000-0000-0000' },
    { name: 'a missing character', typed: '7GQ4-M2XD-9KTB-W0R', code: undefined },
    { name: 'an extra character', typed: '7GQ4-M2XD-9KTB-W0RE0', code: undefined },
  ])('is parsed as $code with $name', ({ typed, code }) => {
    expect(parseConfirmationCode(typed)).toBe(code);
  });
});

test.each([
  ['https://secrets.example.com/', true],
  ['https://static.example.com:8443/letterlock/index.html', true],
  ['http://localhost:8480/', true],
  ['http://secrets.example.com/', false],
  ['http://localhost.example.com/', false],
  ['https://secrets.example.com@other.example/', false],
  ['https://secrets.example.com/#a', false],
])('isPageUrl(%s) is %s', (url, isValid) => {
  expect(isPageUrl(url)).toBe(isValid);
});

test('parseLinkUrl() refuses a link whose token was cut off', () => {
  const token = 'A'.repeat(43);
  expect(parseLinkUrl(`https://a.example/#${token}`)).toEqual({ pageUrl: 'https://a.example/', token });
  expect(parseLinkUrl(`https://a.example/#${token.slice(1)}`)).toBeUndefined();
});
