import { expect, test } from '@jest/globals';
import { KeeperHealth, serveHealth } from './health.ts';

test('a keeper stays live while it waits, is ready with one binding, and is not live once a loop stalls', async () => {
  let milliseconds = 0;
  const health = new KeeperHealth(['shop/a', 'shop/b'], () => milliseconds);
  using server = await serveHealth(health, 0, '127.0.0.1');
  const probe = (): Promise<number[]> =>
    Promise.all(
      ['livez', 'readyz?verbose', 'other'].map(
        async (path) => (await fetch(`http://127.0.0.1:${server.port}/${path}`, { method: 'HEAD' })).status,
      ),
    );
  expect(await probe()).toEqual([200, 503, 404]);
  milliseconds += 3_600_000;
  health.recordPoll('shop/a', false);
  health.recordPoll('shop/b', false);
  expect(await probe()).toEqual([200, 503, 404]);
  milliseconds += 3_600_000;
  health.recordPoll('shop/a', true);
  expect(await probe()).toEqual([503, 200, 404]);
});

test('a port that is in use is reported as a usage error', async () => {
  using server = await serveHealth(new KeeperHealth([]), 0, '127.0.0.1');
  await expect(serveHealth(new KeeperHealth([]), server.port, '127.0.0.1')).rejects.toMatchObject({
    kind: 'usage',
    message: expect.stringContaining('EADDRINUSE'),
  });
});
