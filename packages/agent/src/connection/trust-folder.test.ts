import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import {
  createSelfSignedCertificate,
  generateSigningKey,
  getVerifyingKey,
  signBundle,
  type SigningKey,
} from '@letterlock/crypto';
import { encodeBase64url } from '@letterlock/protocol';
import { TrustFolder } from './trust-folder.ts';

const nowSeconds = 1_790_000_000;
const key = generateSigningKey('P-256');
const other = generateSigningKey('P-256');
const der = createSelfSignedCertificate({
  key,
  commonName: 'ca',
  notBeforeSeconds: nowSeconds - 1,
  notAfterSeconds: nowSeconds + 99,
});
let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'letterlock-trust-'));
});
afterEach(() => rmSync(folder, { recursive: true, force: true }));

function write(
  options: { readonly named?: SigningKey; readonly by?: SigningKey; readonly seq?: number; readonly exp?: number } = {},
): void {
  const { named = key, by = key, seq = 7, exp = nowSeconds + 60 } = options;
  writeFileSync(join(folder, 'instance-key.json'), JSON.stringify(getVerifyingKey(named).jwk));
  const claims = { certs: [encodeBase64url(der)], exp, iat: nowSeconds, past: [], seq };
  writeFileSync(join(folder, 'bundle.jws'), signBundle(by, claims));
}
const open = (pinned?: string): TrustFolder => new TrustFolder({ folder, pinned, nowSeconds: () => nowSeconds });

describe('TrustFolder', () => {
  test('reads the instance key and the CA certificates, with or without a pin', () => {
    write();
    for (const pinned of [undefined, key.thumbprint]) {
      const trust = open(pinned).read();
      expect(trust).toMatchObject({ seq: 7, instanceKey: { thumbprint: key.thumbprint } });
      expect(trust.caCertificates[0]).toContain('BEGIN CERTIFICATE');
    }
  });

  test('accepts a newer bundle, and accepts it again on the next read', () => {
    write();
    const trust = open();
    trust.read();
    write({ seq: 8 });
    expect([trust.read().seq, trust.read().seq]).toEqual([8, 8]);
  });

  test('verifies unchanged files only once', () => {
    write();
    const trust = open();
    expect(trust.read()).toBe(trust.read());
  });

  test('rejects unchanged files once the bundle has expired', () => {
    write();
    let now = nowSeconds;
    const trust = new TrustFolder({ folder, pinned: undefined, nowSeconds: () => now });
    trust.read();
    now += 61;
    expect(() => trust.read()).toThrow(expect.objectContaining({ reason: 'bundle_expired' }));
  });

  test('rejects an unchanged bundle after the instance key was replaced', () => {
    write();
    const trust = open();
    trust.read();
    writeFileSync(join(folder, 'instance-key.json'), JSON.stringify(getVerifyingKey(other).jwk));
    expect(() => trust.read()).toThrow(expect.objectContaining({ code: 'bad_proof' }));
  });

  test('accepts a lower sequence number from a new instance key', () => {
    write();
    const trust = open();
    trust.read();
    write({ named: other, by: other, seq: 1 });
    expect(trust.read().seq).toBe(1);
  });

  test.each([
    { name: 'a key that is not pinned', files: { named: other, by: other }, pinned: key.thumbprint, code: 'bad_proof' },
    { name: 'a bundle signed by another key', files: { by: other }, code: 'bad_proof' },
    { name: 'an expired bundle', files: { exp: nowSeconds - 1 }, code: 'bad_proof' },
  ])('refuses $name', ({ files, pinned, code }) => {
    write(files);
    expect(() => open(pinned).read()).toThrow(expect.objectContaining({ code }));
  });

  test('refuses to go back to an older bundle', () => {
    write();
    const trust = open();
    trust.read();
    write({ seq: 6 });
    expect(() => trust.read()).toThrow(expect.objectContaining({ reason: 'bundle_older' }));
  });

  test('throws unavailable while the files are missing', () => {
    expect(() => open().read()).toThrow(expect.objectContaining({ code: 'unavailable', reason: 'trust_not_there' }));
  });

  test('rejects an instance key that is not valid JSON', () => {
    write();
    writeFileSync(join(folder, 'instance-key.json'), 'x');
    expect(() => open().read()).toThrow(expect.objectContaining({ reason: 'instance_key_syntax' }));
  });
});
