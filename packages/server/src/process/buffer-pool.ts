/** Limits the memory that long-lived connections retain through Node's pool of small buffers. @module */

const slabBytes = 8192;

/**
 * Makes Node cut small buffers from smaller slabs, for the whole process. A slab is freed only when all its buffers are
 * unreachable, and Node itself retains one small buffer for the lifetime of each TLS connection. With the default size,
 * each agent's connection would therefore retain 64 KiB.
 */
export function shrinkBufferPool(): void {
  Buffer.poolSize = slabBytes;
}
