/** Tests that the protocol's constants agree with each other and with the specification. @module */
import { describe, expect, test } from '@jest/globals';
import { domains, labelPrefix, labels, limits } from '../limits.ts';
import { isRequestPath } from '../names.ts';
import { jweMembers, jwsMembers, keyAlgorithms, typ } from './registry.ts';
import { buildRoutePath, routes, type RouteName } from '../api/routes.ts';

describe('typ', () => {
  const names = Object.values(typ);
  test('is unique and well formed for every kind of object', () => {
    expect(new Set(names).size).toBe(names.length);
    for (const name of names) expect(name).toMatch(/^letterlock-[a-z]+\+jw[es]$/);
  });

  test('has a list of header members for every JWE, without any forbidden member', () => {
    expect(Object.keys(jweMembers).toSorted()).toEqual(names.filter((name) => name.endsWith('+jwe')).toSorted());
    const forbidden = [
      'jku',
      'jwk',
      'x5u',
      'x5c',
      'x5t',
      'crit',
      'zip',
      'b64',
      'p2s',
      'p2c',
      'apu',
      'apv',
      'cty',
      'iv',
      'tag',
    ];
    for (const members of [...Object.values(jweMembers), jwsMembers]) {
      expect(members.filter((name) => forbidden.includes(name))).toEqual([]);
      expect(members).toEqual(expect.arrayContaining(['alg', 'typ']));
    }
  });
});

test('only the algorithms in the specification are allowed', () => {
  const all = Object.values(keyAlgorithms);
  expect(new Set(all.flatMap(({ signature }) => signature ?? []))).toEqual(
    new Set(['ES256', 'ES384', 'Ed25519', 'PS256']),
  );
  expect(new Set(all.flatMap(({ keyManagement }) => keyManagement ?? []))).toEqual(
    new Set(['ECDH-ES+A256KW', 'RSA-OAEP-256']),
  );
});

test('key derivation labels and domain strings are unique', () => {
  expect(new Set(Object.values(labels)).size).toBe(Object.keys(labels).length);
  const texts = Object.values(domains);
  expect(new Set(texts).size).toBe(texts.length);
  for (const text of texts) expect(text).toMatch(/^letterlock\/v1\/[a-z-]+\0$/);
  expect(labelPrefix).toBe('letterlock/v1/');
});

test('content of the maximum size fits into a request body', () => {
  const padded = Math.ceil((limits.contentBytes + 4) / 256) * 256;
  expect((padded * 4) / 3 + 4096 * limits.slotsPerEnvelope).toBeLessThan(limits.bodyBytes);
});

describe('routes', () => {
  const names = Object.keys(routes) as RouteName[];
  test.each(names)('%s has a valid request path', (name) => {
    const id = 'iTM3E3-mXIFyJ2MKOjYShQ';
    const path = buildRoutePath(name, { id, link: id, ns: 'shop', name: 'orders-db' });
    expect(isRequestPath(path)).toBe(true);
    expect(path).not.toMatch(/[{}]/);
  });

  test('no two routes have the same method and path', () => {
    const keys = names.map((name) => `${routes[name].method} ${routes[name].path}`);
    expect(new Set(keys).size).toBe(keys.length);
  });
});
