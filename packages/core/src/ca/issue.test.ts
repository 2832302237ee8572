import { describe, expect, test } from '@jest/globals';
import { generateSigningKey, getVerifyingKey } from '@letterlock/crypto';
import { issueServerCertificate, issueSvid, proveWorkload } from './issue.ts';
import { parseSvid } from './parse-svid.ts';
import { agentKey, authority, identity, nowSeconds, trustDomain, uri } from './testing/forge.ts';
import { readReferenceFacts } from './testing/reference-facts.ts';

const workload = proveWorkload({ identity, containerId: 'containerd://1' });
const key = getVerifyingKey(agentKey);
const given = { authority, key, nowSeconds, workload };

describe('issueSvid()', () => {
  test('issues a certificate with the leaf profile and the verified identity', async () => {
    const { der, notAfter } = await issueSvid(given);
    expect(notAfter).toBe(nowSeconds + 3600);
    const { read, subject, notBefore, names } = readReferenceFacts(der);
    expect(subject).toBe('');
    expect(notBefore).toBe(nowSeconds - 300);
    expect(names).toEqual([{ type: 'url', value: uri }]);
    expect(read.key.thumbprint).toBe(agentKey.thumbprint);
    expect(read.certificate.serialNumber).toMatch(/^[4-7][0-9A-F]{31}$/);
    expect(read.certificate.subjectAltName).toBe(`URI:${uri}`);
    expect(parseSvid(der, { trustDomain, authorities: [authority], nowSeconds }).identity).toEqual(identity);
  });

  test('gives each certificate a different serial number', async () => {
    const serials = await Promise.all(
      [given, given].map(
        async (options) => readReferenceFacts((await issueSvid(options)).der).read.certificate.serialNumber,
      ),
    );
    expect(new Set(serials).size).toBe(2);
  });

  test.each([
    { name: 'honours a shorter lifetime', lifetimeSeconds: 120, notAfter: nowSeconds + 120 },
    { name: 'caps a longer lifetime at one hour', lifetimeSeconds: 86_400, notAfter: nowSeconds + 3600 },
  ])('$name', async ({ lifetimeSeconds, notAfter }) => {
    expect((await issueSvid({ ...given, lifetimeSeconds })).notAfter).toBe(notAfter);
  });

  test('never issues a certificate that outlives the CA', async () => {
    const expiring = { ...authority, notAfter: nowSeconds + 60 };
    expect((await issueSvid({ ...given, authority: expiring })).notAfter).toBe(nowSeconds + 60);
  });

  test('refuses to issue when the CA has expired', async () => {
    const expired = { ...authority, notAfter: nowSeconds };
    await expect(issueSvid({ ...given, authority: expired })).rejects.toMatchObject({
      code: 'unavailable',
      reason: 'authority_expired',
    });
  });

  test('refuses to issue before the CA is valid, and issues from its first second', async () => {
    await expect(issueSvid({ ...given, nowSeconds: authority.notBefore - 1 })).rejects.toMatchObject({
      code: 'unavailable',
      reason: 'authority_not_yet_valid',
    });
    await expect(issueSvid({ ...given, nowSeconds: authority.notBefore })).resolves.toBeDefined();
  });

  test.each([
    { name: 'that is not P-256', other: getVerifyingKey(generateSigningKey('P-384')), reason: 'key_kind' },
    { name: "that is the CA's own", other: getVerifyingKey(authority.key), reason: 'key_in_use' },
  ])('refuses to certify a key $name', async ({ other, reason }) => {
    await expect(issueSvid({ ...given, key: other })).rejects.toMatchObject({ code: 'bad_key', reason });
  });

  test.each([
    { name: 'a namespace with a slash', change: { ns: 'shop/sa/x' } },
    { name: 'an uppercase uid', change: { pod: identity.pod.toUpperCase() } },
    { name: 'an empty ServiceAccount', change: { sa: '' } },
  ])('refuses to issue for $name', async ({ change }) => {
    const odd = proveWorkload({ identity: { ...identity, ...change }, containerId: 'x' });
    await expect(issueSvid({ ...given, workload: odd })).rejects.toThrow(RangeError);
  });
});

describe('issueServerCertificate()', () => {
  const hosts = ['letterlock.letterlock-system.svc', '10.0.0.7', 'fd00::7'];

  test('issues a server-only certificate for the given hosts', async () => {
    const { der } = await issueServerCertificate({ authority, key, nowSeconds, hosts });
    const { names, purposes, isAuthority } = readReferenceFacts(der);
    expect(names).toEqual([
      { type: 'dns', value: hosts[0] },
      { type: 'ip', value: hosts[1] },
      { type: 'ip', value: 'fd00::7' },
    ]);
    expect(purposes).toEqual(['1.3.6.1.5.5.7.3.1']);
    expect(isAuthority).toBe(false);
  });

  test('issues a certificate that is not accepted as a workload certificate', async () => {
    const { der } = await issueServerCertificate({ authority, key, nowSeconds, hosts });
    const refused = expect.objectContaining({ reason: 'cert_purpose' });
    expect(() => parseSvid(der, { trustDomain, authorities: [authority], nowSeconds })).toThrow(refused);
  });

  test('throws for an empty list of hosts', async () => {
    await expect(issueServerCertificate({ authority, key, nowSeconds, hosts: [] })).rejects.toThrow(RangeError);
  });
});
