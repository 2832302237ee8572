/** Copies and replaces the service's records directly in etcd. @module */
import { Etcd3 } from 'etcd3';
import { members, namespaceFlag, serviceNamespace } from '../04-durable/installation.ts';
import { withForwards } from '../run/forward.ts';
import type { World } from '../run/world.ts';

export type StoreCopy = readonly { readonly key: Buffer; readonly value: Buffer }[];

const records = { key: Buffer.from('letterlock/r/'), range_end: Buffer.from('letterlock/r0') };

export function copyStore(world: World): Promise<StoreCopy> {
  return withEtcd(world, async ({ kv }) => (await kv.range(records)).kvs);
}

export function replaceStore(world: World, copy: StoreCopy): Promise<void> {
  return withEtcd(world, async ({ kv }) => {
    await kv.deleteRange(records);
    await Promise.all(copy.map(({ key, value }) => kv.put({ key, value })));
  });
}

function withEtcd<T>(world: World, work: (client: Etcd3) => Promise<T>): Promise<T> {
  const { data } = world.read(`secret letterlock-etcd-client-tls ${namespaceFlag}`) as {
    readonly data: Readonly<Record<string, string>>;
  };
  const read = (name: string): Buffer => Buffer.from(data[name]!, 'base64');
  return withForwards(world, { namespace: serviceNamespace, pods: [members[0]], port: 2379 }, async ([place]) => {
    const client = new Etcd3({
      hosts: `https://${place!.replace('localhost', '127.0.0.1')}`,
      credentials: { rootCertificate: read('ca.crt'), certChain: read('tls.crt'), privateKey: read('tls.key') },
      grpcOptions: { 'grpc.ssl_target_name_override': `${members[0]}.letterlock-etcd.${serviceNamespace}.svc` },
    });
    try {
      return await work(client);
    } finally {
      client.close();
    }
  });
}
