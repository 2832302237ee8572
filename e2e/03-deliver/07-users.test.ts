/**
 * Checks delivery to a process that starts as root and then switches to another user, as the images of PostgreSQL,
 * MySQL and WordPress do. That user has none of the pod's groups.
 * @source https://github.com/tianon/gosu setup-user.go
 * @module
 */
import { namespaceObject } from '../run/installation.ts';
import type { Step } from '../run/story.ts';
import { podSpec, tokenPath } from '../run/workloads.ts';
import type { World } from '../run/world.ts';
import { account, rootNamespace } from './workloads.ts';

const binding = {
  apiVersion: 'letterlock.dev/v1alpha1',
  kind: 'SecretBinding',
  metadata: { name: 'site', namespace: rootNamespace },
  spec: {
    workload: { serviceAccountNames: ['site'] },
    secrets: [{ name: 'db', keys: ['password'] }],
    writers: { serviceAccounts: [{ namespace: rootNamespace, name: 'site', secrets: ['db'] }] },
    delivery: { onMissing: 'Start' },
  },
};

const program = `
  process.setgroups([33]); process.setgid(33); process.setuid(33);
  const { readFileSync } = require('node:fs');
  if (process.argv[1] === 'read') process.stdout.write(readFileSync('/run/letterlock/db/password'));
  else require('node:http').request({
    socketPath: '/run/letterlock/agent.sock', method: 'PUT', path: '/v1/bindings/${rootNamespace}/site/secrets/db',
    headers: { 'content-type': 'application/json', 'letterlock-writer-token': readFileSync('${tokenPath}', 'utf8').trim() },
  }, (response) => { process.stdout.write(String(response.statusCode)); response.resume(); }).end('{"password":"of a worker"}');`;

/** Reads or writes the secret as uid 33, and returns the password or the HTTP status. */
function runAsWorker(world: World, action: 'read' | 'write'): string {
  return world.tryKubectl(['-n', rootNamespace, 'exec', 'site', '-c', 'app', '--', 'node', '-e', program, action])
    .stdout;
}

export const steps: readonly Step[] = [
  {
    title: 'a process that switches from root to another user can write through the socket and read its file',
    async run(world) {
      const spec = podSpec(await world.image('app'), 'site') as { readonly containers: readonly object[] };
      const [container] = spec.containers;
      const securityContext = { runAsUser: 0, runAsNonRoot: false };
      const annotations = { 'letterlock.dev/inject': 'true', 'letterlock.dev/writer': 'true' };
      world.apply([namespaceObject(rootNamespace, { 'pod-security.kubernetes.io/enforce': 'baseline' })]);
      world.apply([account(rootNamespace, 'site'), binding]);
      world.kubectl(`-n ${rootNamespace} wait --for=condition=Ready secretbinding/site --timeout=30s`);
      world.apply([
        {
          apiVersion: 'v1',
          kind: 'Pod',
          metadata: { name: 'site', namespace: rootNamespace, annotations },
          spec: { ...spec, containers: [{ ...container, securityContext }] },
        },
      ]);
      world.kubectl(`-n ${rootNamespace} wait --for=condition=Ready pod/site --timeout=50s`);
      await world.eventually('the worker could not write', () => runAsWorker(world, 'write') === '201');
      await world.eventually('the worker could not read', () => runAsWorker(world, 'read') === 'of a worker');
    },
  },
  {
    title: 'rejects a pod when none of its containers could read a file with mode 0400',
    run(world) {
      const files = [{ path: 'key', key: 'password', perms: '0400' }];
      const secrets = [{ name: 'db', keys: ['password'], files }];
      const metadata = { name: 'site', namespace: rootNamespace, annotations: { 'letterlock.dev/inject': 'true' } };
      world.apply([{ ...binding, spec: { ...binding.spec, secrets } }]);
      const pod = {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { ...metadata, name: 'other' },
        spec: podSpec('x', 'site'),
      };
      return world.eventually('the pod was not rejected with file_for_nobody', () => {
        const { status, stderr } = world.trySubmit('create --dry-run=server -f -', JSON.stringify(pod));
        return status !== 0 && stderr.includes('file_for_nobody') && stderr.includes('letterlock.dev/run-as-user');
      });
    },
  },
];
