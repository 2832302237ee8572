/** Plays the former admins, who have their shares, a backup from before they were replaced, and a later copy. @module */
import { expect, jest, test } from '@jest/globals';
import {
  BindingKeys,
  EnvelopeKeys,
  MemoryStore,
  iterateEntries,
  type Barrier,
  type Entry,
  type Store,
} from '@letterlock/core';
import { FixedClock, liveBinding } from '@letterlock/core/testing';
import { openWithShares } from '@letterlock/core/testing/stored-records';
import {
  encryptEnvelope,
  generateSigningKey,
  importVerifyingKey,
  verifyBindingKey,
  verifyEnvelopeKey,
} from '@letterlock/crypto';
import type { KubernetesServices } from '../session/kubernetes-ports.ts';
import { createFakeWorkloads } from '../testing/fake-workloads.ts';
import { replaceAdmins } from '../testing/replace-admins.ts';
import { createIdentity, nowSeconds, startTestServer } from '../testing/test-server.ts';

async function readAll(store: Store): Promise<readonly Entry[]> {
  const entries: Entry[] = [];
  // Every store key starts with a character of base64url.
  for (const prefix of 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_')
    for await (const entry of iterateEntries(store, prefix)) entries.push({ ...entry, value: entry.value.slice() });
  return entries;
}

async function toStore(entries: readonly Entry[]): Promise<Store> {
  const store = new MemoryStore();
  for (const { key, value } of entries) await store.transact({ compare: [], then: [{ do: 'put', key, value }] });
  return store;
}

function canDecrypt(barrier: Barrier, path: string, value: Uint8Array): boolean {
  try {
    barrier.decrypt(path, value);
    return true;
  } catch {
    return false;
  }
}

test('old shares and an old backup open nothing that is written after the admins have changed', async () => {
  let store!: Store;
  const unsealed = Promise.withResolvers<KubernetesServices | undefined>();
  const { flags, ports, bindings, trustDomain } = createFakeWorkloads({ unsealed: unsealed.resolve });
  const server = await startTestServer(flags, { workloadPorts: ports, decorateStore: (own) => (store = own) });
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => server.close());
  const client = await server.connect();
  cleanUp.defer(() => client.close());
  const services = (await unsealed.promise)!;
  const instanceKey = importVerifyingKey(services.instanceKey);
  const writer = createIdentity();
  const identities = [{ thumbprint: writer.id, secrets: ['*'] }];
  bindings.put(liveBinding({ writers: { serviceAccounts: [], identities } }));
  await services.retained.record({ namespace: 'shop', name: 'orders-db', retainSeconds: 60, once: [] });
  await services.bindingKeys.ensure('shop', 'orders-db');
  const evidence = { t: 'binding', ns: 'shop', name: 'orders-db' };
  await client.prove(writer.sig, { method: 'POST', path: '/v1/identities', body: { keyset: writer.keyset, evidence } });

  const bnd = 'shop/orders-db';
  const fetchKeys = async () => {
    const { ek } = JSON.parse((await client.send({ method: 'GET', path: '/v1/envelope-key' })).body) as { ek: string };
    const bk = await services.bindingKeys.getStatement('shop', 'orders-db');
    const { key } = verifyBindingKey(bk, instanceKey, { nowSeconds: nowSeconds(), bnd });
    return { binding: key, envelope: verifyEnvelopeKey(ek, instanceKey).key };
  };
  const write = async (ver: number): Promise<void> => {
    const rcp = [`spiffe://${trustDomain}/ns/shop/sa/orders`];
    const { envelope: body } = await encryptEnvelope({
      header: { kind: 'kv', mode: 'svc', path: `k8s/${bnd}/db`, bnd, ver, iat: nowSeconds(), rcp },
      content: Buffer.from(`version ${ver}`),
      recipients: [(await fetchKeys()).binding],
      writer: writer.sig,
    });
    expect((await client.prove(writer.sig, { method: 'POST', path: '/v1/secrets/write', body })).status).toBe(201);
  };

  // The attacker is given the path of every record, which they would otherwise have to guess.
  const shares = new Map(server.admins.map(({ id, enc }) => [id, enc]));
  using stolen = await openWithShares(store, shares);
  const encrypt = jest.spyOn(Object.getPrototypeOf(stolen) as Barrier, 'encrypt');
  cleanUp.defer(() => encrypt.mockRestore());
  const listOpened = (entries: readonly Entry[]) =>
    entries.filter(({ value }) => encrypt.mock.calls.some(([path]) => canDecrypt(stolen, path, value)));

  await write(1);
  const [keysBefore, backup] = [await fetchKeys(), await readAll(store)];
  await replaceAdmins(server, client);
  const changedAt = Math.max(...(await readAll(store)).map(({ modRevision }) => modRevision));
  const keysAfter = await fetchKeys();
  await write(2);
  await services.authorities.advance();
  const later = await readAll(store);

  const written = later.filter(({ modRevision }) => modRevision > changedAt);
  expect(listOpened(backup).length).toBeGreaterThan(3);
  expect(written.length).toBeGreaterThan(3);
  expect(listOpened(written)).toEqual([]);

  // The old shares do not open the later keyring either.
  const oldSeal = backup.filter(({ key }) => key === 'sys/seal');
  await expect(openWithShares(await toStore([...later, ...oldSeal]), shares)).rejects.toMatchObject({
    code: 'internal',
  });

  // Neither copy yields the private keys to which writers now encrypt.
  for (const entries of [backup, later]) {
    const place = { store: await toStore(entries), barrier: stolen, clock: new FixedClock(), trustDomain };
    const options = { ...place, audit: undefined as never, instanceKey: generateSigningKey() };
    const listFound = async ({ binding, envelope }: typeof keysBefore) => {
      const found = await Promise.allSettled([
        new BindingKeys(options).findOpeningKey(bnd, binding.thumbprint),
        new EnvelopeKeys(options).findOpeningKey(envelope.thumbprint),
      ]);
      return found.map((each) => each.status === 'fulfilled' && each.value !== undefined);
    };
    expect(await listFound(keysAfter)).toEqual([false, false]);
    expect(await listFound(keysBefore)).toEqual([entries === backup, entries === backup]);
  }

  // The CA's successor is published, and its key is in one of the records that did not open.
  expect(services.authorities.trusted).toHaveLength(2);
  expect(written.map(({ key }) => key)).toContain('sys/ca');
}, 30_000);
