/** Checks who counts as an admin after a change of admins, on a server that has not restarted since. @module */
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { replaceAdmins } from '../testing/replace-admins.ts';
import type { TestClient } from '../testing/test-client.ts';
import {
  createIdentity,
  signAdminOperation,
  startTestServer,
  type TestAdmin,
  type TestServer,
} from '../testing/test-server.ts';

let server: TestServer;
let client: TestClient;
let added: TestAdmin;
let approvalOfRemovedAdmin: string;
const approvedByRemovedAdmin = createIdentity();

beforeAll(async () => {
  server = await startTestServer();
  client = await server.connect();
  const args = { id: approvedByRemovedAdmin.id };
  approvalOfRemovedAdmin = await signAdminOperation(server.admins[0]!, server, { op: 'identity.put', args });
  added = (await replaceAdmins(server, client))[0]!;
});
afterAll(async () => {
  client.close();
  await server.close();
});

describe.each(['/v1/grants', '/v1/sys/releases', '/v1/sys/quorum', '/v1/sys/unseal'])('GET %s', (path) => {
  test('refuses a removed admin', async () => {
    expect((await client.prove(server.admins[0]!.sig, { method: 'GET', path })).status).toBe(401);
  });

  test('serves a new admin', async () => {
    expect((await client.prove(added.sig, { method: 'GET', path })).status).toBe(200);
  });
});

describe('a registration', () => {
  const register = ({ sig, keyset } = createIdentity(), jws = '') =>
    client.prove(sig, { method: 'POST', path: '/v1/identities', body: { keyset, evidence: { t: 'op', jws } } });

  test('is refused with the approval of a removed admin', async () => {
    expect((await register(approvedByRemovedAdmin, approvalOfRemovedAdmin)).status).toBe(403);
  });

  test('is accepted with the approval of a new admin', async () => {
    const identity = createIdentity();
    const approval = await signAdminOperation(added, server, { op: 'identity.put', args: { id: identity.id } });
    expect((await register(identity, approval)).status).toBe(201);
  });
});
