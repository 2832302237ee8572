/** Runs the enrolment benchmark's server in its own process. Only the Kubernetes API server is faked. @module */
import { loadConfig } from '@letterlock/server/config';
import { startServer } from '@letterlock/server/main';
import { imageDigest, injectionSettings, buildPod, buildTokenStatus } from './fake-pods.ts';

const { trustDomain } = injectionSettings;
const certificates = process.argv.slice(2);

const server = await startServer(
  loadConfig({
    flags: {
      'trust-domain': trustDomain,
      store: 'memory',
      'listen-direct': '127.0.0.1:0',
      'listen-health': 'none',
      'init-certificates': certificates,
    },
  }),
  {
    workloadPorts: {
      witness: {
        reviewToken: ({ token, audience }) => Promise.resolve(buildTokenStatus(token, audience)),
        readPod: (_namespace, name) => Promise.resolve(buildPod(name)),
      },
      bindings: {
        isCurrent: () => true,
        findBinding: () => undefined,
        listBindings: () => [],
        listBindingsOf: () => [],
        subscribe: () => new DisposableStack(),
      },
      forms: () => ({ settings: [injectionSettings], imageDigests: [imageDigest] }),
      checkSourceAddress: true,
      serviceHosts: [],
    },
  },
);
process.send?.({ origin: server.origin, fingerprint: server.fingerprint });
process.once('disconnect', () => void server.close());
