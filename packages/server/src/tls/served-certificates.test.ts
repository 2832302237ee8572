import { X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { createBootKeys } from '@letterlock/core';
import { FixedClock } from '@letterlock/core/testing';
import { certificatePem, createSelfSignedCertificate, generateSigningKey } from '@letterlock/crypto';
import { createLog } from '../process/log.ts';
import { ServedCertificates } from './served-certificates.ts';

describe('ServedCertificates', () => {
  test('includes every public origin in the certificate, even one outside the cluster', () => {
    const hosts = ['letterlock.letterlock-system.svc', 'secrets.example.com'];
    const publicOrigins = hosts.map((host) => `https://${host}:8443`);
    const served = new ServedCertificates({ tls: undefined, publicOrigins }, createBootKeys(), new FixedClock());
    const certificate = new X509Certificate(served.direct.certificate);
    expect(hosts.map((host) => certificate.checkHost(host))).toEqual(hosts);
    expect(certificate.checkHost('other.example.com')).toBeUndefined();
  });

  test('reloads files that were replaced while the server was starting', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'letterlock-served-'));
    const tls = { certFile: join(folder, 'tls.crt'), keyFile: join(folder, 'tls.key') };
    const clock = new FixedClock(1_790_000_000);
    const write = (name: string): string => {
      const key = generateSigningKey('P-256');
      const [notBeforeSeconds, notAfterSeconds] = [clock.nowSeconds() - 60, clock.nowSeconds() + 60];
      const der = createSelfSignedCertificate({ key, commonName: name, notBeforeSeconds, notAfterSeconds });
      writeFileSync(tls.certFile, certificatePem(der));
      writeFileSync(tls.keyFile, key.keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
      return certificatePem(der);
    };
    write('first');
    const served = new ServedCertificates({ tls, publicOrigins: [] }, createBootKeys(), clock);
    const second = write('the second one');
    const { promise: reloaded, resolve } = Promise.withResolvers<string>();
    const stop = served.followFiles({
      log: createLog('silent'),
      metrics: { certificateReloaded: resolve },
      everyMilliseconds: 1,
    });
    expect(await reloaded).toBe('ok');
    expect(served.direct.certificate).toBe(second);
    await stop();
    rmSync(folder, { recursive: true });
  });
});
