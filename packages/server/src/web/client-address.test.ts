import { expect, test } from '@jest/globals';
import { findClientAddress } from './client-address.ts';

test.each([
  { name: 'no proxy is configured', header: '192.0.2.1', proxies: 0, address: 'socket' },
  { name: 'the client wrote an earlier entry', header: '192.0.2.1, 192.0.2.2', proxies: 1, address: '192.0.2.2' },
  { name: 'two proxies appended', header: '192.0.2.1,192.0.2.2, 10.0.0.1', proxies: 2, address: '192.0.2.2' },
  { name: 'the header is too short', header: '192.0.2.1', proxies: 2, address: 'socket' },
  { name: 'the entry is not an address', header: 'unknown', proxies: 1, address: 'socket' },
  { name: 'an IPv4 entry has a port', header: '192.0.2.1:4711', proxies: 1, address: '192.0.2.1' },
  { name: 'an IPv6 entry has a port', header: '[2001:db8::1]:4711', proxies: 1, address: '2001:db8::1' },
])('returns $address if $name', ({ header, proxies, address }) => {
  expect(findClientAddress('socket', header, proxies)).toBe(address);
});
