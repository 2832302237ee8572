/** Rotates the instance key of three server processes on one etcd, with the commands that admins type. @module */
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { inspectServer } from '@letterlock/client';
import { buildMilliseconds } from '@letterlock/server/testing';
import { Installation, type AdminName } from './installation.ts';

jest.setTimeout(240_000);

let installation: Installation;
beforeAll(async () => {
  installation = await Installation.start({ hasPeers: true, hasAuditFiles: true });
}, buildMilliseconds);
afterAll(() => installation[Symbol.asyncDispose]());

async function run(as: AdminName, command: string, expected = 0): Promise<string> {
  const { status, stdout, stderr } = await installation.letterlock(as, command);
  if (status !== expected) throw new Error(`letterlock ${command} exited with ${status}\n${stdout}${stderr}`);
  return stdout + stderr;
}

/** Waits until every replica is unsealed and has the same fingerprint, and returns it. */
async function waitForFingerprint(): Promise<string> {
  for (;;) {
    const found = await Promise.all(installation.replicas.map(({ address }) => inspectServer(address)));
    if (found.every(({ isSigned, fingerprint }) => isSigned && fingerprint === found[0]!.fingerprint))
      return found[0]!.fingerprint!;
    await pause(200);
  }
}

test('secrets, receipts, the audit trail and the rollback check survive a new instance key, but the old pin does not', async () => {
  const { replicas, writer, reader, folder } = installation;
  const former = await waitForFingerprint();
  const [path, content] = ['team-a/canary', Buffer.from('canary')];
  const before = installation.client(writer);
  await before.writeSecret({ to: [reader.id], path, content });
  const wrap = await before.wrap({ to: reader.id, path, content });
  const receipt = { receipt: wrap.receipt.jws, instanceKey: (await before.state()).instanceKey!.jwk };
  writeFileSync(join(folder, 'receipt.json'), JSON.stringify(receipt));
  // A replica that stops writes a checkpoint, whose number the admins' machine then stores.
  await replicas[0].stop();
  await replicas[0].start();
  await waitForFingerprint();
  await run('anna', `trust add --trust ${former}`);
  await run('anna', 'unseal --status');
  const [home, otherHome] = [join(folder, 'home'), join(folder, 'other-home')];
  cpSync(home, otherHome, { recursive: true });

  const change = 'quorum change --remove carla --rotate-instance-key --file change.signed';
  await run('anna', change);
  await run('ben', change);
  await run('anna', 'share check');
  await run('ben', 'share check');
  const pinned = await waitForFingerprint();
  expect(pinned).not.toBe(former);
  await expect(installation.client(reader).readSecret(path)).rejects.toMatchObject({
    code: 'fingerprint_mismatch',
    expected: former,
    actual: pinned,
  });

  for (const replica of replicas) await replica.stop();
  for (const replica of replicas) await replica.start();
  const boots = replicas.map(({ boot }) => boot).join(' ');
  await run('anna', `unseal --boot ${boots}`, 6);
  // Continue on a machine that saw nothing of the change. It can pin the sealed service, and finds no rollback.
  cpSync(home, join(folder, 'own-home'), { recursive: true });
  const useHome = (from: string): void => {
    rmSync(home, { recursive: true });
    cpSync(from, home, { recursive: true });
  };
  useHome(otherHome);
  expect(await run('anna', 'status', 8)).toMatch(/when admins rotate the instance key.*trust add --replace/);
  await run('anna', `trust add --replace --trust ${pinned}`);
  expect(await run('anna', 'unseal --status', 6)).toContain('1 of 2');
  useHome(join(folder, 'own-home'));
  await run('ben', `unseal --boot ${boots}`);
  await waitForFingerprint();

  const after = installation.client(reader, { trust: { pinned } });
  using secret = await after.readSecret(path);
  using opened = await after.open(wrap.id);
  expect([secret, opened].map((each) => content.equals(each.content.expose()))).toEqual([true, true]);
  expect(await run('anna', `receipt receipt.json --trust ${former}`)).toMatch(/receipt +valid/);

  for (const replica of replicas) await replica.stop();
  const files = replicas.map(({ port }) => `audit-${port}.jsonl`).join(' ');
  const report = await run('anna', `audit verify ${files} --trust ${pinned} --from 1`);
  expect(report).toMatch(/trail +whole/);
  expect(report).toContain(`${former}, until checkpoint`);
  expect(report).toMatch(/not covered +0/);
  for (const { log } of replicas) expect(log).not.toMatch(/rolled back|"level":"error"/);
});
