import { once } from 'node:events';
import { duplexPair } from 'node:stream';
import { connect, createServer, type TLSSocket } from 'node:tls';
import { expect, test } from '@jest/globals';
import { certificatePem, generateSigningKey, getVerifyingKey, type SigningKey } from '@letterlock/crypto';
import { createAuthority } from './authority.ts';
import { issueServerCertificate, issueSvid, proveWorkload } from './issue.ts';
import { parseSvid } from './parse-svid.ts';
import { agentKey, identity, trustDomain } from './testing/forge.ts';

const exportKey = (key: SigningKey): string | Buffer => key.keyObject.export({ format: 'pem', type: 'pkcs8' });

test("OpenSSL verifies the service's and the workload's certificate in a mutual TLS handshake", async () => {
  // oxlint-disable-next-line no-restricted-properties -- OpenSSL checks the dates against the real clock.
  const nowSeconds = Math.floor(Date.now() / 1000);
  const authority = await createAuthority({ trustDomain, nowSeconds });
  const [serverKey, host] = [generateSigningKey(), 'letterlock.letterlock-system.svc'];
  const served = await issueServerCertificate({
    authority,
    key: getVerifyingKey(serverKey),
    nowSeconds,
    hosts: [host],
  });
  const workload = proveWorkload({ identity, containerId: 'containerd://1' });
  const presented = await issueSvid({ authority, key: getVerifyingKey(agentKey), nowSeconds, workload });
  const ca = certificatePem(authority.der);
  const server = createServer({ ca, cert: certificatePem(served.der), key: exportKey(serverKey), requestCert: true });
  const [near, far] = duplexPair();
  server.emit('connection', far);
  const client = connect({
    socket: near,
    servername: host,
    ca,
    cert: certificatePem(presented.der),
    key: exportKey(agentKey),
  });
  const [[accepted]] = (await Promise.all([once(server, 'secureConnection'), once(client, 'secureConnect')])) as [
    [TLSSocket],
    unknown,
  ];
  const [authorized, der] = [[client.authorized, accepted.authorized], accepted.getPeerX509Certificate()!.raw];
  client.destroy();
  accepted.destroy();
  expect(authorized).toEqual([true, true]);
  expect(parseSvid(der, { trustDomain, authorities: [authority], nowSeconds }).identity).toEqual(identity);
});
