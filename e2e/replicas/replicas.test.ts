/** Tests three server processes on one etcd. Each test continues from the state that the previous one left. @module */
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { setTimeout as pause } from 'node:timers/promises';
import { inspectServer, LetterlockClient } from '@letterlock/client';
import { buildMilliseconds } from '@letterlock/server/testing';
import { reservePort } from '@letterlock/server/testing/ports';
import { startCuttingProxy } from '../../demo/cutting-proxy.ts';
import { Installation, sharedOrigin } from './installation.ts';
import { runLoad } from './load.ts';
import type { Replica } from './replica.ts';

// Starting processes can be slow on a busy machine.
jest.setTimeout(180_000);

/**
 * Twice the promised time for a seal to reach all replicas. This test measures from outside, over new connections and
 * on a shared machine. The tests of `followReplicas` check the promised time itself with a fake clock.
 */
const sealedEverywhereMilliseconds = 2000;

let installation: Installation;
beforeAll(async () => {
  installation = await Installation.start();
}, buildMilliseconds);
afterAll(() => installation[Symbol.asyncDispose]());

interface StatusOutput {
  readonly state: string;
  readonly replicas: readonly { readonly address: string; readonly state: string; readonly have: number }[];
}
const parseStatus = (stdout: string): StatusOutput => JSON.parse(stdout) as StatusOutput;
const fetchState = async ({ address }: Replica): Promise<string> => (await inspectServer(address)).state;

describe('letterlock unseal', () => {
  test('submits a share to every replica, and reports the shares that each one still needs', async () => {
    const { replicas, admins, fingerprint } = installation;
    for (const name of ['anna', 'ben', 'carla'] as const) {
      const checked = await installation.letterlock(name, `share check --trust ${fingerprint}`, replicas.slice(0, 1));
      expect(checked).toMatchObject({ status: 0 });
    }
    const boots = replicas.map(({ boot }) => boot).join(' ');

    const first = await installation.letterlock('anna', `unseal -o json --boot ${boots}`);
    const table = await installation.letterlock('anna', 'unseal --status');

    const waiting = { state: 'sealed', have: 1, given: [admins.anna.id], missing: [admins.ben.id, admins.carla.id] };
    expect(first.status).toBe(6);
    expect(parseStatus(first.stdout)).toMatchObject({
      state: 'sealed',
      replicas: [{ address: replicas[0].address, state: 'unsealed' }, waiting, waiting],
    });
    expect(table.stdout).toMatch(/^state +partly sealed\nnext +1 of /);
    expect(table.stdout).toContain(`${replicas[0].address} unsealed`);
    for (const { address } of replicas.slice(1)) {
      expect(table.stdout).toMatch(new RegExp(`${address} sealed, 1 of 2\ngiven by +${admins.anna.id}`));
    }
  });

  test('counts a share only at the replica that received it', async () => {
    const { replicas, fingerprint } = installation;
    const [, second, third] = replicas;

    // Ben checked his share at a different address of the same installation, so he must pass --trust here.
    const one = await installation.letterlock('ben', `unseal --trust ${fingerprint} --boot ${second.boot}`, [second]);
    const status = await installation.letterlock('ben', 'unseal --status -o json');
    const table = await installation.letterlock('ben', 'unseal --status');

    expect(one).toMatchObject({ status: 0, stderr: expect.stringContaining('This process has no attestation') });
    expect(status.status).toBe(6);
    expect(parseStatus(status.stdout).replicas.map(({ state, have }) => [state, have])).toEqual([
      ['unsealed', 2],
      ['unsealed', 2],
      ['sealed', 1],
    ]);
    expect(table.stdout).toMatch(/^next +give your share: letterlock unseal/m);
    expect([await fetchState(second), await fetchState(third)]).toEqual(['unsealed', 'sealed']);
  });

  test('unseals the other replicas when one is unavailable, and reports that one', async () => {
    const { replicas } = installation;
    const [, second, third] = replicas;
    await second.stop();

    const given = await installation.letterlock('ben', `unseal -o json --boot ${third.boot}`);
    const table = await installation.letterlock('ben', 'unseal --status');

    expect(given.status).toBe(0);
    expect(parseStatus(given.stdout).replicas.map(({ state }) => state)).toEqual([
      'unsealed',
      'not reached',
      'unsealed',
    ]);
    expect(table.stdout).toMatch(/not reached: start it, then have a quorum of admins unseal it/);
    await second.start();
    await installation.unseal(second);
  });
});

describe('letterlock trust add', () => {
  test('pins every replica, so that status then shows each one', async () => {
    const { replicas, fingerprint } = installation;
    const added = await installation.letterlock('anna', `trust add -o json --trust ${fingerprint}`);
    const status = await installation.letterlock('anna', 'status -o json');

    expect(JSON.parse(added.stdout)).toMatchObject({ fingerprint, addresses: replicas.map(({ address }) => address) });
    expect(parseStatus(status.stdout).replicas.map(({ state }) => state)).toEqual(['unsealed', 'unsealed', 'unsealed']);
  });
});

describe('opening a wrap', () => {
  const content = Buffer.alloc(100_000, 'the content ');

  test('redelivers at another replica, only to the same claim, after the first replica is killed', async () => {
    const { replicas, writer, reader } = installation;
    const [first, second] = replicas;
    const { id } = await installation.client(writer).wrap({ to: reader.id, path: 'team-a/db', content });
    let hashes: readonly string[] = [];
    using opened = await installation
      .client(reader, { address: first.address })
      .open(id, { onClaim: ({ bodyHashes }) => void (hashes = bodyHashes) });
    await first.kill();

    const elsewhere = installation.client(reader, { address: [first.address, second.address] });
    using again = await elsewhere.open(id, { claimId: opened.claimId, priorBodyHashes: hashes });

    expect([opened.delivery.n, again.delivery.n]).toEqual([1, 2]);
    expect(again.delivery.cid).toBe(opened.delivery.cid);
    expect(Buffer.from(again.content.expose())).toEqual(content);
    await expect(elsewhere.open(id)).rejects.toMatchObject({ code: 'already_claimed', isProven: true });
    expect((await again.acknowledge()).st).toBe('OPENED');
    await first.start();
    await installation.unseal(first);
  });

  test('fails over within one call when the replica is killed in the middle of its response', async () => {
    const { replicas, writer, reader, fingerprint } = installation;
    const [first, second] = replicas;
    const { id } = await installation.client(writer).wrap({ to: reader.id, path: 'team-a/db', content });
    let killed: Promise<void> | undefined;
    const proxy = await startCuttingProxy({
      port: await reservePort(),
      to: first.port,
      afterBytes: 20_000,
      onCut: () => {
        killed = first.kill();
      },
    });
    // Both replicas accept the shared origin, and the client dials each at its own address.
    using caller = new LetterlockClient({
      address: { origin: sharedOrigin, addresses: [`127.0.0.1:${proxy.port}`, `127.0.0.1:${second.port}`] },
      trust: { pinned: fingerprint },
      identity: reader,
      pick: () => 0,
    });

    using opened = await caller.open(id).finally(() => void proxy.close());
    await killed;

    expect(killed).toBeDefined();
    expect(opened.delivery.n).toBe(2);
    expect(Buffer.from(opened.content.expose())).toEqual(content);
    expect((await opened.acknowledge()).st).toBe('OPENED');
    await first.start();
    await installation.unseal(first);
  });
});

describe('64 concurrent writers of one secret on three replicas', () => {
  test('each get a distinct version when none specifies one', async () => {
    const { writer, reader } = installation;
    const clients = Array.from({ length: 64 }, (_, index) =>
      installation.client(writer, { pick: (count) => index % count }),
    );
    await Promise.all(clients.map((client) => client.fetchKeyset(reader.id)));
    const from = performance.now();
    // The timeout is long because three servers, etcd and the clients share this machine.
    const options = { path: 'team-a/shared', to: [reader.id], content: Buffer.from('x'), timeoutMilliseconds: 120_000 };
    const written = await Promise.all(clients.map((client) => client.writeSecret(options)));
    process.stdout.write(`64 writers of one secret: ${Math.round(performance.now() - from)} ms\n`);
    expect(new Set(written.map(({ ver }) => ver)).size).toBe(64);
    expect(Math.max(...written.map(({ ver }) => ver))).toBe(64);
    for (const client of clients) client.close();
  });
});

describe('a rolling restart', () => {
  test('causes no failed SDK calls', async () => {
    const { replicas, writer, reader } = installation;
    const controller = new AbortController();
    const loading = runLoad({
      workers: 6,
      signal: controller.signal,
      readerId: reader.id,
      client: (as, worker) =>
        installation.client(as === 'writer' ? writer : reader, { pick: (count) => worker % count }),
    });
    for (const replica of replicas) {
      await replica.stop();
      await replica.start();
      await installation.unseal(replica);
    }
    controller.abort();
    const { requests, failures } = await loading;
    process.stdout.write(`Rolling restart of three replicas: ${requests} requests, ${failures.length} failed\n`);
    expect(failures).toEqual([]);
    expect(requests).toBeGreaterThan(100);
  });
});

describe('letterlock seal', () => {
  test('seals all replicas when one replica receives the request', async () => {
    const { replicas, admins, writer } = installation;
    using caller = installation.client(writer);
    using admin = installation.client(admins.carla);
    expect((await admin.seal()).epoch).toBeGreaterThan(0);
    const from = performance.now();
    const sealedAfter = await Promise.all(
      replicas.map(async (replica) => {
        while ((await fetchState(replica)) !== 'sealed' && performance.now() - from < 10 * sealedEverywhereMilliseconds)
          await pause(10);
        return Math.round(performance.now() - from);
      }),
    );
    process.stdout.write(`Sealed after ${sealedAfter.join(', ')} ms at three replicas\n`);
    expect(Math.max(...sealedAfter)).toBeLessThan(sealedEverywhereMilliseconds);
    await expect(caller.readSecret('team-a/load-0')).rejects.toMatchObject({ code: 'sealed' });
  });

  test('seals all running replicas with one command when the first address is unavailable', async () => {
    const { replicas } = installation;
    for (const replica of replicas) await installation.unseal(replica);
    const [first, second, third] = replicas;
    await first.stop();

    const sealing = await installation.letterlock('ben', 'seal');
    const deadline = performance.now() + 5 * sealedEverywhereMilliseconds;
    while ((await fetchState(third)) !== 'sealed' && performance.now() < deadline) await pause(20);
    const again = await installation.letterlock('ben', 'seal');

    expect(sealing).toMatchObject({ status: 0, stdout: expect.stringMatching(/^state +sealed$/m) });
    expect([await fetchState(second), await fetchState(third)]).toEqual(['sealed', 'sealed']);
    expect(again.status).toBe(6);
  });
});
