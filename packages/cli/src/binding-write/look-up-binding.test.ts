import { describe, expect, test } from '@jest/globals';
import type { Kubectl } from '../kubernetes/kubectl.ts';
import { classifyKubectlFailure, lookUpBinding, lookUpInPod, parseKubectlOutput } from './look-up-binding.ts';

const place = { namespace: 'shop', binding: 'orders' };
const id = `${'A'.repeat(42)}E`;
const recipient = `${'B'.repeat(42)}E`;
const spec = {
  keyHeldBy: 'Pod',
  keepers: [{ thumbprint: id }],
  recipients: [{ thumbprint: recipient }],
  secrets: [{ name: 'db' }, { name: 'token', opens: 'Once' }],
};
const json = JSON.stringify({ spec });
const found = {
  outcome: 'found',
  binding: { keyHeldBy: 'Pod', holders: [id, recipient], onceSecrets: ['token'], spec },
};
const missingKubectl: Kubectl = () => Promise.reject(new Error('not installed'));
const forbidden = (user: string): string =>
  `Error from server (Forbidden): secretbindings.letterlock.dev "orders" is forbidden: User "${user}" cannot get resource "secretbindings" in API group "letterlock.dev" in the namespace "shop"\n`;

describe('lookUpBinding()', () => {
  test.each([
    { name: 'nothing names a cluster', cluster: {}, variables: {}, outcome: 'no-cluster' },
    { name: 'KUBECONFIG is missing', cluster: {}, variables: { KUBECONFIG: '/nonexistent/a' }, outcome: 'failed' },
    { name: '--kubeconfig is missing', cluster: { kubeconfig: '/nonexistent/a' }, variables: {}, outcome: 'failed' },
    { name: '--context has no kubeconfig', cluster: { context: 'prod' }, variables: {}, outcome: 'failed' },
  ])('reports $outcome when $name', async ({ cluster, variables, outcome }) => {
    const context = { environment: { HOME: '/nonexistent', ...variables }, signal: new AbortController().signal };
    expect(await lookUpBinding(place, cluster, context, missingKubectl)).toMatchObject({ outcome });
  });

  test('reads the binding with a kubectl that has a kubeconfig of its own', async () => {
    const context = { environment: { HOME: '/nonexistent' }, signal: new AbortController().signal };
    const kubectl: Kubectl = async ([command]) => ({
      isOk: true,
      stdout: command === 'config' ? 'k3s' : json,
      stderr: '',
    });
    expect(await lookUpBinding(place, {}, context, kubectl)).toEqual(found);
  });
});

describe('classifyKubectlFailure()', () => {
  test.each([
    { name: 'a denial by RBAC', stderr: forbidden('ci'), outcome: 'no-access' },
    { name: 'a lost login', stderr: forbidden('system:anonymous'), outcome: 'failed' },
    { name: 'a proxy that refuses', stderr: 'Unable to connect to the server: Forbidden', outcome: 'failed' },
    {
      name: 'an expired login',
      stderr: 'error: You must be logged in to the server (Unauthorized)',
      outcome: 'failed',
    },
    { name: 'a timeout', stderr: '', outcome: 'failed' },
    { name: 'a missing binding', stderr: 'Error from server (NotFound): not found', outcome: 'not-found' },
  ])('reports $outcome for $name', ({ stderr, outcome }) => {
    expect(classifyKubectlFailure(stderr)).toMatchObject({ outcome });
  });
});

describe('parseKubectlOutput()', () => {
  test('returns the holders and the secrets that open once', () => {
    expect(parseKubectlOutput(json)).toEqual(found);
  });

  test.each([
    '',
    '<html>Sign in</html>',
    'null',
    '{"spec":{}}',
    '{"spec":{"keyHeldBy":"Other"}}',
    '{"spec":{"keyHeldBy":"Pod","keepers":[{}]}}',
  ])('reports a failure for %j', (output) => {
    expect(parseKubectlOutput(output)).toMatchObject({ outcome: 'failed' });
  });
});

describe('lookUpInPod()', () => {
  test('returns the binding when the ServiceAccount can read it', async () => {
    expect(await lookUpInPod(async () => json)).toEqual(found);
  });

  test.each([429, 503])('reports a failure when the API server returns %i', async (status) => {
    const error = new Error(`Cannot read the path of the cluster: the API server returned ${status}`);
    expect(await lookUpInPod(() => Promise.reject(error))).toMatchObject({ outcome: 'failed' });
  });

  test('reports no access when the read fails or finds nothing', async () => {
    expect(await lookUpInPod(() => Promise.reject(new Error('denied')))).toMatchObject({ outcome: 'no-access' });
    expect(await lookUpInPod(async () => undefined)).toMatchObject({ outcome: 'no-access' });
  });
});
