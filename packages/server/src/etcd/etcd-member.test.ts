import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { connectMember, type EtcdMember } from './etcd-member.ts';
import { ByteProxy } from './testing/byte-proxy.ts';
import { buildMilliseconds, EtcdServer } from './testing/etcd-server.ts';

let server: EtcdServer;
let proxy: ByteProxy;
let member: EtcdMember;

beforeAll(async () => {
  server = await EtcdServer.start({ isSecure: false });
  proxy = await ByteProxy.start(server.port);
  member = connectMember({ endpoint: proxy.endpoint, credentials: undefined, timeoutMilliseconds: 2000 });
}, buildMilliseconds);
afterAll(async () => {
  member.close();
  await proxy.close();
  await server.close();
});

describe('connectMember()', () => {
  test('fails without a retry when the response to a transaction is lost', async () => {
    const key = Buffer.from('counted');
    const put = (): Promise<unknown> =>
      member.transact({ success: [{ request_put: { key, value: Buffer.from('value') } }] });
    await put();
    proxy.arm('drop_answer');
    await expect(put()).rejects.toThrow(/Connection dropped|ECONNRESET/);
    const { kvs } = await member.range({ key });
    expect(kvs.map(({ version }) => version)).toEqual(['2']);
  }, 20_000);
});
