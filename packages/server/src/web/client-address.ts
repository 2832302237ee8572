/**
 * Finds the address that a request to the web listener is counted against. The address is used only for rate limits.
 * @module
 * @mutated
 */
import { isIP } from 'node:net';

/**
 * Returns the address of the client. Each proxy appends the address of its own client to `X-Forwarded-For`, so only the
 * last entries are reliable. The client itself can write the earlier entries.
 * @param proxies - The number of proxies in front of the listener.
 */
export function findClientAddress(socketAddress: string, forwardedFor: string | undefined, proxies: number): string {
  const entry = proxies === 0 ? undefined : forwardedFor?.split(',').at(-proxies)?.trim();
  // Some load balancers append the client's port.
  const address = entry?.replace(/^\[(.*)\](?::\d+)?$|^([\d.]+):\d+$/, '$1$2');
  return address !== undefined && isIP(address) !== 0 ? address : socketAddress;
}
