/**
 * Runs a real server in this process, with fake Kubernetes dependencies and bindings that the test controls.
 * @module
 */
import { FakeBindings, FakeWitness, injectionSettings } from '@letterlock/core/testing/fake-cluster';
import { certificatePem, createSelfSignedCertificate, generateSigningKey, type SigningKey } from '@letterlock/crypto';
import { loadConfig } from '../config/config.ts';
import { startServer, type RunningServer } from '../main.ts';

type KubernetesServices = Parameters<
  NonNullable<NonNullable<NonNullable<Parameters<typeof startServer>[1]>['workloadPorts']>['unsealed']>
>[0];

export interface BindingService {
  readonly server: RunningServer;
  readonly bindings: FakeBindings;
  readonly witness: FakeWitness;
  /** Creates a binding's key, as the controller does when it first sees the binding. */
  readonly ensureKey: (namespace: string, binding: string) => Promise<unknown>;
  /** The signing key of the only admin. */
  readonly adminKey: SigningKey;
  /** The public instance key, as the ConfigMap `letterlock-trust` holds it. */
  readonly instanceKey: object;
  /** The environment variables with which the CLI finds and trusts the server. */
  readonly environment: { readonly LETTERLOCK_ADDRESS: string; readonly LETTERLOCK_TRUST: string };
}

/** Starts the server, and resolves once the binding `shop/orders-db` has a key. */
export async function startBindingService(): Promise<BindingService> {
  const [bindings, witness] = [new FakeBindings(), new FakeWitness()];
  const nowSeconds = Math.floor(Date.now() / 1000);
  const adminKey = generateSigningKey('P-256');
  const certificate = createSelfSignedCertificate({
    key: adminKey,
    commonName: 'admin',
    notBeforeSeconds: nowSeconds - 60,
    notAfterSeconds: nowSeconds + 3600,
  });
  const config = loadConfig({
    flags: {
      'trust-domain': injectionSettings.trustDomain,
      store: 'memory',
      'listen-direct': '127.0.0.1:0',
      'listen-health': 'none',
      'init-certificates': [certificatePem(certificate)],
      'init-accept-single-holder': true,
      'log-level': 'silent',
    },
  });
  const unsealed = Promise.withResolvers<NonNullable<KubernetesServices>>();
  const server = await startServer(config, {
    workloadPorts: {
      witness,
      bindings,
      forms: () => ({ settings: [injectionSettings], imageDigests: [] }),
      checkSourceAddress: false,
      serviceHosts: ['localhost'],
      unsealed: (services) => services !== undefined && unsealed.resolve(services),
    },
  });
  const { bindingKeys, instanceKey } = await unsealed.promise;
  await bindingKeys.ensure('shop', 'orders-db');
  const origin = server.origin.replace('127.0.0.1', 'localhost');
  const environment = { LETTERLOCK_ADDRESS: origin, LETTERLOCK_TRUST: server.fingerprint! };
  const ensureKey = (namespace: string, binding: string) => bindingKeys.ensure(namespace, binding);
  return { server, bindings, witness, ensureKey, adminKey, instanceKey, environment };
}
