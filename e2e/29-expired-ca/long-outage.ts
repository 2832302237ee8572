/** Makes an outage of minutes look like one of months, so that the servers distrust their clocks. @module */
import { once } from 'node:events';
import { connect } from 'node:http2';
import { canonicalBytes } from '@letterlock/protocol';
import { members, namespaceFlag, serviceNamespace } from '../04-durable/installation.ts';
import { withForwards } from '../run/forward.ts';
import type { World } from '../run/world.ts';

/** Writes the clock record that the servers would have left if they had stopped `seconds` ago. */
export async function backdateClockRecord(world: World, seconds: number): Promise<void> {
  const record = canonicalBytes({ of: [], t: Math.floor(Date.now() / 1000) - seconds, v: 1 });
  const { data } = world.read(`secret letterlock-etcd-client-tls ${namespaceFlag}`) as {
    readonly data: Readonly<Record<string, string>>;
  };
  const [ca, cert, key] = ['ca.crt', 'tls.crt', 'tls.key'].map((name) => Buffer.from(data[name]!, 'base64'));
  const servername = `${members[0]}.letterlock-etcd.${serviceNamespace}.svc`;
  await withForwards(world, { namespace: serviceNamespace, pods: [members[0]], port: 2379 }, async ([place]) => {
    // The store's own client cannot be used, because it expects the forwarded address in etcd's certificate.
    const session = connect(`https://${place}`, { ca, cert, key, servername });
    try {
      await once(session, 'connect');
      const call = session.request({
        ':method': 'POST',
        ':path': '/etcdserverpb.KV/Put',
        'content-type': 'application/grpc',
        te: 'trailers',
      });
      call.end(encodePut(Buffer.from('letterlock/r/sys/clock'), record)).resume();
      const [trailers] = (await once(call, 'trailers')) as [Readonly<Record<string, string>>];
      if (trailers['grpc-status'] !== '0') throw new Error(`etcd refused the write: ${trailers['grpc-message']}`);
    } finally {
      session.destroy();
    }
  });
}

/** Encodes etcd's `PutRequest` as a gRPC message. Both fields must be shorter than 128 bytes. */
function encodePut(key: Uint8Array, value: Uint8Array): Buffer {
  const message = [0x0a, key.length, ...key, 0x12, value.length, ...value];
  return Buffer.from([0, 0, 0, 0, message.length, ...message]);
}
