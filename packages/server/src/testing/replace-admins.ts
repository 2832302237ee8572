/** Changes the admins of a test server through its API. @module */
import { setTimeout as pause } from 'node:timers/promises';
import { decryptShare, readCertificate, shareAcknowledgement, signOperation } from '@letterlock/crypto';
import { encodeBase64url, type Operation, type QuorumStatusResponse } from '@letterlock/protocol';
import type { TestClient } from './test-client.ts';
import { createAdmin, fetchUnsealStatus, signAdminOperation, type TestAdmin, type TestServer } from './test-server.ts';

/**
 * Replaces all admins, and waits until the server has rotated its keys.
 * @returns The two new admins.
 */
export async function replaceAdmins(server: TestServer, client: TestClient): Promise<readonly TestAdmin[]> {
  const admins = [createAdmin('dora'), createAdmin('emil')];
  const { inst } = await fetchUnsealStatus(server, server.admins[0]!);
  const certificates = admins.map(({ pem }) => encodeBase64url(readCertificate(pem).der));
  const args = { admins: admins.map(({ id }) => id), certificates, gen: 1, k: 2, unsealers: [] };
  const first = await signAdminOperation(server.admins[0]!, server, { op: 'quorum.change', args });
  const payload = JSON.parse(Buffer.from(first.split('.')[1]!, 'base64url').toString()) as Operation;
  const ops = server.admins.map(({ sig }) => signOperation(sig, payload));
  const proposed = await client.send({ method: 'POST', path: '/v1/sys/op', body: { ops } });
  if (proposed.status !== 200) throw new Error(`Cannot change the admins: ${proposed.body}`);
  const readStatus = async ({ sig } = admins[0]!): Promise<QuorumStatusResponse> =>
    JSON.parse((await client.prove(sig, { method: 'GET', path: '/v1/sys/quorum' })).body) as QuorumStatusResponse;
  for (const admin of admins) {
    const { change } = await readStatus(admin);
    using share = (await decryptShare(change!.share!, admin.enc, { inst, gen: 2 })).share;
    const body = { ack: shareAcknowledgement(share, inst), change: change!.id };
    await client.prove(admin.sig, { method: 'POST', path: '/v1/sys/quorum/check', body });
  }
  for (let status = await readStatus(); status.gen !== 2 || status.rotating === true; status = await readStatus())
    await pause(200);
  return admins;
}
