/**
 * Tests reloading the etcd client certificate, and how the store's space usage is reported.
 * @module
 */
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { MemoryStore } from '@letterlock/core';
import { SealWorld } from '@letterlock/core/testing';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { pino } from 'pino';
import type { EtcdCredentials } from '../etcd/etcd-member.ts';
import { buildMilliseconds, createCertificate, EtcdServer } from '../etcd/testing/etcd-server.ts';
import { openStore, summariseSpace, type StoreSpace } from './open-store.ts';
import { findUnreadyReasons, findWarnings } from '../assembly/readiness.ts';
import { systemClock } from '../process/system-clock.ts';

// Writes can be slow, because other tests share the disk.
jest.setTimeout(180_000);

let server: EtcdServer;
let folder: string;

beforeAll(async () => {
  server = await EtcdServer.start({ clients: 2 });
  folder = mkdtempSync(join(tmpdir(), 'letterlock-open-store-'));
}, buildMilliseconds);
afterAll(async () => {
  rmSync(folder, { recursive: true, force: true });
  await server.close();
});

/** Replaces each credential file atomically. */
function place({ ca, certificate, key }: EtcdCredentials): void {
  for (const [name, content] of Object.entries({ 'ca.crt': ca, 'client.key': key, 'client.crt': certificate })) {
    writeFileSync(join(folder, `${name}.new`), content, { mode: 0o600 });
    renameSync(join(folder, `${name}.new`), join(folder, name));
  }
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const end = performance.now() + 20_000;
  while (!(await condition()) && performance.now() < end) await pause(20);
  expect(await condition()).toBe(true);
}

test('reloads a replaced client certificate, and ignores one whose key does not match', async () => {
  const [first, second] = server.allCredentials;
  place(first!);
  const logged: string[] = [];
  const log = pino({ level: 'info' }, { write: (line: string) => void logged.push(line) });
  const opened = openStore(
    {
      etcd: {
        endpoints: [server.endpoint],
        caFile: join(folder, 'ca.crt'),
        certFile: join(folder, 'client.crt'),
        keyFile: join(folder, 'client.key'),
        prefix: 'reload/',
        quotaBytes: 2_147_483_648,
      },
    },
    { clock: systemClock, log, certificateCheckMilliseconds: 20 },
  );
  try {
    const isAnswering = async (): Promise<boolean> => {
      try {
        await opened.store.range({ key: 'kept' });
        return true;
      } catch {
        return false;
      }
    };
    await opened.store.transact({ compare: [], then: [{ do: 'put', key: 'kept', value: Buffer.from('1') }] });
    place({ ...second!, key: createCertificate().key });
    await until(() => logged.some((line) => line.includes('Could not reload the client certificate for etcd')));
    expect(await isAnswering()).toBe(true);

    place(second!);
    await until(() => logged.some((line) => line.includes('Reloaded the client certificate for etcd')));
    expect(await isAnswering()).toBe(true);
    // Prove that the second certificate is in use by making the server distrust the first.
    server.trustOnly(second!);
    await server.restart(second);
    await until(isAnswering);
    expect((await opened.store.range({ key: 'kept' })).entries).toHaveLength(1);
  } finally {
    await opened.close();
  }
});

describe('store space', () => {
  const report = {
    compactedTo: undefined,
    defragmented: [],
    alarms: [],
    disarmed: 0,
    databaseBytes: 80,
    usedBytes: 40,
    failed: [],
    isNewlyDenied: false,
  };
  const space: StoreSpace = { databaseBytes: 80, usedBytes: 40, quotaBytes: 100, isFull: false };

  test.each([
    { name: 'a measured store', change: {}, is: space },
    { name: 'a store that could not be measured', change: { databaseBytes: 0 }, is: undefined },
    { name: 'a full store', change: { alarms: ['Nospace'] }, is: { ...space, isFull: true } },
    { name: 'a full store whose alarm was cleared', change: { alarms: ['Nospace'], disarmed: 1 }, is: space },
    { name: 'a corrupt store', change: { alarms: ['Corrupt'] }, is: space },
  ])('is summarised for $name', ({ change, is }) => {
    expect(summariseSpace({ ...report, ...change }, 100)).toEqual(is);
  });

  const sources = {
    storage: { store: new MemoryStore(), space: (): StoreSpace | undefined => undefined, outdated: () => undefined },
    audit: { sinks: () => [] },
    clock: { doubt: undefined },
  };
  test.each([
    { name: 'raises no warning below 80% of the quota', space: { ...space, databaseBytes: 79 }, warnings: [] },
    { name: 'raises a warning at 80% of the quota', space, warnings: ['store_nearly_full'] },
    { name: 'raises no warning for a store without a quota', space: undefined, warnings: [] },
  ])('$name', ({ space: found, warnings }) => {
    expect(findWarnings({ ...sources, storage: { ...sources.storage, space: () => found } })).toEqual(warnings);
  });

  test.each([
    {
      name: 'an unreliable clock',
      change: { clock: { doubt: { reason: 'clock_set' as const, aheadSeconds: 1 } } },
      warning: 'clock_in_doubt',
    },
    {
      name: 'an etcd that does not enforce its quota on all writes',
      change: { storage: { ...sources.storage, outdated: () => '3.6.13' } },
      warning: 'store_outdated',
    },
  ])('warns about $name', ({ change, warning }) => {
    expect(findWarnings({ ...sources, ...change })).toEqual([warning]);
  });

  test.each([
    { name: 'not ready', isFull: true, reasons: ['store_full'] },
    { name: 'ready', isFull: false, reasons: [] },
  ])('makes the process $name when isFull is $isFull', async ({ isFull, reasons }) => {
    const { installation } = await SealWorld.unsealed();
    const found = await findUnreadyReasons({
      ...sources,
      draining: new AbortController().signal,
      installation: {
        state: installation.state,
        alarm: installation.alarm,
        audit: installation.audit,
        session: undefined,
      },
      storage: { ...sources.storage, space: () => ({ ...space, isFull }) },
      peers: undefined,
      kubernetes: undefined,
    });
    expect(found).toEqual(reasons);
  });
});
