import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { generateSigningKey, getVerifyingKey, type AlternativeName } from '@letterlock/crypto';
import { decodeBase64url, formatWorkloadUri, type WorkloadIdentity } from '@letterlock/protocol';
import fc from 'fast-check';
import { createAuthority, extendAuthority, readAuthority, type Authority } from './authority.ts';
import { issueServerCertificate, issueSvid, proveWorkload } from './issue.ts';
import { parseSvid } from './parse-svid.ts';
import { readFacts } from './read-facts.ts';
import { agentKey, authority, identity, nowSeconds, trustDomain } from './testing/forge.ts';
import { parseReferenceSvid } from './testing/reference-svid.ts';
import {
  buildReferenceAuthority,
  buildReferenceLeafExtensions,
  signReferenceCertificate,
  type ReferenceFields,
} from './testing/reference-writer.ts';

const key = getVerifyingKey(agentKey);
/** The first second of 2050, from which certificates use GeneralizedTime instead of UTCTime. */
const year2050 = 2_524_608_000;
const lasting = await createAuthority({ trustDomain, nowSeconds: 300, lifetimeSeconds: 2 * year2050 });

const time = fc.oneof(fc.integer({ min: year2050 - 3601, max: year2050 + 301 }), fc.integer({ min: 300, max: 4e9 }));
const word = (maxLength: number) =>
  fc.string({ unit: fc.constantFrom(...'abz019'.split('')), minLength: 1, maxLength, size: 'max' });

/** Requires the reference to write the same signed bytes, given the serial number that we drew at random. */
async function expectSameBytes(der: Uint8Array, fields: ReferenceFields): Promise<void> {
  const ours = new X509Certificate(der);
  const reference = await signReferenceCertificate({ ...fields, serialNumber: ours.serialNumber });
  expect(Buffer.from(readFacts(der).signed).toString('hex')).toBe(
    Buffer.from(readFacts(reference).signed).toString('hex'),
  );
  expect(ours.verify(getVerifyingKey(fields.signingKey).keyObject)).toBe(true);
  expect([ours.validFromDate.getTime() / 1000, ours.validToDate.getTime() / 1000]).toEqual([
    fields.notBefore,
    fields.notAfter,
  ]);
}

async function buildLeafFields(
  role: 'workload' | 'server',
  names: readonly AlternativeName[],
  at: number,
): Promise<ReferenceFields> {
  return {
    subject: '',
    issuer: lasting.read.certificate.subject,
    publicKey: key,
    signingKey: lasting.key,
    notBefore: at - 300,
    notAfter: at + 3600,
    extensions: await buildReferenceLeafExtensions(role, names, lasting.key),
  };
}

/** Issues a workload's certificate, compares it with the reference's, and returns the identity that each verifier reads. */
async function issueAndCompare(named: WorkloadIdentity, at: number): Promise<readonly unknown[]> {
  const workload = proveWorkload({ identity: named, containerId: 'containerd://1' });
  const { der } = await issueSvid({ authority: lasting, key, nowSeconds: at, workload });
  await expectSameBytes(der, await buildLeafFields('workload', [{ type: 'url', value: formatWorkloadUri(named) }], at));
  const rules = { trustDomain: named.td, authorities: [lasting], nowSeconds: at };
  return [parseSvid(der, rules).identity, parseReferenceSvid(der, rules)?.identity];
}

describe("a workload's certificate has the bytes that @peculiar/x509 writes, and earlier releases accept it,", () => {
  test('for any name and time', async () => {
    const names = fc.record({ td: word(253), ns: word(63), sa: word(253), pod: fc.uuid() }, { noNullPrototype: true });
    const property = fc.asyncProperty(names, time, async (named, at) => {
      expect(await issueAndCompare(named, at)).toEqual([named, named]);
    });
    await fc.assert(property, { numRuns: 25 });
  });

  // The URI is inside four elements of its own, whose lengths each need a further byte at 128 and at 256.
  test.each([128, 256])('for each length of the URI shortly below %d', async (boundary) => {
    const fixedLength = formatWorkloadUri({ ...identity, sa: 'a' }).length - 1;
    for (let length = boundary - 18; length <= boundary; length += 1) {
      const named = { ...identity, sa: 'a'.repeat(length - fixedLength) };
      expect(await issueAndCompare(named, nowSeconds)).toEqual([named, named]);
    }
  });

  test.each([-3601, -3600, 299, 300])('at %d seconds from the year 2050', async (offset) => {
    expect(await issueAndCompare(identity, year2050 + offset)).toEqual([identity, identity]);
  });
});

describe("the service's certificate", () => {
  test('has the bytes that @peculiar/x509 writes, for any hosts', async () => {
    const host = fc.oneof(
      word(200).map((value): AlternativeName => ({ type: 'dns', value: `${value}.svc` })),
      fc
        .oneof(
          fc.ipV4(),
          fc.ipV6().filter((value) => !value.includes('.')),
          fc.constantFrom('::', '::1', 'fd00::'),
        )
        .map((value): AlternativeName => ({ type: 'ip', value })),
    );
    const property = fc.asyncProperty(fc.array(host, { minLength: 1, maxLength: 4 }), time, async (names, at) => {
      const hosts = names.map(({ value }) => value);
      const { der } = await issueServerCertificate({ authority: lasting, key, nowSeconds: at, hosts });
      await expectSameBytes(der, await buildLeafFields('server', names, at));
      expect(new X509Certificate(der).checkIssued(lasting.read.certificate)).toBe(true);
    });
    await fc.assert(property, { numRuns: 25 });
  });

  test.each(['10.0.0.256', '1:2:3', '1::2::3', '12345::', '1:2:3:4::5:6:7:8'])(
    'is not issued for the address %s',
    async (host) => {
      await expect(issueServerCertificate({ authority, key, nowSeconds, hosts: [host] })).rejects.toThrow(
        `Cannot put ${host} into a certificate`,
      );
    },
  );
});

describe("a CA's certificate", () => {
  test('has the bytes that @peculiar/x509 writes, for any trust domain and time', async () => {
    const property = fc.asyncProperty(word(253), time, async (domain, at) => {
      const created = await createAuthority({ trustDomain: domain, nowSeconds: at, lifetimeSeconds: 3600 });
      const validity = { notBefore: at - 300, notAfter: at + 3600 };
      await expectSameBytes(created.der, { ...(await buildReferenceAuthority(domain, created.key)), ...validity });
      expect(created).toMatchObject(validity);
    });
    await fc.assert(property, { numRuns: 15 });
  });

  test('from an earlier release still verifies its leaves after this release extends it', async () => {
    const signingKey = generateSigningKey();
    const validity = { notBefore: nowSeconds - 300, notAfter: nowSeconds + 3600 };
    const der = await signReferenceCertificate({
      ...(await buildReferenceAuthority(trustDomain, signingKey)),
      ...validity,
    });
    const earlier: Authority = { ...readAuthority(der, trustDomain), key: signingKey };
    const leaf = await issueSvid({
      authority: earlier,
      key,
      nowSeconds,
      workload: proveWorkload({ identity, containerId: 'x' }),
    });
    const extended = await extendAuthority(earlier, { trustDomain, nowSeconds, seconds: 86_400 });
    expect(parseSvid(leaf.der, { trustDomain, authorities: [extended], nowSeconds }).identity).toEqual(identity);
  });
});

describe('parseSvid()', () => {
  const file = join(import.meta.dirname, '../../../../vectors/ours/workload-certificates.json');
  const { releases } = JSON.parse(readFileSync(file, 'utf8')) as {
    readonly releases: readonly Readonly<Record<'release' | 'authority' | 'leaf' | 'thumbprint', string>>[];
  };

  test.each(releases)('accepts the certificate that release $release issued', (vector) => {
    const authorities = [readAuthority(decodeBase64url(vector.authority), trustDomain)];
    const svid = parseSvid(decodeBase64url(vector.leaf), { trustDomain, authorities, nowSeconds });
    expect(svid).toMatchObject({ identity, key: { thumbprint: vector.thumbprint }, notAfter: nowSeconds + 3600 });
  });
});
