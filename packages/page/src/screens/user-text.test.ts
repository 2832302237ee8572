import { expect, test } from '@jest/globals';
import { decodeText, toFileName, toVisibleText } from './user-text.ts';

test('replaces the characters that reorder or break a label, and preserves other scripts and emoji', () => {
  expect(toVisibleText('a\u202Eb\nc\u2066 שלום 👩‍💻')).toBe('a\uFFFDb\uFFFDc\uFFFD שלום 👩‍💻');
});

test.each([
  { name: 'Schlüssel 2.pem', expected: 'Schlüssel 2.pem' },
  { name: '.env', expected: '.env' },
  { name: '../../.ssh/authorized_keys', expected: 'authorized_keys' },
  { name: 'C:\\Windows\\a:b.txt', expected: 'a_b.txt' },
  { name: 'photo\u202Egpj.exe', expected: 'photo_gpj.exe' },
  { name: `a.pdf${' '.repeat(200)}.exe`, expected: 'a.pdf .exe' },
  { name: `${'a'.repeat(300)}.exe`, expected: `${'a'.repeat(116)}.exe` },
  { name: '..', expected: 'secret.txt' },
  { name: undefined, expected: 'secret.txt' },
])('saves a secret as $expected (row $#)', ({ name, expected }) => {
  expect(toFileName(name, true)).toBe(expected);
});

test.each([
  { name: 'text with a byte order mark and CRLF', bytes: [0xef, 0xbb, 0xbf, 0x61, 9, 13, 10], text: '\uFEFFa\t\r\n' },
  { name: 'invalid UTF-8', bytes: [0x61, 0xff], text: undefined },
  { name: 'an escape character', bytes: [0x61, 0x1b], text: undefined },
])('decodes $name exactly or not at all', ({ bytes, text }) => {
  expect(decodeText(Uint8Array.from(bytes))).toBe(text);
});
