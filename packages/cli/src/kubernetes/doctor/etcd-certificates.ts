/** Checks the certificates with which the servers and etcd authenticate each other. @module */
import { X509Certificate } from 'node:crypto';
import { fail } from '../../terminal/findings.ts';
import { read } from '../kubectl.ts';
import { isDurable, reportMissingMetrics, type ClusterCheck, type Examined } from './cluster-check.ts';
import { checkExpiry, findLastToExpire, readValidity, type Validity } from './expiry.ts';
import { findSamples, type ServerMetrics } from './server-metrics.ts';

const name = 'etcd certificates';
const fix = 'replace it: docs/how-to/runbook.md#a-certificate-for-etcd-has-expired-or-is-rejected';
/** The certificates, by the `use` label of the servers' metrics. */
const subjects: Readonly<Record<string, string>> = {
  store: "the servers' client certificate",
  store_member: "a member's certificate",
  store_ca: "etcd's CA certificate",
};

interface Found extends Validity {
  readonly subject: string;
}

export const etcdCertificatesCheck: ClusterCheck = {
  name,
  async run(examined) {
    if (!isDurable(examined)) return [];
    const metrics = await examined.readServerMetrics();
    // A server does not start with an expired certificate, so there may be no metrics when they are needed most.
    const found = metrics.length > 0 ? readFromMetrics(metrics) : await readFromSecret(examined);
    if (typeof found === 'string') return [fail(name, found, fix)];
    const nowSeconds = examined.now();
    const findings = found
      .toSorted((a, b) => a.notAfter - b.notAfter)
      .map((each) => checkExpiry(each, { check: name, subject: each.subject, fix, nowSeconds }));
    return [findings.find(({ level }) => level !== 'ok') ?? findings[0] ?? reportMissingMetrics(name, metrics)];
  },
};

function readFromMetrics(metrics: readonly ServerMetrics[]): readonly Found[] {
  return metrics.flatMap((server) =>
    Object.entries(subjects).flatMap(([use, subject]) => {
      const [notBefore, notAfter] = ['before', 'after'].map(
        (side) =>
          findSamples([server], `letterlock_certificate_not_${side}_seconds`).find(
            ({ labels }) => labels['use'] === use,
          )?.value,
      );
      return notBefore === undefined || notAfter === undefined ? [] : [{ subject, notBefore, notAfter }];
    }),
  );
}

/** Reads the certificates from the Secret that the servers mount, or returns the reason why that Secret is unusable. */
async function readFromSecret({ kubectl, installation, namespace }: Examined): Promise<readonly Found[] | string> {
  const secretName = installation.spec.template.spec.volumes?.find((each) => each.name === 'etcd')?.secret?.secretName;
  if (secretName === undefined) return [];
  const secret = await read<{ readonly data?: Record<string, string> }>(kubectl, [
    'secret',
    secretName,
    '-n',
    namespace,
  ]);
  if (secret === undefined) return `the Secret ${secretName} does not exist`;
  const client = parseCertificates(secret.data?.['tls.crt'])[0];
  const ca = findLastToExpire(parseCertificates(secret.data?.['ca.crt']));
  if (client === undefined || ca === undefined)
    return `the Secret ${secretName} has no valid certificate in ${client === undefined ? 'tls.crt' : 'ca.crt'}`;
  return [
    { ...client, subject: subjects['store']! },
    { ...ca, subject: subjects['store_ca']! },
  ];
}

function parseCertificates(base64 = ''): readonly Validity[] {
  const text = Buffer.from(base64, 'base64').toString();
  try {
    const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
    return blocks.map((pem) => readValidity(new X509Certificate(pem)));
  } catch {
    return [];
  }
}
