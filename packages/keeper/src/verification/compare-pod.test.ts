import { describe, expect, test } from '@jest/globals';
import { admitRestrictedV2, injectedPod, makePod, neighbours, storedPod } from '@letterlock/core/testing';
import type { Loose } from './check-agent.ts';
import { changeOfPod } from './compare-pod.ts';

type Pod = ReturnType<typeof makePod>;
type Container = Pod['spec']['containers'][number];
type Change = (container: Loose) => object;

const digest = `@sha256:${'0'.repeat(64)}`;
const exec = { command: ['/check'] };
const app = {
  name: 'app',
  image: 'registry.example/app:1',
  command: ['/app'],
  env: [
    { name: 'DB', value: 'db.example' },
    { name: 'USER', value: 'orders' },
    { name: 'NO_PROXY', value: '.svc' },
  ],
  lifecycle: { preStop: { exec } },
  livenessProbe: { exec },
  readinessProbe: { httpGet: { path: '/', port: 80 } },
  securityContext: { capabilities: { drop: ['ALL'], add: ['NET_BIND_SERVICE'] } },
  terminationMessagePath: '/dev/termination-log',
  terminationMessagePolicy: 'File',
  volumeMounts: [
    { name: 'work', mountPath: '/work' },
    { name: 'data', mountPath: '/data' },
    { name: 'work', mountPath: '/tmp', subPath: 'tmp' },
  ],
} as Container;
const migrate = { name: 'migrate', image: `registry.example/migrate${digest}` } as Container;
const volumes = [{ name: 'work', emptyDir: {} }] as unknown as NonNullable<Pod['spec']['volumes']>;
const template = makePod({
  labels: { app: 'orders' },
  annotations: { 'env-PASSWORD': 'orders-db/db#password', writer: 'true' },
  spec: { containers: [app], initContainers: [migrate], volumes },
});
const binding = { spec: { workload: { podSelector: { matchLabels: { app: 'orders' } } } } };

/** As a StatefulSet makes it. */
const made = {
  ...template,
  metadata: { ...template.metadata, name: 'orders-0' },
  spec: {
    ...template.spec,
    volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data-orders-0' } }, ...volumes],
  },
} as unknown as Pod;
const inject = (pod: Pod): Pod => injectedPod(pod, { hasFileVariables: true });
const pod = storedPod(inject(made));
const compare = (changed: unknown, change: object = {}): string | undefined =>
  changeOfPod({ pod: changed as Loose, template, binding, ...change });

const withSpec = (change: object): unknown => ({ ...pod, spec: { ...pod.spec, ...change } });
/** The pod with a member of its application changed. */
const withApp = (change: Change): unknown =>
  withSpec({
    containers: pod.spec.containers.map((container) => ({ ...container, ...change(container as unknown as Loose) })),
  });
const withContainer = (container: object, ...others: readonly object[]): unknown =>
  withSpec({
    containers: [...pod.spec.containers, { name: 'other', image: 'x', ...container }],
    volumes: [...(pod.spec.volumes ?? []), ...others],
  });
const listOf = (value: unknown): readonly object[] => value as readonly object[];
const addVariable =
  (name: string, value: object): Change =>
  ({ env }) => ({ env: [...listOf(env), { name, ...value }] });
const addMount =
  (name: string, mountPath: string): Change =>
  ({ volumeMounts }) => ({ volumeMounts: [...listOf(volumeMounts), { name, mountPath }] });

describe('changeOfPod()', () => {
  test('finds nothing in a pod that was injected and stored', () => {
    expect(compare(pod)).toBeUndefined();
  });

  const { openTelemetryNode, datadogInjector, dynatraceOneAgent, ...harmless } = neighbours;
  test.each(Object.entries(harmless))('leaves what %s adds, before the agent and after it', (_, mutate) => {
    expect(compare(storedPod(mutate(inject(made))))).toBeUndefined();
    expect(compare(storedPod(inject(mutate(made))))).toBeUndefined();
  });

  test.each([
    { mutate: openTelemetryNode, change: 'mount of opentelemetry-auto-instrumentation-nodejs' },
    { mutate: datadogInjector, change: 'mount of datadog-auto-instrumentation-etc at /etc/ld.so.preload' },
    { mutate: dynatraceOneAgent, change: 'variable LD_PRELOAD' },
  ])('names the $change of others, which runs in the application', ({ mutate, change }) => {
    expect(compare(mutate(pod))).toContain(change);
  });

  test.each([
    { name: 'what OpenShift gives', changed: admitRestrictedV2(pod).pod },
    {
      name: 'an image by its digest from a mirror',
      changed: withSpec({
        initContainers: pod.spec.initContainers!.map((each) =>
          each.name === 'migrate' ? { ...each, image: `mirror.example/copy${digest}` } : each,
        ),
      }),
    },
    {
      name: 'a probe that a mesh answers',
      changed: withApp(() => ({ readinessProbe: { httpGet: { path: '/app-health/app/readyz', port: 15_020 } } })),
    },
    {
      name: 'the index of a Job',
      changed: withApp(
        addVariable('JOB_COMPLETION_INDEX', {
          valueFrom: { fieldRef: { fieldPath: "metadata.labels['batch.kubernetes.io/job-completion-index']" } },
        }),
      ),
    },
    {
      name: 'what tells Datadog whose data it gets',
      changed: withApp(addVariable('DD_EXTERNAL_ENV', { value: 'it-false,cn-app,pu-$(DD_INTERNAL_POD_UID)' })),
    },
    { name: 'a resize', changed: withApp(() => ({ resources: { limits: { cpu: '4' } } })) },
    { name: 'more names that resolvers try', changed: withSpec({ dnsConfig: { options: [{ name: 'ndots' }] } }) },
    {
      name: 'a container with a volume of its own',
      changed: withContainer({ volumeMounts: [{ name: 'own' }] }, { name: 'own', emptyDir: {} }),
    },
    {
      name: 'a mesh that redirects traffic',
      changed: withContainer({ securityContext: { capabilities: { add: ['NET_ADMIN'] } } }),
    },
    {
      name: 'a debugger in a process namespace of its own',
      changed: withSpec({
        ephemeralContainers: [{ name: 'debugger', securityContext: { capabilities: { add: ['SYS_PTRACE'] } } }],
      }),
    },
    {
      name: 'a debugger that has ended',
      changed: {
        ...(withSpec({ ephemeralContainers: [{ name: 'debugger', targetContainerName: 'app' }] }) as object),
        status: { ephemeralContainerStatuses: [{ name: 'debugger', state: { terminated: {} } }] },
      },
    },
  ])('leaves $name', ({ changed }) => {
    expect(compare(changed)).toBeUndefined();
  });

  test.each([
    { change: 'serviceAccountName', changed: withSpec({ serviceAccountName: 'other' }) },
    { change: 'hostAliases', changed: withSpec({ hostAliases: [{}] }) },
    { change: 'dnsPolicy', changed: withSpec({ dnsPolicy: 'None' }) },
    { change: 'dnsConfig', changed: withSpec({ dnsConfig: { nameservers: ['192.0.2.1'] } }) },
    { change: 'dnsConfig', changed: withSpec({ dnsConfig: { searches: ['x.example'] } }) },
    { change: 'container app is missing', changed: withSpec({ containers: [] }) },
    {
      change: 'container migrate: image',
      changed: withSpec({
        initContainers: pod.spec.initContainers!.map((each) =>
          each.name === 'migrate' ? { ...each, image: `registry.example/migrate@sha256:${'1'.repeat(64)}` } : each,
        ),
      }),
    },
    {
      change: 'volume work',
      changed: withSpec({
        volumes: pod.spec.volumes!.map((each) => (each.name === 'work' ? { name: 'work', configMap: {} } : each)),
      }),
    },
    {
      change: 'volume data',
      changed: withSpec({
        volumes: pod.spec.volumes!.map((each) =>
          each.name === 'data' ? { name: 'data', persistentVolumeClaim: { claimName: 'x' } } : each,
        ),
      }),
    },
  ])('names a changed pod: $change', ({ change, changed }) => {
    expect(compare(changed)).toBe(change);
  });

  test('wants the template’s own labels to be selected, and not those of the pod', () => {
    const other = { ...template, metadata: { ...template.metadata, labels: { app: 'other' } } };
    expect(compare(pod, { template: other })).toBe('labels');
    const podSelector = { matchLabels: { 'apps.kubernetes.io/pod-index': '0' } };
    const labelled = { ...pod, metadata: { ...pod.metadata, labels: podSelector.matchLabels } };
    expect(compare(labelled, { binding: { spec: { workload: { podSelector } } } })).toBeUndefined();
  });

  test.each<{ readonly change: string; readonly to: Change }>([
    { change: 'image', to: () => ({ image: 'registry.example/app:2' }) },
    { change: 'image', to: () => ({ image: `registry.example/app:1${digest}` }) },
    { change: 'command', to: () => ({ command: ['/bin/sh'] }) },
    { change: 'args', to: () => ({ args: ['x'] }) },
    { change: 'workingDir', to: () => ({ workingDir: '/run/letterlock' }) },
    { change: 'envFrom', to: () => ({ envFrom: [{}] }) },
    { change: 'terminationMessagePath', to: () => ({ terminationMessagePath: '/run/letterlock/db/password' }) },
    { change: 'terminationMessagePolicy', to: () => ({ terminationMessagePolicy: 'FallbackToLogsOnError' }) },
    { change: 'lifecycle', to: () => ({ lifecycle: { preStop: { exec }, postStart: { exec } } }) },
    { change: 'lifecycle', to: () => ({ lifecycle: { preStop: { exec: { command: ['x'] } } } }) },
    { change: 'livenessProbe', to: () => ({ livenessProbe: { exec: { command: ['x'] } } }) },
    { change: 'readinessProbe', to: () => ({ readinessProbe: { exec } }) },
    { change: 'startupProbe', to: () => ({ startupProbe: { exec } }) },
    { change: 'claims', to: () => ({ resources: { claims: [{ name: 'x' }] } }) },
    {
      change: 'securityContext.privileged',
      to: () => ({ securityContext: { ...(app['securityContext'] as object), privileged: true } }),
    },
    {
      change: 'securityContext.capabilities',
      to: () => ({ securityContext: { capabilities: { drop: ['ALL'], add: ['SYS_PTRACE'] } } }),
    },
    { change: 'securityContext.capabilities', to: () => ({ securityContext: {} }) },
    {
      change: 'securityContext.runAsUser',
      to: () => ({ securityContext: { ...(app['securityContext'] as object), runAsUser: 0 } }),
    },
    { change: 'variable JAVA_TOOL_OPTIONS', to: addVariable('JAVA_TOOL_OPTIONS', { value: 'x' }) },
    {
      change: 'variable DB',
      to: ({ env }) => ({
        env: listOf(env).map((each) => ('name' in each && each.name === 'DB' ? { ...each, value: 'x' } : each)),
      }),
    },
    { change: 'variable DB', to: addVariable('DB', { value: 'x' }) },
    { change: 'variable DB', to: () => ({ env: [] }) },
    {
      change: 'variable HTTPS_PROXY',
      to: addVariable('HTTPS_PROXY', { value: 'http://$(PASSWORD).example' }),
    },
    {
      change: 'variable HTTPS_PROXY',
      to: addVariable('HTTPS_PROXY', { valueFrom: { fileKeyRef: { volumeName: 'letterlock-secrets' } } }),
    },
    {
      change: 'variable AWS_WEB_IDENTITY_TOKEN_FILE',
      to: addVariable('AWS_WEB_IDENTITY_TOKEN_FILE', { value: '/run/letterlock/db/password' }),
    },
    { change: 'mount of work at /app', to: addMount('work', '/app') },
    { change: 'mount of data at /tmp', to: addMount('data', '/tmp') },
    { change: 'mount of work at /var/run/datadog', to: addMount('work', '/var/run/datadog') },
    { change: 'mount of work at /var/run/secrets/azure/tokens', to: addMount('work', '/var/run/secrets/azure/tokens') },
    { change: 'mount of letterlock-secrets at /srv/www', to: addMount('letterlock-secrets', '/srv/www') },
    { change: 'mount of letterlock-writer at /srv/www', to: addMount('letterlock-writer', '/srv/www') },
    {
      change: 'mount of letterlock-enrolment at /var/run/secrets/azure/tokens',
      to: addMount('letterlock-enrolment', '/var/run/secrets/azure/tokens'),
    },
    { change: 'mount of work at /work', to: () => ({ volumeMounts: [] }) },
  ])('names a changed application: $change', ({ change, to }) => {
    expect(compare(withApp(to))).toBe(`container app: ${change}`);
  });

  test.each([
    { name: 'a place that the binding names', delivery: { mountPath: '/etc/secrets' }, mountPath: '/etc/secrets' },
    { name: 'a place that the pod names', annotations: { 'mount-path': '/etc/own' }, mountPath: '/etc/own' },
    {
      name: 'another place than the pod names',
      annotations: { 'mount-path': '/etc/own' },
      delivery: { mountPath: '/etc/secrets' },
      mountPath: '/etc/secrets',
      change: 'mount of letterlock-secrets at /etc/secrets',
    },
    {
      name: 'a container that the binding does not list',
      delivery: { containers: ['migrate'] },
      mountPath: '/run/letterlock',
      change: 'mount of letterlock-secrets at /run/letterlock',
    },
    {
      name: 'a container that the pod does not list',
      annotations: { containers: 'migrate, x' },
      mountPath: '/run/letterlock',
      change: 'mount of letterlock-secrets at /run/letterlock',
    },
    { name: 'a container that the pod lists', annotations: { containers: 'x, app' }, mountPath: '/run/letterlock' },
  ])('knows files in $name', ({ annotations = {}, delivery = {}, mountPath, change }) => {
    const written = makePod({ annotations });
    const volumeMounts = [{ name: 'letterlock-secrets', mountPath, readOnly: true }];
    const shown = {
      ...written,
      spec: { ...written.spec, containers: [{ ...written.spec.containers[0]!, volumeMounts }] },
    };
    const found = compare(shown, { template: written, binding: { spec: { delivery } } });
    expect(found).toBe(change && `container app: ${change}`);
  });

  test.each([
    { change: 'volume letterlock-secrets', changed: withContainer({ volumeMounts: [{ name: 'letterlock-secrets' }] }) },
    {
      change: 'volume letterlock-enrolment',
      changed: withContainer({ volumeMounts: [{ name: 'letterlock-enrolment' }] }),
    },
    {
      change: 'volume letterlock-secrets',
      changed: withContainer({ env: [{ valueFrom: { fileKeyRef: { volumeName: 'letterlock-secrets' } } }] }),
    },
    { change: 'volume work', changed: withContainer({ volumeMounts: [{ name: 'work' }] }) },
    { change: 'volume data', changed: withContainer({ volumeDevices: [{ name: 'data' }] }) },
    {
      change: 'volume kubelet',
      changed: withContainer(
        { volumeMounts: [{ name: 'kubelet' }] },
        { name: 'kubelet', hostPath: { path: '/var/lib/kubelet' } },
      ),
    },
    { change: 'securityContext.privileged', changed: withContainer({ securityContext: { privileged: true } }) },
    {
      change: 'securityContext.capabilities',
      changed: withContainer({ securityContext: { capabilities: { add: ['NET_ADMIN', 'SYS_ADMIN'] } } }),
    },
    {
      change: 'targetContainerName',
      changed: withSpec({ ephemeralContainers: [{ name: 'other', targetContainerName: 'app' }] }),
    },
  ])('names what a container that was added reaches: $change', ({ change, changed }) => {
    expect(compare(changed)).toBe(`container other, which is not in the template: ${change}`);
  });

  test('lets Istio fill in the container that its users write for it', () => {
    const proxy = { name: 'istio-proxy', image: 'auto' };
    const written = { ...template, spec: { ...template.spec, containers: [app, proxy] } };
    expect(compare(neighbours.istioClassic(pod), { template: written })).toBeUndefined();
    const reaching = { name: 'istio-proxy', image: 'x', volumeMounts: [{ name: 'letterlock-secrets' }] };
    const changed = withSpec({ containers: [...pod.spec.containers, reaching] });
    expect(compare(changed, { template: written })).toContain('volume letterlock-secrets');
  });
});
