import { describe, expect, test } from '@jest/globals';
import { agentImageDigest, podOf, reviewedPod } from '@letterlock/core/testing';
import { agentStartupCommand } from '@letterlock/protocol';
import type { Loose } from './check-agent.ts';
import { isKeyLogged, isKeptBy, isWriterListed, judgePod } from './judge-pod.ts';

const writer = 'A'.repeat(43);
const binding = {
  spec: {
    keyHeldBy: 'Pod',
    keepers: [{ name: 'keeper', thumbprint: 'K' }],
    workload: { serviceAccountNames: ['orders'], podSelector: { matchLabels: { app: 'orders' } } },
    writers: { identities: [{ name: 'anna', thumbprint: writer, secrets: ['db'], notAfter: '2026-01-02T00:00:00Z' }] },
  },
} as const;
const request = {
  pod: { uid: reviewedPod.podUid, name: reviewedPod.podName, serviceAccount: reviewedPod.serviceAccount },
};

type Container = Loose & { readonly name: string };
type Spec = Loose & { readonly initContainers: readonly Container[]; readonly volumes: readonly Container[] };

const sound = podOf({ metadata: { labels: { app: 'orders' } } });
const spec = sound['spec'] as Spec;
const [agent] = spec.initContainers;
const withSpec = (change: object): Loose => ({ ...sound, spec: { ...spec, ...change } });
/** The pod as the service injects it, but for these members of the agent's container. */
const withAgent = (change: object = {}): Loose =>
  withSpec({
    initContainers: [{ ...agent, startupProbe: { exec: { command: [...agentStartupCommand] } }, ...change }],
  });
const pod = withAgent();
const judge = (change: object = {}) => judgePod({ request, binding, pod, images: [agentImageDigest], ...change });
const variables = agent!['env'] as readonly object[];
const mounts = agent!['volumeMounts'] as readonly object[];
const security = agent!['securityContext'] as object;

describe('judgePod()', () => {
  test('finds nothing against a pod with the agent that the service injects', () => {
    expect(judge()).toBeUndefined();
  });

  test('leaves to other webhooks what they add to every container', () => {
    const env = [...variables, { name: 'HTTPS_PROXY', value: 'http://proxy' }];
    const volumeMounts = [...mounts, { name: 'certificates', mountPath: '/mnt/certificates' }];
    expect(judge({ pod: withAgent({ env, volumeMounts }) })).toBeUndefined();
  });

  test.each([
    { name: 'that is not there', pod: undefined, reason: 'pod_gone' },
    { name: 'whose name another one has', pod: { ...pod, metadata: { uid: 'x' } }, reason: 'pod_gone' },
    {
      name: 'that is ending',
      pod: { ...pod, metadata: { ...(pod['metadata'] as object), deletionTimestamp: 'x' } },
      reason: 'pod_gone',
    },
    { name: 'that has ended', pod: { ...pod, status: { phase: 'Succeeded' } }, reason: 'pod_gone' },
    {
      name: 'with other labels',
      pod: { ...pod, metadata: { uid: reviewedPod.podUid, labels: { app: 'other' } } },
      reason: 'pod_not_selected',
    },
    {
      name: 'of another ServiceAccount',
      pod: { ...pod, spec: { ...(pod['spec'] as object), serviceAccountName: 'other' } },
      reason: 'pod_not_selected',
    },
    { name: 'without an agent', pod: withSpec({ initContainers: [] }), reason: 'agent_changed' },
    { name: 'with two of them', pod: withSpec({ initContainers: [agent, agent] }), reason: 'agent_changed' },
    {
      name: 'that shares its processes',
      pod: { ...pod, spec: { ...(pod['spec'] as object), shareProcessNamespace: true } },
      reason: 'agent_changed',
    },
    {
      name: 'whose agent somebody debugs',
      pod: {
        ...pod,
        spec: { ...(pod['spec'] as object), ephemeralContainers: [{ targetContainerName: 'letterlock-agent' }] },
      },
      reason: 'agent_changed',
    },
    {
      name: 'whose secrets lie elsewhere than in memory',
      pod: {
        ...pod,
        spec: {
          ...(pod['spec'] as object),
          volumes: spec.volumes.map((each) =>
            each.name === 'letterlock-secrets' ? { name: each.name, nfs: {} } : each,
          ),
        },
      },
      reason: 'agent_changed',
    },
    ...[
      { name: 'with a command', change: { command: ['/bin/sh'] } },
      { name: 'with arguments', change: { args: ['x'] } },
      { name: 'with a hook', change: { lifecycle: { postStart: {} } } },
      { name: 'with variables of a ConfigMap', change: { envFrom: [{}] } },
      {
        name: 'with a variable that Node reads',
        change: { env: [...variables, { name: 'NODE_OPTIONS', value: 'x' }] },
      },
      { name: 'with another probe', change: { startupProbe: { exec: { command: ['/nodejs/bin/node', '-e', 'x'] } } } },
      { name: 'with a probe over the network', change: { startupProbe: { httpGet: {} } } },
      { name: 'with its files elsewhere', change: { volumeMounts: [{ name: 'letterlock-secrets', mountPath: '/x' }] } },
      {
        name: 'with a volume over its program',
        change: { volumeMounts: [...mounts, { name: 'x', mountPath: '/app' }] },
      },
      { name: 'that shows a file at its end', change: { terminationMessagePath: '/run/letterlock/db/password' } },
      { name: 'with a device', change: { resources: { claims: [{ name: 'x' }] } } },
      { name: 'with more rights', change: { securityContext: { ...security, privileged: true } } },
      {
        name: 'with a capability',
        change: { securityContext: { ...security, capabilities: { add: ['SYS_PTRACE'] } } },
      },
      {
        name: 'whose calls somebody hears',
        change: { securityContext: { ...security, seccompProfile: { type: 'Localhost' } } },
      },
      { name: 'that is not confined', change: { securityContext: undefined } },
    ].map(({ name, change }) => ({ name: `with an agent ${name}`, pod: withAgent(change), reason: 'agent_changed' })),
  ])('refuses a pod $name', ({ pod: changed, reason }) => {
    expect(judge({ pod: changed })).toMatchObject({ reason });
  });

  test.each([
    { name: 'another image', change: { images: [`sha256:${'0'.repeat(64)}`] } },
    { name: 'an image that nobody has said yet', change: { pod: { ...pod, status: { phase: 'Pending' } } } },
  ])('refuses an agent with $name', ({ change }) => {
    expect(judge(change)).toMatchObject({ reason: 'agent_image' });
  });
});

describe('isKeyLogged()', () => {
  const key = 'B'.repeat(43);
  test.each([
    { name: 'as it enrolled', line: { msg: 'Enrolled', key }, isLogged: true },
    { name: 'as it renewed', line: { msg: 'Renewed the certificate', key }, isLogged: true },
    { name: 'of another key', line: { msg: 'Enrolled', key: writer }, isLogged: false },
    { name: 'with another sentence', line: { msg: 'Refused', key }, isLogged: false },
    { name: 'with the key in a text', line: { msg: 'Enrolled', reason: `"key":"${key}"` }, isLogged: false },
    { name: 'with the line in a text', line: { msg: JSON.stringify({ msg: 'Enrolled', key }) }, isLogged: false },
  ])('takes a line $name for what it is', ({ line, isLogged }) => {
    expect(isKeyLogged(`not JSON\n{"\n${JSON.stringify(line)}\n`, key)).toBe(isLogged);
  });
});

describe('isWriterListed()', () => {
  const at = Date.parse('2026-01-01') / 1000;
  const accounts = { spec: { writers: { serviceAccounts: [{ name: 'deployer', secrets: ['db'] }] } } };
  test.each([
    { name: 'an identity of the list', isListed: true },
    { name: 'the same once its time was over', change: { at: at + 2 * 86_400 }, isListed: false },
    { name: 'the same for another secret', secret: 'api', isListed: false },
    { name: 'somebody else', change: { id: 'x' }, isListed: false },
    { name: 'anybody where pods write, whose keys nobody lists', change: { id: 'x' }, of: accounts, isListed: true },
  ])('takes $name for what it is', ({ change = {}, secret = 'db', of = binding, isListed }) => {
    expect(isWriterListed(of, secret, { id: writer, at, ...change })).toBe(isListed);
  });
});

test.each([
  { name: 'a keeper of it', of: binding, id: 'K', isKeeper: true },
  { name: 'somebody else', of: binding, id: 'x', isKeeper: false },
  { name: 'anybody once it is gone', of: undefined, id: 'K', isKeeper: false },
  { name: 'a reader', of: { spec: { ...binding.spec, keyHeldBy: 'Reader' } }, id: 'K', isKeeper: false },
])('isKeptBy() tells $name', ({ of, id, isKeeper }) => {
  expect(isKeptBy(of, id)).toBe(isKeeper);
});
