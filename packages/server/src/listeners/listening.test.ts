import { createServer } from 'node:net';
import { expect, jest, test } from '@jest/globals';
import { listen } from './listening.ts';
import { describeError } from '../process/describe-error.ts';
import { createLog } from '../process/log.ts';

test.each(['listen.direct', 'listen.grpc', 'listen.webhook', 'listen.health'] as const)(
  'names the setting %s in the error and in its log form when the port is in use',
  async (setting) => {
    const log = createLog('silent');
    const [first, second] = [createServer(), createServer()];
    const port = await listen(first, { host: '127.0.0.1', port: 0 }, { setting, log });
    const failure = await listen(second, { host: '127.0.0.1', port }, { setting, log }).catch(
      (error: unknown) => error,
    );
    first.close();

    expect(failure).toMatchObject({ code: 'EADDRINUSE', setting, port });
    expect(describeError(failure)).toMatchObject({ code: 'EADDRINUSE', setting });
  },
);

test.each([
  { setting: 'listen.grpc', backlog: 128 },
  { setting: 'listen.direct', backlog: undefined },
] as const)('passes the backlog $backlog to the kernel for $setting', async ({ setting, backlog }) => {
  await using server = createServer();
  const spy = jest.spyOn(server, 'listen');
  await listen(server, { host: '127.0.0.1', port: 0 }, { setting, log: createLog('silent') });
  expect((spy.mock.calls[0]![0] as { readonly backlog?: number }).backlog).toBe(backlog);
});
