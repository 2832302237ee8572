/**
 * Reserves loopback ports for tests, benchmarks and demos that must know a port before their server listens on it.
 *
 * Asking the kernel for port 0 and closing the socket is not enough. The kernel can give that port to any other
 * listener or outgoing connection before the server has started, or while the server restarts.
 * `e2e/interop/server.py` reserves its ports in the same way and from the same range.
 * @module
 */
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

export interface PortRange {
  readonly first: number;
  readonly last: number;
}

/** A range below the ports that Linux and macOS assign by themselves, and below Kubernetes node ports. */
const defaultRange: PortRange = { first: 16_000, last: 29_999 };

/**
 * Returns a TCP port on which nothing listens. No other caller, in any process, receives the same port until this
 * process exits.
 * @throws An error if every port in the range is reserved or in use.
 */
export async function reservePort({ first, last }: PortRange = defaultRange): Promise<number> {
  const count = last - first + 1;
  const start = randomInt(count);
  for (let offset = 0; offset < count; offset += 1) {
    const port = first + ((start + offset) % count);
    if (await tryToReserve(port)) return port;
  }
  throw new Error(`Cannot reserve a port: every port from ${first} to ${last} is reserved or in use`);
}

/**
 * Binds the UDP port with the same number as a lock. The lock leaves the TCP port free, and the kernel releases the
 * lock when the process exits.
 */
async function tryToReserve(port: number): Promise<boolean> {
  const lock = createSocket('udp4').unref();
  try {
    await once(lock.bind(port, '127.0.0.1'), 'listening');
    await using probe = createServer();
    await once(probe.listen(port, '127.0.0.1'), 'listening');
    return true;
  } catch (error) {
    lock.close();
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false;
    throw error;
  }
}
