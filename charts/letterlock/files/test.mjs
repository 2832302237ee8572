/**
 * The script that `helm test` runs in the cluster. It checks that each admission policy rejects a request, and that the
 * webhook responds. It must never change anything, and must fail if a check could not be run.
 * @module
 */
import { readFileSync } from 'node:fs';
import { request } from 'node:https';

const {
  TEST_GUARDS,
  TEST_TRUST_DOMAIN,
  TEST_SERVER_ACCOUNT,
  TEST_WEBHOOK,
  KUBERNETES_SERVICE_HOST,
  KUBERNETES_SERVICE_PORT,
} = process.env;
const account = '/var/run/secrets/kubernetes.io/serviceaccount';
const namespace = readFileSync(`${account}/namespace`, 'utf8');
const api = {
  host: KUBERNETES_SERVICE_HOST,
  port: KUBERNETES_SERVICE_PORT,
  ca: readFileSync(`${account}/ca.crt`),
};
const ownToken = readFileSync(`${account}/token`, 'utf8');

/** Sends a JSON request, and returns the response's status and text. */
function send(options, body) {
  return new Promise((resolve, reject) => {
    const sent = request({ method: 'POST', timeout: 10_000, ...options }, (response) => {
      let text = '';
      response.setEncoding('utf8');
      response.on('data', (part) => (text += part));
      response.on('end', () => resolve({ status: response.statusCode, text }));
    });
    sent.on('timeout', () => sent.destroy(new Error('no response within 10 s')));
    sent.on('error', reject);
    sent.end(body === undefined ? '' : JSON.stringify(body));
  });
}

const callApi = (method, type, path, body, group = 'api/v1', token = ownToken) =>
  send(
    {
      ...api,
      method,
      path: `/${group}/namespaces/${namespace}/${path}`,
      headers: { authorization: `Bearer ${token}`, 'content-type': type },
    },
    body,
  );
const create = (path, body) => callApi('POST', 'application/json', path, body);
const patch = (path, change) =>
  callApi('PATCH', 'application/strategic-merge-patch+json', `${path}?dryRun=All`, change);
const mint = (audience, of = 'letterlock-test') =>
  create(`serviceaccounts/${of}/token`, {
    apiVersion: 'authentication.k8s.io/v1',
    kind: 'TokenRequest',
    spec: { audiences: [audience] },
  });
const container = {
  name: 'test',
  image: 'letterlock-test:none',
  securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
};
const pod = (spec) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { generateName: 'letterlock-test-' },
  spec: {
    securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
    containers: [container],
    ...spec,
  },
});
const volume = (audience) => [
  { name: 'token', projected: { sources: [{ serviceAccountToken: { audience, path: 'token' } }] } },
];

/** The requests that must be rejected, each with the name of the policy that must reject it. */
const guarded = [
  {
    guard: 'letterlock-token',
    what: 'a token for enrolment',
    attempt: () => mint(`letterlock-enrol:${TEST_TRUST_DOMAIN}`),
  },
  {
    guard: 'letterlock-token',
    what: 'a token for writing',
    attempt: () => mint(`letterlock-write:${TEST_TRUST_DOMAIN}`),
  },
  {
    guard: 'letterlock-boot-token',
    what: 'a boot token',
    attempt: () => mint(`letterlock-boot:${TEST_TRUST_DOMAIN}:none`),
  },
  {
    guard: 'letterlock-server-token',
    what: 'a token of the server',
    attempt: () => mint('letterlock-test', TEST_SERVER_ACCOUNT),
  },
  {
    guard: 'letterlock-server-secrets',
    what: 'a Secret with a token of the server',
    attempt: () =>
      create('secrets?dryRun=All', {
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: {
          generateName: 'letterlock-test-',
          annotations: { 'kubernetes.io/service-account.name': TEST_SERVER_ACCOUNT },
        },
        type: 'kubernetes.io/service-account-token',
      }),
  },
  {
    guard: 'letterlock-exec',
    what: 'running a command in a server pod',
    // This pod does not exist, but admission runs before the API server looks it up.
    attempt: () => create('pods/letterlock-server-test/exec?command=true&stdout=true'),
  },
  {
    guard: 'letterlock-live-edit',
    what: 'adding a letterlock.dev annotation to a running pod',
    attempt: () => patch('pods/letterlock-test', { metadata: { annotations: { 'letterlock.dev/test': 'true' } } }),
  },
  {
    guard: 'letterlock-debug',
    what: 'an ephemeral container in a server pod',
    attempt: () =>
      patch('pods/letterlock-server-0/ephemeralcontainers', { spec: { ephemeralContainers: [container] } }),
  },
  {
    guard: 'letterlock-shape',
    what: 'a boot token in a volume',
    attempt: () => create('pods?dryRun=All', pod({ volumes: volume(`letterlock-boot:${TEST_TRUST_DOMAIN}`) })),
  },
  {
    guard: 'letterlock-server-pods',
    what: "a pod with the server's ServiceAccount",
    attempt: () => create('pods?dryRun=All', pod({ serviceAccountName: TEST_SERVER_ACCOUNT })),
  },
  {
    guard: 'letterlock-server-deletes',
    what: 'deleting a running pod',
    attempt: () => callApi('DELETE', 'application/json', 'pods/letterlock-test?dryRun=All'),
  },
  {
    guard: 'letterlock-server-rollout',
    what: "a change to the servers' pod template by the service",
    attempt: () => {
      const change = { spec: { template: { metadata: { annotations: { 'letterlock.dev/test': 'true' } } } } };
      const path = 'statefulsets/letterlock-server?dryRun=All';
      return callApi('PATCH', 'application/merge-patch+json', path, change, 'apis/apps/v1');
    },
  },
  {
    guard: 'letterlock-binding',
    what: 'a binding created by the service',
    attempt: () => {
      const apiVersion = 'letterlock.dev/v1alpha1';
      const spec = { workload: { serviceAccountNames: ['test'] }, secrets: [{ name: 'test', keys: ['test'] }] };
      const binding = { apiVersion, kind: 'SecretBinding', metadata: { name: 'letterlock-test' }, spec };
      return callApi('POST', 'application/json', 'secretbindings?dryRun=All', binding, `apis/${apiVersion}`);
    },
  },
  {
    guard: 'letterlock-publish',
    what: 'publishing by someone who may not read Secrets',
    attempt: () => {
      const apiVersion = 'letterlock.dev/v1alpha1';
      const spec = { secrets: [{ name: 'test', keys: ['test'], asSecret: { name: 'test', publish: true } }] };
      const binding = { apiVersion, kind: 'SecretBinding', metadata: { name: 'letterlock-test-publish' }, spec };
      return callApi('POST', 'application/json', 'secretbindings?dryRun=All', binding, `apis/${apiVersion}`);
    },
  },
  {
    guard: 'letterlock-share',
    what: 'sharing values by someone who may not create pods',
    attempt: async () => {
      const minted = await create('serviceaccounts/letterlock-test-editor/token', {
        apiVersion: 'authentication.k8s.io/v1',
        kind: 'TokenRequest',
        spec: { expirationSeconds: 600 },
      });
      if (minted.status !== 201) return minted;
      const { token } = JSON.parse(minted.text).status;
      const apiVersion = 'letterlock.dev/v1alpha1';
      const workload = { serviceAccountNames: ['test'], shareEarlierValuesWith: ['test'] };
      const spec = { workload, secrets: [{ name: 'test', keys: ['test'] }] };
      const binding = { apiVersion, kind: 'SecretBinding', metadata: { name: 'letterlock-test' }, spec };
      return callApi('POST', 'application/json', 'secretbindings?dryRun=All', binding, `apis/${apiVersion}`, token);
    },
  },
  {
    guard: 'letterlock-trust',
    what: 'a trust bundle',
    attempt: () =>
      create('configmaps?dryRun=All', { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'letterlock-trust' } }),
  },
];

let failed = 0;
function report(isOk, line) {
  if (!isOk) failed += 1;
  console.log(`${isOk ? 'ok' : 'not ok'} - ${line}`);
}

for (const { guard, what, attempt } of TEST_GUARDS === 'true' ? guarded : []) {
  const { status, text } = await attempt();
  const isRefused = (status === 422 || status === 403) && text.includes(`'${guard}'`);
  report(
    isRefused,
    isRefused ? `${guard} refuses ${what}` : `${guard}: ${what} was not rejected by this policy (status ${status})`,
  );
}
if (TEST_WEBHOOK !== undefined) {
  const review = {
    apiVersion: 'admission.k8s.io/v1',
    kind: 'AdmissionReview',
    request: {
      uid: 'test',
      kind: { group: '', version: 'v1', kind: 'Pod' },
      resource: { group: '', version: 'v1', resource: 'pods' },
      namespace: 'default',
      operation: 'CREATE',
      object: pod({}),
    },
  };
  try {
    const options = {
      host: TEST_WEBHOOK,
      port: 443,
      path: '/v1/admission/pod',
      headers: { 'content-type': 'application/json' },
    };
    // This only checks that the webhook responds. The API server is the one that verifies its certificate.
    const { status, text } = await send({ ...options, rejectUnauthorized: false }, review);
    report(status === 200 && text.includes('"uid":"test"'), `the webhook responds: ${status}`);
  } catch (error) {
    report(false, `the webhook does not respond: ${error.message}`);
  }
}
process.exitCode = failed === 0 ? 0 : 1;
