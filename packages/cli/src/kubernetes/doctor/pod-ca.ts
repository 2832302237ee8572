/** Checks the CA that signs the certificates of pods. @module */
import { X509Certificate } from 'node:crypto';
import { trustConfigMap } from '@letterlock/protocol';
import { fail } from '../../terminal/findings.ts';
import { list } from '../kubectl.ts';
import type { ClusterCheck } from './cluster-check.ts';
import { checkExpiry, findLastToExpire, readValidity, type Validity } from './expiry.ts';
import { findSamples } from './server-metrics.ts';

const name = 'pod CA';
const fix =
  'an unsealed server renews it by itself; see docs/how-to/runbook.md#a-server-cannot-issue-valid-certificates';

/** Reads the CA from the published trust bundle, which is what agents use and is available while the service is sealed. */
export const podCaCheck: ClusterCheck = {
  name,
  async run({ kubectl, namespace, now, readServerMetrics }) {
    const words = ['configmaps', '-n', namespace, `--field-selector=metadata.name=${trustConfigMap.name}`];
    const configMaps = await list<{ readonly data?: Record<string, string> }>(kubectl, words);
    const bundle = configMaps.map(({ data }) => data?.[trustConfigMap.bundle]).find((each) => each !== undefined);
    // The service creates its CA when it is initialised.
    if (bundle === undefined) return [];
    const newest = findLastToExpire(parseBundle(bundle));
    if (newest === undefined)
      return [fail(name, `the ConfigMap ${trustConfigMap.name} has no valid CA certificate`, fix)];
    const expiry = checkExpiry(newest, { check: name, subject: 'the newest CA certificate', fix, nowSeconds: now() });
    const unusable = (await readServerMetrics()).filter((server) =>
      findSamples([server], 'letterlock_unready').some(
        ({ labels, value }) => labels['reason'] === 'ca_unusable' && value === 1,
      ),
    );
    if (expiry.level === 'fail' || unusable.length === 0) return [expiry];
    return [fail(name, `agents would reject the certificates from ${unusable.map(({ pod }) => pod).join(', ')}`, fix)];
  },
};

/** Reads the CA certificates of a trust bundle. The signature is not verified, because only their dates are shown. */
function parseBundle(jws: string): readonly Validity[] {
  try {
    const { certs } = JSON.parse(Buffer.from(jws.split('.')[1] ?? '', 'base64url').toString()) as { certs: string[] };
    return certs.map((der) => readValidity(new X509Certificate(Buffer.from(der, 'base64url'))));
  } catch {
    return [];
  }
}
