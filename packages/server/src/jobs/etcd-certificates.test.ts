import { X509Certificate } from 'node:crypto';
import { describe, expect, test } from '@jest/globals';
import { fillEtcdSecrets, formerEtcdSecrets, createEtcdCertificates } from './etcd-certificates.ts';
import { ApiError, type ApiClient } from '../kube/api-client.ts';

const nowSeconds = 1_800_000_000;
const hosts = ['localhost', 'letterlock-etcd-0.letterlock-etcd.ns.svc'];

const secrets = { member: 'etcd-member', client: 'etcd-client' };

interface Change {
  readonly name: string;
  readonly body: { readonly metadata: { readonly resourceVersion?: string }; readonly data?: unknown };
}

/** Creates a fake API server with these Secrets, which records every create and patch. */
function fakeApi(data: Readonly<Record<string, object>> = {}): { readonly api: ApiClient; readonly changes: Change[] } {
  const changes: Change[] = [];
  return {
    changes,
    api: {
      async send({ method, path, body }) {
        const name = path.split('/').at(-1)!;
        if (method === 'POST')
          changes.push({ name: (body as { metadata: { name: string } }).metadata.name, body } as Change);
        if (method === 'PATCH') changes.push({ name, body } as Change);
        if (method === 'GET' && data[name] === undefined) throw new ApiError(404, 'NotFound');
        return { metadata: { name, uid: 'u', resourceVersion: `v-${name}` }, data: data[name] };
      },
      watch: () => {
        throw new TypeError('Cannot follow: nothing is watched here');
      },
    },
  };
}

describe('createEtcdCertificates()', () => {
  const { member, client } = createEtcdCertificates(hosts, nowSeconds);
  const count = (pem: string | undefined): number => pem?.match(/BEGIN CERTIFICATE/g)?.length ?? 0;

  test('includes every member host in the member certificate', () => {
    const certificate = new X509Certificate(member['tls.crt']!);
    for (const host of hosts) expect(certificate.checkHost(host)).toBe(host);
    expect(certificate.checkHost('letterlock-etcd-1.letterlock-etcd.ns.svc')).toBeUndefined();
  });

  test('creates certificates that are not CAs', () => {
    expect(new X509Certificate(member['tls.crt']!).ca).toBe(false);
    expect(new X509Certificate(client['tls.crt']!).ca).toBe(false);
  });

  test('makes members trust the client certificate for clients but not for peers', () => {
    expect(member['ca.crt']).toContain(client['tls.crt']!);
    expect([count(member['ca.crt']), count(member['peer-ca.crt']), count(client['ca.crt'])]).toEqual([2, 1, 1]);
    expect(member['peer-ca.crt']).toBe(member['tls.crt']);
    expect(client['ca.crt']).toBe(member['tls.crt']);
  });

  test('puts each private key in its own Secret only', () => {
    expect(member['tls.key']).not.toBe(client['tls.key']);
    expect(Object.values(client).filter((file) => file.includes('PRIVATE KEY'))).toHaveLength(1);
    expect(Object.values(member).filter((file) => file.includes('PRIVATE KEY'))).toHaveLength(1);
  });
});

describe('fillEtcdSecrets()', () => {
  const fill = (api: ApiClient): Promise<boolean> =>
    fillEtcdSecrets({ api, namespace: 'ns', secrets, hosts, nowSeconds });
  const versions = (changes: readonly Change[]) =>
    changes.map(({ name, body }) => [name, body.metadata.resourceVersion]);

  test('creates the permit and both Secrets, the member Secret last', async () => {
    const { api, changes } = fakeApi();
    expect(await fill(api)).toBe(true);
    expect(versions(changes)).toEqual([
      ['letterlock-etcd-permit', undefined],
      [secrets.client, undefined],
      [secrets.member, undefined],
    ]);
  });

  test('starts over after an interrupted run, and patches only the version that it read', async () => {
    const { api, changes } = fakeApi({ [secrets.client]: { 'tls.key': 'x' } });
    expect(await fill(api)).toBe(true);
    expect(versions(changes)).toEqual([
      ['letterlock-etcd-permit', undefined],
      [secrets.client, `v-${secrets.client}`],
      [secrets.member, undefined],
    ]);
  });

  test('changes nothing when the member Secret already has a key', async () => {
    const { api, changes } = fakeApi({ [secrets.member]: { 'tls.key': 'x' } });
    expect(await fill(api)).toBe(false);
    expect(changes).toEqual([]);
  });

  test('copies the certificates from the Secrets of an earlier chart, and permits no new cluster', async () => {
    const { member, client } = formerEtcdSecrets;
    const { api, changes } = fakeApi({ [member]: { 'tls.key': 'm' }, [client]: { 'tls.key': 'c' } });
    expect(await fill(api)).toBe(true);
    expect(changes.map(({ name, body }) => [name, body.data])).toEqual([
      [secrets.client, { 'tls.key': 'c' }],
      [secrets.member, { 'tls.key': 'm' }],
    ]);
  });

  test('creates new certificates when the Secrets of an earlier chart are empty', async () => {
    const { api, changes } = fakeApi({ [formerEtcdSecrets.member]: {}, [formerEtcdSecrets.client]: {} });
    expect(await fill(api)).toBe(true);
    expect(changes.slice(1).map(({ body }) => body.data)).toEqual([undefined, undefined]);
  });
});
