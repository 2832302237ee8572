import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { randomIdentifier } from '@letterlock/crypto';
import { canonicalBytes, type PendingChange } from '@letterlock/protocol';
import type { LetterlockClient } from '../client.ts';
import type { RequestPlan, Session } from '../session/session.ts';
import { startTestServer, type TestServer } from '../testing.ts';
import { checkNextShare } from './quorum.ts';

let server: TestServer;
let staying: LetterlockClient;
let change: PendingChange;

beforeAll(async () => {
  server = await startTestServer({ admins: 3 });
  staying = server.client(server.admin);
  const admins = server.admins.slice(0, 2).map(({ id }) => id);
  await staying.operate('quorum.change', { gen: 1, k: 2, admins, certificates: [], unsealers: [] });
  change = (await staying.quorumStatus()).change!;
}, 60_000);
afterAll(() => server.close());

const listChecked = async (): Promise<readonly string[] | undefined> => (await staying.quorumStatus()).change?.checked;

describe('checkNextShare()', () => {
  test('refuses a change that is not the pending one', async () => {
    await expect(staying.checkNextShare({ change: randomIdentifier() })).rejects.toMatchObject({ code: 'not_found' });
  });

  test('refuses an admin whom the change removes', async () => {
    const removed = server.client(server.admins[2]);
    await expect(removed.checkNextShare({ change: change.id })).rejects.toMatchObject({ code: 'denied' });
  });

  test('confirms nothing if the share does not match its pin', async () => {
    const pin = { instance: 'i', generation: 2, commitment: 'other' };
    await expect(staying.checkNextShare({ change: change.id, pin })).rejects.toMatchObject({ name: 'IntegrityError' });
    await expect(listChecked()).resolves.toEqual([]);
  });

  test('confirms nothing if the caller cannot store the pin', async () => {
    const beforeConfirm = (): Promise<void> => Promise.reject(new Error('The disk is full'));
    await expect(staying.checkNextShare({ change: change.id, beforeConfirm })).rejects.toThrow('The disk is full');
    await expect(listChecked()).resolves.toEqual([]);
  });

  test('refuses a share that claims the generation in force, because its pin would replace the current one', async () => {
    const status = canonicalBytes({ ...(await staying.quorumStatus()), gen: change.gen });
    const { instance } = await staying.state();
    const session = {
      requireIdentity: () => server.admin,
      server: async () => ({ instance }),
      call: async ({ read }: RequestPlan<unknown>) => ({ value: read(Buffer.from(status), 200) }),
    } as unknown as Session;
    await expect(checkNextShare(session, { change: change.id })).rejects.toThrow('its generation is not a new one');
  });

  test('returns the pin of the next generation, and the service records the check', async () => {
    const checked = await staying.checkNextShare({ change: change.id });
    expect(checked).toMatchObject({ pin: { generation: 2 }, fingerprint: server.fingerprint });
    expect(checked.status.change?.checked).toEqual([server.admin.id]);
  });
});
