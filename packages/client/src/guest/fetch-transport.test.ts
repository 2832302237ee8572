import { afterEach, expect, jest, test } from '@jest/globals';
import { connectToPage } from './fetch-transport.ts';

afterEach(() => void jest.restoreAllMocks());

test('stops reading a response that is larger than any that the service sends', async () => {
  let sentMebibytes = 0;
  const body = new ReadableStream({
    pull: (stream) => ((sentMebibytes += 1) > 32 ? stream.close() : stream.enqueue(new Uint8Array(1_048_576))),
  });
  jest.spyOn(globalThis, 'fetch').mockResolvedValue(new Response(body));

  const visiting = connectToPage('https://secrets.example.com/')({ token: 'A'.repeat(43) });

  await expect(visiting).rejects.toMatchObject({ code: 'unavailable', reason: 'bad_answer' });
  expect(sentMebibytes).toBeLessThan(6);
});
