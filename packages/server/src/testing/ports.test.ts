import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { expect, test } from '@jest/globals';
import { reservePort } from './ports.ts';

test('a server can listen on a reserved port', async () => {
  const port = await reservePort();

  await using server = createServer();
  await once(server.listen(port, '127.0.0.1'), 'listening');

  expect(server.address()).toMatchObject({ port });
});

test('a port is not reserved twice, even though nothing listens on it', async () => {
  const port = await reservePort();

  await expect(reservePort({ first: port, last: port })).rejects.toThrow('is reserved or in use');
});

test('a port on which another server listens is not reserved', async () => {
  await using server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;

  await expect(reservePort({ first: port, last: port })).rejects.toThrow('is reserved or in use');
});

test('reserved ports are below the range from which the kernel assigns ports', async () => {
  const ports = await Promise.all(Array.from({ length: 20 }, () => reservePort()));

  expect(Math.max(...ports)).toBeLessThan(32_768);
});
