/**
 * Runs the lying server without Kubernetes: `local-main.ts <folder> <origins…>`. It sends its addresses to
 * the parent process, which then tells it about bindings and pods.
 * @module
 */
import { writeFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { readBinding, type Binding } from '@letterlock/core/binding';
import { FakeBindings } from '../../../packages/core/src/policy/testing/fake-bindings.ts';
import { FakeWitness } from '../../../packages/core/src/workloads/testing/fake-witness.ts';
import { reviewedPod } from '../../../packages/core/src/proof/testing/token-reviews.ts';
import { certificatePem, createSelfSignedCertificate, generateSigningKey } from '@letterlock/crypto';
import { audiencePrefixes } from '@letterlock/protocol';
import { loadConfig, startServer, type StartOptions } from '@letterlock/server';
import { reservePort } from '../../../packages/server/src/testing/ports.ts';
import { localSettings, localDigests } from '../local/installation.ts';
import { controlListener, controls, liar } from './preload.ts';

type Services = NonNullable<Parameters<NonNullable<NonNullable<StartOptions['workloadPorts']>['unsealed']>>[0]>;

const [folder, ...origins] = process.argv.slice(2);
const ports = { direct: await reservePort(), grpc: await reservePort() };
const { trustDomain } = localSettings;
const [witness, bindings] = [new FakeWitness(), new FakeBindings()];
const key = generateSigningKey();
const keyFile = join(folder!, 'replica.key');
writeFileSync(keyFile, key.keyObject.export({ format: 'pem', type: 'pkcs8' }), { mode: 0o600 });
const nowSeconds = Math.floor(Date.now() / 1000);
const validity = { notBeforeSeconds: nowSeconds - 60, notAfterSeconds: nowSeconds + 3600 };
const admin = createSelfSignedCertificate({ key: generateSigningKey(), commonName: 'admin', ...validity });
const flags = {
  'trust-domain': trustDomain,
  store: 'memory',
  'listen-direct': `127.0.0.1:${ports.direct}`,
  'listen-grpc': `127.0.0.1:${ports.grpc}`,
  'listen-health': 'none',
  'public-origins': origins,
  'init-certificates': [certificatePem(admin)],
  'init-accept-single-holder': true,
  'attest-static-key-file': keyFile,
  'attest-static-fingerprints': key.thumbprint,
  'log-level': 'silent',
};
const unsealed = Promise.withResolvers<Services>();
const server = await startServer(loadConfig({ flags }), {
  workloadPorts: {
    witness,
    bindings,
    forms: () => ({ settings: [localSettings], imageDigests: localDigests }),
    checkSourceAddress: false,
    serviceHosts: ['localhost'],
    restarts: { listPods: () => [], evict: () => Promise.resolve('forbidden'), report: () => undefined },
    unsealed: (services) => services !== undefined && unsealed.resolve(services),
  },
});
const services = await unsealed.promise;

Object.assign(controls, {
  async putBinding(object: object): Promise<void> {
    const binding = readBinding(object) as Binding;
    bindings.put({ ...binding, selectsPod: () => true });
    if (binding.keyHeldBy === 'Service') await services.bindingKeys.ensure(binding.namespace, binding.name);
  },
  /** The tokens of the pod are `enrol-<uid>` and `write-<uid>`. */
  putPod(pod: { readonly metadata: Record<'namespace' | 'name' | 'uid', string> }): void {
    const { namespace, name: podName, uid: podUid } = pod.metadata;
    const facts = { ...reviewedPod, namespace, podName, podUid };
    witness.pods.set(`${namespace}/${podName}`, pod);
    for (const use of ['enrol', 'write'] as const) {
      witness.tokens.set(`${use}-${podUid}`, { facts, audience: `${audiencePrefixes[use]}${trustDomain}` });
    }
  },
  async getTrust(host: string): Promise<unknown> {
    const call = { message: 'trust', isGrpc: false, host, path: '', request: {}, requestHeaders: {} };
    const body = { bundle: services.authorities.bundle(), instanceKey: services.instanceKey };
    return (await liar.rewrite(call, { headers: {}, body })).body;
  },
});
process.once('disconnect', () => process.exit());
process.send!({
  ...ports,
  fingerprint: server.fingerprint,
  controlPort: (controlListener.address() as AddressInfo).port,
});
