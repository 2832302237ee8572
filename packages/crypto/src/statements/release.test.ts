import { expect, test } from '@jest/globals';
import { typ } from '@letterlock/protocol';
import { signJws } from '../jose/jws.ts';
import { generateSigningKey } from '../keys/keys.ts';
import { signRelease, verifyRelease, verifyReleaseImage } from './release.ts';

const [server, agent] = [`sha256:${'0a'.repeat(32)}`, `sha256:${'1b'.repeat(32)}`];
const [key, other] = [generateSigningKey(), generateSigningKey()];
const claims = { agent: [agent], iat: 1, n: 5, server: [server], version: '1.4.0' };
const signed = signRelease(key, claims);
const policy = { keys: [key.thumbprint], minNumber: 5 };

test('accepts a release of a trusted key at the lowest number', () => {
  expect(verifyRelease(signed, policy)).toEqual({ isAccepted: true, release: { ...claims, key: key.thumbprint } });
});

test.each([
  { name: 'a missing release', jws: undefined, reason: 'release_unsigned' },
  { name: 'an empty annotation', jws: '', reason: 'release_unsigned' },
  { name: 'text that is not a JWS', jws: 'v1.4.0', reason: 'release_invalid' },
  { name: 'an overlong release', jws: 'a'.repeat(9000), reason: 'release_invalid' },
  {
    name: 'a release whose number was changed after signing',
    jws: signed
      .split('.')
      .with(1, signRelease(key, { ...claims, n: 6 }).split('.')[1]!)
      .join('.'),
    reason: 'release_invalid',
  },
  {
    name: 'a release that names the trusted key but is signed by another',
    jws: signJws({ typ: typ.release, key: other, claims: { ...claims, sig: { ...key.jwk } } }),
    reason: 'release_invalid',
  },
  { name: 'a release of another key', jws: signRelease(other, claims), reason: 'release_key' },
  { name: 'a release below the lowest number', jws: signRelease(key, { ...claims, n: 4 }), reason: 'release_number' },
])('refuses $name', ({ jws, reason }) => {
  expect(verifyRelease(jws, policy)).toMatchObject({ isAccepted: false, reason });
});

test('accepts each digest only as the kind of image for which it is listed', () => {
  expect(verifyReleaseImage(signed, policy, 'server', server).isAccepted).toBe(true);
  expect(verifyReleaseImage(signed, policy, 'agent', agent).isAccepted).toBe(true);
  expect(verifyReleaseImage(signed, policy, 'server', agent)).toMatchObject({ reason: 'release_image' });
  expect(verifyReleaseImage(signed, { ...policy, keys: [] }, 'agent', agent)).toMatchObject({ reason: 'release_key' });
});

test('fits the largest release into the length limit', () => {
  const digests = Array.from({ length: 16 }, () => server);
  const sig = { e: 'AQAB', kty: 'RSA', n: 'A'.repeat(683) };
  const largest = { ...claims, agent: digests, server: digests, sig, version: 'v'.repeat(64) };
  // 683 characters are also the length of a 4,096-bit RSA signature.
  expect(signJws({ typ: typ.release, key, claims: largest }).length + 683).toBeLessThan(8192);
});
