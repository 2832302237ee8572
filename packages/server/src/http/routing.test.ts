import { describe, expect, test } from '@jest/globals';
import { buildRoutePath, routes, type Route, type RouteName } from '@letterlock/protocol';
import { findRoute } from './routing.ts';

const id = 'AAECAwQFBgcICQoLDA0ODw';
const thumbprint = 'RUNJ5CLwUpcZHq0T4h09tSDlq-9SBV5JZLgvshP1k6E';
const names = Object.keys(routes) as RouteName[];

describe('findRoute()', () => {
  test.each(names)('finds %s', (name) => {
    const { method, path }: Route = routes[name];
    const value = path.includes('/identities/') ? thumbprint : id;
    const binding = { ns: 'shop', name: 'orders-db' };
    const link = path.includes('{link}') ? { link: id } : {};
    const segments = path.includes('{id}') ? { id: value } : path.includes('{ns}') ? binding : link;
    expect(findRoute(method, buildRoutePath(name, segments))).toEqual({ name, route: routes[name], segments });
  });

  test.each([
    { name: 'an unknown path', method: 'GET', path: '/v1/other', code: 'not_found' },
    { name: 'a prefix of a known path', method: 'GET', path: '/v1/sys', code: 'not_found' },
    { name: 'a known path with an extra segment', method: 'GET', path: '/v1/grants/x', code: 'not_found' },
    { name: 'a path in the wrong case', method: 'GET', path: '/v1/Grants', code: 'not_found' },
    { name: 'the segment __proto__', method: 'GET', path: '/v1/__proto__', code: 'not_found' },
    { name: 'an unsupported method', method: 'DELETE', path: `/v1/wraps/${id}/open`, code: 'method_not_allowed' },
    {
      name: 'an unsupported method on a path with two routes',
      method: 'PUT',
      path: '/v1/sys/unseal',
      code: 'method_not_allowed',
    },
    { name: 'a malformed ID', method: 'POST', path: '/v1/wraps/x/open', code: 'bad_request' },
    {
      name: 'an id with trailing bits',
      method: 'POST',
      path: `/v1/wraps/${id.slice(0, -1)}x/open`,
      code: 'bad_request',
    },
    { name: 'a thumbprint as a wrap ID', method: 'GET', path: `/v1/wraps/${thumbprint}/status`, code: 'bad_request' },
  ])('refuses $name', ({ method, path, code }) => {
    expect(() => findRoute(method, path)).toThrow(expect.objectContaining({ code }));
  });

  test('lists all allowed methods when it refuses one', () => {
    expect(() => findRoute('PUT', '/v1/sys/unseal')).toThrow(expect.objectContaining({ allow: ['GET', 'POST'] }));
  });
});
