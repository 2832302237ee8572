import { expect, test } from '@jest/globals';
import { shrinkBufferPool } from './buffer-pool.ts';

test('a small buffer retains only a small slab once the pool has been shrunk', () => {
  const { poolSize } = Buffer;
  try {
    shrinkBufferPool();
    // Use up the slab that Node allocated earlier.
    const buffers = Array.from({ length: 100 }, () => Buffer.allocUnsafe(1024));
    expect(buffers.at(-1)!.buffer.byteLength).toBeLessThan(10_000);
  } finally {
    Buffer.poolSize = poolSize;
  }
});
