/** Changes the admins of three server processes on one etcd, while clients use all of them. @module */
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { setTimeout as pause } from 'node:timers/promises';
import { createIdentity } from '@letterlock/client';
import { readCertificate } from '@letterlock/crypto';
import { encodeBase64url } from '@letterlock/protocol';
import { buildMilliseconds } from '@letterlock/server/testing';
import { createAdminCertificate, Installation } from './installation.ts';
import { runLoad } from './load.ts';

jest.setTimeout(180_000);

let installation: Installation;
beforeAll(async () => {
  installation = await Installation.start({ hasPeers: true });
}, buildMilliseconds);
afterAll(() => installation[Symbol.asyncDispose]());

async function waitUntil(isDone: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isDone())) await pause(200);
}

const countLines = (log: string, message: string): number => log.split(`"msg":"${message}"`).length - 1;

test('no request fails and no replica is sealed while the admins change, and only the new admins can unseal', async () => {
  const { replicas, admins, writer, reader } = installation;
  const dora = createIdentity({ name: 'dora', isSingleKey: true });
  const [anna, ben] = [installation.client(admins.anna), installation.client(admins.ben)];
  await waitUntil(() => replicas.every(({ log }) => countLines(log, "Stored this replica's start record") === 1));
  await installation
    .client(writer)
    .writeSecret({ to: [reader.id], path: 'team-a/canary', content: Buffer.from('canary') });
  const args = {
    admins: [admins.anna.id, admins.carla.id, dora.id],
    certificates: [encodeBase64url(readCertificate(createAdminCertificate('dora', dora)).der)],
    gen: 1,
    k: 2,
    unsealers: [],
  };
  const signed = await anna.signOperation('quorum.change', args);
  await ben.submitOperations([signed, await ben.cosignOperation('quorum.change', args, signed)]);
  const atEachReplica = replicas.map(({ address }) => installation.client(admins.anna, { address }));
  for (const client of atEachReplica) await waitUntil(async () => (await client.quorumStatus()).change!.held);

  const stopping = new AbortController();
  const loading = runLoad({
    workers: 3,
    signal: stopping.signal,
    readerId: reader.id,
    // Each worker has only one replica, so that failing over cannot hide an interruption.
    client: (as, worker) =>
      installation.client(as === 'writer' ? writer : reader, { address: replicas[worker]!.address }),
  });
  const { change } = await anna.quorumStatus();
  const checked = [];
  for (const admin of [admins.anna, admins.carla, dora])
    checked.push({ admin, ...(await installation.client(admin).checkNextShare({ change: change!.id })) });
  await waitUntil(async () => {
    const { gen, rotating } = await anna.quorumStatus();
    return gen === 2 && rotating === undefined;
  });
  stopping.abort();

  expect((await loading).failures).toEqual([]);
  expect(replicas.map(({ log }) => countLines(log, 'Sealed'))).toEqual([0, 0, 0]);
  // The change makes the start records obsolete, so each replica must protect its identity again.
  await waitUntil(() => replicas.every(({ log }) => countLines(log, "Stored this replica's start record") === 2));

  for (const replica of replicas) await replica.stop();
  const [first] = replicas;
  await first.start();
  await expect(ben.unsealStatus()).rejects.toMatchObject({ code: 'bad_proof' });
  for (const { admin, pin } of checked.slice(1)) await installation.client(admin).giveShare({ pin, boot: first.boot });
  using canary = await installation.client(reader).readSecret('team-a/canary');
  expect(Buffer.from(canary.content.expose()).toString()).toBe('canary');
});
