/** Tests the chart's validation, warnings and rendered objects. @module */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from '@jest/globals';
import { parse } from 'yaml';
import { chartFolder, renderChart, runHelm } from './helm.ts';
import { renderAgentSettings, renderConfiguration, render, type KubernetesObject } from './render.ts';
import { certificatePermissions, cleanUpPermissions, permissions, type Permission } from './permissions.ts';
import { listValues, readValuesSchema } from './values.ts';
import { minimalValues, unsealer, valuesSets } from './values-sets.ts';

const [one] = minimalValues.init.certificates;
const durable = { ...valuesSets['durable'] };
const noMatch = 'does not match pattern';
const agentDigest = `sha256:${'d'.repeat(64)}`;

/** Returns the output of a dry-run installation, including the notes. */
function renderNotes(values: object): string {
  const args = ['install', 'letterlock', chartFolder, '--dry-run=client', '--values', '-'];
  return runHelm(args, JSON.stringify(values)).stdout;
}

describe('values', () => {
  test.each<readonly [name: string, change: object, message: string]>([
    ['an unknown key', { replica: 1 }, "additional properties 'replica' not allowed"],
    ['an unknown nested key', { etcd: { endpoint: [] } }, "additional properties 'endpoint' not allowed"],
    ['a webhook port that the API uses', { webhook: { port: 9443 } }, 'webhook.port is 9443'],
    ['platform digests without a digest', { image: { platformDigests: [agentDigest] } }, 'need image.digest too'],
    ['a mode that does not exist', { mode: 'ha' }, "/mode': value must be one of"],
    [
      'an etcd endpoint without TLS',
      { ...durable, etcd: { mode: 'external', endpoints: ['http://etcd:2379'] } },
      noMatch,
    ],
    [
      'a private key instead of a certificate',
      { init: { certificates: [one.replaceAll('CERTIFICATE', 'PRIVATE KEY')] } },
      noMatch,
    ],
    ['no certificate', { init: undefined }, 'init.certificates: need the certificates of at least two admins'],
    ['one certificate', { init: { certificates: [one] } }, 'init.certificates: got 1'],
    [
      'a threshold above the number of certificates',
      { init: { ...minimalValues.init, threshold: 3 } },
      'init.threshold: got 3',
    ],
    ['two replicas in transient mode', { replicas: 2 }, 'replicas: got 2, need 1 in transient mode'],
    ['a malformed server image digest', { ...durable, attest: { images: ['sha256:abc'] } }, noMatch],
    [
      'an external etcd without endpoints',
      { ...durable, etcd: { mode: 'external', tls: { secretName: 'x' } } },
      'etcd.endpoints',
    ],
    [
      'an external etcd without a certificate',
      { ...durable, etcd: { mode: 'external', endpoints: ['https://etcd:2379'] } },
      'etcd.tls.secretName',
    ],
    ['a public origin with a path', { publicOrigins: ['https://secrets.example.com/'] }, noMatch],
    ['a public origin without TLS', { publicOrigins: ['http://secrets.example.com'] }, noMatch],
    [
      'a public origin with the default port',
      { publicOrigins: ['https://secrets.example.com:443'] },
      'publicOrigins: got https://secrets.example.com:443, need it without the port',
    ],
    ['an audit sink without TLS', { audit: { sinks: ['http://collector.example'] } }, noMatch],
    ['an audit sink with a password', { audit: { sinks: ['https://me:secret@collector.example'] } }, noMatch],
    ['an audit sink with a relative path', { audit: { sinks: ['file:audit.jsonl'] } }, noMatch],
    [
      'a publisher without the admission policies',
      { publisher: { enabled: true }, policies: { enabled: false } },
      'publisher.enabled: need policies.enabled too',
    ],
    [
      "a publisher for Letterlock's own namespace",
      { publisher: { enabled: true, namespaces: ['letterlock-system'] } },
      'publisher.namespaces: got letterlock-system',
    ],
    [
      'a restore interval that is too short',
      { publisher: { enabled: true, restoreEvery: '1s' } },
      'publisher.restoreEvery: got 1s, need 5s to 1h',
    ],
    ['audit retention of less than a day', { audit: { keepFor: '12h' } }, 'audit.keepFor: got 12h, need 24h to 87600h'],
    ['a lifetime without a unit', { ca: { leafTTL: '120' } }, "/ca/leafTTL': '120' does not match pattern"],
    ['a lifetime in days', { ca: { authorityTTL: '90d' } }, "/ca/authorityTTL': '90d' does not match pattern"],
    ['a certificate lifetime that is too short', { ca: { leafTTL: '119s' } }, 'ca.leafTTL: got 119s, need 2m to 1h'],
    ['a certificate lifetime that is too long', { ca: { leafTTL: '1h1s' } }, 'ca.leafTTL: got 1h1s, need 2m to 1h'],
    ['an overlap that is too short', { ca: { overlap: '29s' } }, 'ca.overlap: got 29s, need 30s to 24h'],
    [
      'a CA lifetime that is too long',
      { ca: { authorityTTL: '8761h' } },
      'ca.authorityTTL: got 8761h, need at most 8760h',
    ],
    [
      'a CA renewal that starts too late',
      { ca: { renewBefore: '2h59m' } },
      'ca.renewBefore: got 10740s, need at least ca.overlap plus ca.leafTTL, 10800s',
    ],
    [
      'a CA that expires before the next one starts to sign',
      { ca: { authorityTTL: '4h59m', renewBefore: '3h' } },
      'ca.authorityTTL: got 4h59m, need at least ca.renewBefore plus ca.overlap, 18000s',
    ],
  ])('are rejected with %s', (_name, change, message) => {
    const { status, stderr } = renderChart(JSON.stringify({ ...minimalValues, ...change }));
    expect(stderr).toContain(message);
    expect(status).not.toBe(0);
  });

  test('may have one certificate if acceptSingleHolder is set', () => {
    const { status } = renderChart(JSON.stringify({ init: { certificates: [one], acceptSingleHolder: true } }));
    expect(status).toBe(0);
  });

  test("in values.yaml match the schema's defaults", () => {
    const values = parse(readFileSync(join(chartFolder, 'values.yaml'), 'utf8')) as object;
    const getValue = (key: string): unknown =>
      key.split('.').reduce<unknown>((object, part) => (object as Record<string, unknown>)[part], values);
    const rows = listValues(readValuesSchema());
    expect(rows.map(({ key }) => [key, getValue(key)])).toEqual(rows.map((row) => [row.key, row.default]));
  });

  test.each([
    { name: 'an ignored failure', webhook: { failurePolicy: 'Ignore' }, warning: 'webhook.failurePolicy is Ignore' },
    {
      name: 'an empty selector',
      webhook: { namespaceSelector: { matchExpressions: [] } },
      warning: 'webhook.namespaceSelector selects everything',
    },
  ])('cause a warning in the notes and on the webhook for $name', ({ webhook, warning }) => {
    expect(renderNotes({ ...minimalValues, webhook })).toMatch(new RegExp(`\nWARNING\n${warning}`));
    const configuration = render({ ...minimalValues, webhook }).find(
      ({ kind }) => kind === 'MutatingWebhookConfiguration',
    );
    expect(configuration?.metadata.annotations?.['letterlock.dev/warnings']).toContain(warning);
  });

  test.each([
    { name: 'transient', values: minimalValues },
    { name: 'durable', values: durable },
    { name: 'durable, with no digest of the server', values: { ...durable, attest: {} } },
  ])('cause no warning when the agent has a digest: $name', ({ name, values }) => {
    const notes = renderNotes({ ...values, agent: { image: { digest: agentDigest } } });
    expect(notes).toContain(`mode ${name.split(',')[0]}`);
    expect(notes).not.toContain('WARNING');
  });

  test('without an agent digest cause a warning, and configure no digests', () => {
    expect(renderNotes(minimalValues)).toContain('WARNING\nagent.image.digest is empty');
    expect(renderAgentSettings(minimalValues)).not.toHaveProperty('digests');
    const agent = { image: { digest: agentDigest } };
    expect(renderAgentSettings({ ...minimalValues, agent })).toMatchObject({ digests: [agentDigest] });
  });

  test('with platform digests pull images by index digest, and accept the platform digests too', () => {
    const [agentPlatform, server, serverPlatform] = ['a', 'b', 'c'].map((digit) => `sha256:${digit.repeat(64)}`);
    const objects = render({
      ...minimalValues,
      image: { digest: server, platformDigests: [serverPlatform] },
      agent: { image: { digest: agentDigest, platformDigests: [agentPlatform] } },
    });
    const { data } = objects.find(
      ({ kind, metadata }) => kind === 'ConfigMap' && metadata.name === 'letterlock-server',
    )!;
    expect(parse((data as Record<string, string>)['letterlock.yaml']!)).toMatchObject({
      attest: { kubernetes: { images: [server, serverPlatform] } },
      kubernetes: { agent: { image: `letterlock-agent@${agentDigest}`, digests: [agentDigest, agentPlatform] } },
    });
  });

  test('with several replicas start pods outside the webhook’s Service, and with one replica inside it', () => {
    const getModeLabel = (values: object): string | undefined => {
      const { spec } = render(values).find(
        ({ kind, metadata }) => kind === 'StatefulSet' && metadata.name === 'letterlock-server',
      )!;
      return (spec as { template: { metadata: { labels: Record<string, string> } } }).template.metadata.labels[
        'letterlock.dev/mode'
      ];
    };
    expect([getModeLabel({ ...durable, replicas: 2 }), getModeLabel({ ...durable, replicas: 1 })]).toEqual([
      'durable-away',
      'durable',
    ]);
  });
});

describe('the chart', () => {
  let objects: readonly KubernetesObject[];
  beforeAll(() => {
    objects = render(minimalValues);
  });

  test('has the version of the packages', () => {
    const { version } = JSON.parse(readFileSync(join(chartFolder, '../../package.json'), 'utf8')) as {
      readonly version: string;
    };
    const chart = parse(readFileSync(join(chartFolder, 'Chart.yaml'), 'utf8')) as Record<string, string>;
    expect([chart['version'], chart['appVersion']]).toEqual([version, version]);
  });

  test('names a registry only for the third-party etcd image', () => {
    const images = [...JSON.stringify(render(durable)).matchAll(/"image":"([^"]+)"/g)];
    expect(images.length).toBeGreaterThan(2);
    expect(images.map(([, image]) => image).filter((image) => image?.includes('/'))).toEqual([
      'quay.io/coreos/etcd:v3.6.16',
    ]);
  });

  test.each([
    {
      name: 'a custom registry',
      image: { registry: 'registry.example/mirror' },
      is: 'registry.example/mirror/etcd:v3.6.16',
    },
    {
      name: 'a full image name',
      image: { repository: 'registry.example/our-etcd' },
      is: 'registry.example/our-etcd:v3.6.16',
    },
    { name: 'a local image name', image: { repository: 'etcd' }, is: 'etcd:v3.6.16' },
    {
      name: 'a custom registry and repository',
      image: { registry: 'registry.example', repository: 'our-etcd', tag: '1' },
      is: 'registry.example/our-etcd:1',
    },
  ])('builds the etcd image reference from $name', ({ image, is }) => {
    const members = render({ ...durable, etcd: { image } }).find(
      ({ kind, metadata }) => kind === 'StatefulSet' && metadata.name === 'letterlock-etcd',
    );
    expect(members).toMatchObject({ spec: { template: { spec: { containers: [{ image: is }] } } } });
  });

  const formatRules = (list: readonly Omit<Permission, 'why'>[]): readonly string[] =>
    list
      .map(({ role, where, group, resources, names, verbs }) =>
        JSON.stringify([role, where, group, resources, names, verbs]),
      )
      .toSorted();

  test.each([
    { name: 'while it is installed', hook: undefined, expected: [...permissions, ...certificatePermissions] },
    { name: 'after it is uninstalled', hook: 'post-delete', expected: cleanUpPermissions },
  ])('grants exactly the documented permissions $name', ({ hook, expected }) => {
    const roles = render({ ...durable, restarts: { evict: true }, publisher: { enabled: true }, unsealer }).filter(
      ({ kind, metadata }) =>
        (kind === 'ClusterRole' || kind === 'Role') && metadata.annotations?.['helm.sh/hook'] === hook,
    );
    const granted = roles.flatMap(({ kind, metadata, rules = [] }) =>
      rules.map((rule) => ({
        role: metadata.name,
        where: kind === 'ClusterRole' ? ('cluster' as const) : ('namespace' as const),
        group: rule.apiGroups.join(),
        resources: rule.resources,
        ...(rule.resourceNames === undefined ? {} : { names: rule.resourceNames }),
        verbs: rule.verbs,
      })),
    );
    expect(formatRules(granted)).toEqual(formatRules(expected));
    expect(JSON.stringify(granted)).not.toContain('*');
  });

  test.each([
    { name: 'nowhere by default', publisher: {}, bound: [] },
    { name: 'nowhere when reused values do not mention it', publisher: null, bound: [] },
    { name: 'in the whole cluster', publisher: { enabled: true }, bound: ['ClusterRoleBinding'] },
    {
      name: 'only in the listed namespaces',
      publisher: { enabled: true, namespaces: ['shop', 'web'] },
      bound: ['RoleBinding shop', 'RoleBinding web'],
    },
  ])('gives the publisher permissions $name', ({ publisher, bound }) => {
    const bindings = render({ ...minimalValues, publisher })
      .filter(({ kind, metadata }) => kind.endsWith('RoleBinding') && metadata.name === 'letterlock-publisher')
      .map(({ kind, metadata }) => `${kind} ${metadata.namespace ?? ''}`.trim());
    expect(bindings).toEqual(bound);
  });

  test('does not let the server evict pods by default', () => {
    const roles = render(durable).filter(({ kind }) => kind === 'ClusterRole');
    expect(JSON.stringify(roles)).not.toContain('eviction');
  });

  test.each([
    { name: 'by default', values: {}, isGranted: true },
    { name: 'without the policy that limits it', values: { policies: { enabled: false } }, isGranted: false },
    { name: 'if it is turned off', values: { restarts: { recreateStuckPods: false } }, isGranted: false },
  ])("decides the server's permission to delete pods in all namespaces $name", ({ values, isGranted }) => {
    const { rules = [] } = render({ ...minimalValues, ...values }).find(
      ({ kind, metadata }) => kind === 'ClusterRole' && metadata.name === 'letterlock-server',
    )!;
    expect(rules.some(({ resources, verbs }) => resources.includes('pods') && verbs.includes('delete'))).toBe(
      isGranted,
    );
  });

  test('deletes every hook resource after it succeeds', () => {
    const hooks = objects.filter(({ metadata }) => metadata.annotations?.['helm.sh/hook'] !== undefined);
    expect(hooks.length).toBeGreaterThan(0);
    for (const { metadata } of hooks)
      expect(metadata.annotations?.['helm.sh/hook-delete-policy']).toBe('before-hook-creation,hook-succeeded');
  });

  test('does not let the roles for users write a status', () => {
    const forPeople = permissions.filter(
      ({ role }) => !['letterlock-server', 'letterlock-unsealer', 'letterlock-publisher'].includes(role),
    );
    const subresources = forPeople.flatMap(({ resources }) => resources).filter((each) => each.includes('/'));
    expect(subresources).toEqual(['pods/portforward']);
  });

  test('binds every admission policy, and each one fails closed', () => {
    const policies = objects.filter(({ kind }) => kind === 'ValidatingAdmissionPolicy');
    const bound = objects
      .filter(({ kind }) => kind === 'ValidatingAdmissionPolicyBinding')
      .map(({ spec }) => spec?.policyName ?? 'none');
    expect(policies.map(({ metadata }) => metadata.name).toSorted()).toEqual(bound.toSorted());
    expect(policies.map(({ metadata }) => metadata.name.replace('letterlock-', '')).toSorted()).toEqual([
      'binding',
      'boot-token',
      'debug',
      'exec',
      'live-edit',
      'publish',
      'server-deletes',
      'server-pods',
      'server-rollout',
      'server-secrets',
      'server-token',
      'shape',
      'share',
      'token',
      'trust',
    ]);
    expect(new Set(policies.map(({ spec }) => spec?.failurePolicy))).toEqual(new Set(['Fail']));
  });

  test('covers every admission policy in helm test', () => {
    const program = objects.find(({ kind, metadata }) => kind === 'ConfigMap' && metadata.name === 'letterlock-test');
    const tried = [...(program?.data?.['test.mjs'] ?? '').matchAll(/guard: '([a-z-]+)'/g)].map(
      ([, guard = '']) => guard,
    );
    const policies = objects.filter(({ kind }) => kind === 'ValidatingAdmissionPolicy');
    expect([...new Set(tried)].toSorted()).toEqual(policies.map(({ metadata }) => metadata.name).toSorted());
  });

  test.each([true, false])('passes policies.enabled to the server when it is %s', (enabled) => {
    const { kubernetes } = renderConfiguration({ ...minimalValues, policies: { enabled } });
    expect(kubernetes).toMatchObject({ guards: enabled });
  });

  test.each([
    { name: 'transient', values: minimalValues, peers: undefined },
    { name: 'durable', values: durable, peers: [0, 1, 2] },
    { name: 'durable with one replica', values: { ...durable, replicas: 1 }, peers: [0] },
  ])('configures the peer addresses for $name', ({ values, peers }) => {
    const name = (index: number): string => `letterlock-server-${index}.letterlock-server.letterlock-system.svc:9443`;
    expect(renderConfiguration(values)['peers']).toEqual(peers?.map(name));
  });

  test('configures the in-cluster origins and the given public origins', () => {
    const origins = (values: object): unknown => renderConfiguration({ ...minimalValues, ...values })['publicOrigins'];
    const inside = origins({}) as readonly string[];
    expect(inside).toContain('https://letterlock.letterlock-system.svc:8443');
    const publicOrigins = ['https://secrets.example.com:8443', 'https://[2001:db8::1]'];
    expect(origins({ publicOrigins })).toEqual([...inside, ...publicOrigins]);
  });

  test("schedules etcd by its own values, and other pods by the server's, with only node affinity for helper pods", () => {
    const place = (pool: string) => ({
      nodeSelector: { pool, 'kubernetes.io/os': 'linux' },
      tolerations: [{ key: pool, operator: 'Exists' }],
      priorityClassName: pool,
    });
    const nodeAffinity = { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [] } };
    const affinity = { nodeAffinity, podAntiAffinity: {} };
    const etcd = { ...place('disks'), affinity };
    const rendered = render({ ...durable, peerUnseal: 'off', ...place('system'), affinity, etcd });
    const placed = rendered.flatMap(({ kind, metadata: { name }, spec }) => {
      const pod = kind === 'Pod' ? spec : spec?.template?.spec;
      if (pod === undefined) return [];
      const { nodeSelector, tolerations, priorityClassName } = pod;
      return [[name.replace(/-[0-9a-f]{8}$/, ''), { nodeSelector, tolerations, priorityClassName }, pod.affinity]];
    });
    expect(placed).toEqual([
      ['letterlock-webhook-ca', place('system'), { nodeAffinity }],
      ['letterlock-etcd', place('disks'), affinity],
      ['letterlock-server', place('system'), affinity],
      ['letterlock-etcd-certificates', place('system'), { nodeAffinity }],
      ['letterlock-test', place('system'), { nodeAffinity }],
      ['letterlock-clean-up', place('system'), { nodeAffinity }],
    ]);
  });

  test.each([
    { name: 'without a node selector', nodeSelector: {} },
    { name: 'in addition to the given node selector', nodeSelector: { pool: 'system' } },
  ])('schedules every pod on Linux nodes $name', ({ nodeSelector }) => {
    const pods = render({ ...durable, nodeSelector, etcd: { nodeSelector } }).flatMap(
      ({ kind, spec }) => (kind === 'Pod' ? spec : spec?.template?.spec) ?? [],
    );
    expect(pods.map((pod) => pod.nodeSelector)).toEqual(
      Array.from({ length: 6 }, () => ({ ...nodeSelector, 'kubernetes.io/os': 'linux' })),
    );
  });

  test.each([
    { name: 'the given port', webhook: { port: 10_260 }, port: 10_260 },
    { name: '10250 when reused values have no port', webhook: { port: null }, port: 10_250 },
  ])('serves the webhook on $name, in the server, its container and its NetworkPolicy', ({ webhook, port }) => {
    const values = { ...minimalValues, webhook, networkPolicy: { enabled: true } };
    expect(renderConfiguration(values)).toMatchObject({ listen: { webhook: `0.0.0.0:${port}` } });
    const rendered = JSON.stringify(render(values));
    expect(rendered).toContain(`{"name":"webhook","containerPort":${port}}`);
    expect(rendered).toContain(`{"port":${port},"protocol":"TCP"}`);
  });

  test('passes the same quota to etcd and to the server', () => {
    const quotaBytes = 8_589_934_592;
    const values = { ...durable, etcd: { quotaBytes } };
    expect(renderConfiguration(values)).toMatchObject({ store: { etcd: { quotaBytes } } });
    expect(JSON.stringify(render(values))).toContain(`"--quota-backend-bytes=${quotaBytes}"`);
  });

  test('configures the limit on agents only if it is set, so that it otherwise follows the memory limit', () => {
    expect(renderConfiguration(minimalValues)).not.toHaveProperty('maxAgents');
    expect(renderConfiguration({ ...minimalValues, maxAgents: 5000 })).toMatchObject({ maxAgents: 5000 });
  });

  test('configures the number of threads only if it is more than 1', () => {
    expect(renderConfiguration(minimalValues)).not.toHaveProperty('threads');
    expect(renderConfiguration({ ...minimalValues, threads: 3 })).toMatchObject({ threads: 3 });
  });

  test('configures the given audit sinks, and none by default', () => {
    const sinks = ['stdout', 'file:/audit/letterlock.jsonl', 'https://collector.example/audit'];
    expect(renderConfiguration({ ...minimalValues, audit: { sinks } })['audit']).toEqual({ keepFor: '720h', sinks });
    expect(renderConfiguration({ ...minimalValues, audit: { keepFor: '48h' } })['audit']).toEqual({ keepFor: '48h' });
    const collector = { caFile: '/audit/ca.crt', minimumTls: '1.2' };
    expect(renderConfiguration({ ...minimalValues, audit: { collector } })['audit']).toEqual({
      keepFor: '720h',
      collector,
    });
  });

  test('lists the image of the server for peer unseal when it has a digest', () => {
    const [digest, other] = [`sha256:${'1'.repeat(64)}`, `sha256:${'2'.repeat(64)}`];
    const images = (values: object): unknown =>
      (
        renderConfiguration({ ...durable, ...values })['attest'] as {
          readonly kubernetes: { readonly images?: unknown };
        }
      ).kubernetes.images;
    expect(images({ image: { digest }, attest: {} })).toEqual([digest]);
    expect(images({ image: { digest }, attest: { images: [other, digest] } })).toEqual([digest, other]);
    expect(images({ attest: {} })).toBeUndefined();
  });

  test('marks the CRDs so that helm uninstall does not delete them', () => {
    const definitions = objects.filter(({ kind }) => kind === 'CustomResourceDefinition');
    expect(
      definitions.map(({ metadata }) => [metadata.name, metadata.annotations?.['helm.sh/resource-policy']]),
    ).toEqual([
      ['secretbindings.letterlock.dev', 'keep'],
      ['secretenvelopes.letterlock.dev', 'keep'],
      ['secretrecipients.letterlock.dev', 'keep'],
    ]);
  });

  test('uses a custom webhook name in every object that refers to it', () => {
    const name = 'zz-letterlock-injector';
    const rendered = render({ ...minimalValues, webhook: { name } });
    const named = (kind: string): string => JSON.stringify(rendered.filter((object) => object.kind === kind));
    for (const kind of ['MutatingWebhookConfiguration', 'ClusterRole', 'ConfigMap'])
      expect(named(kind)).toContain(name);
    expect(JSON.stringify(rendered).replaceAll(name, '')).not.toContain('letterlock-injector');
  });

  test.each([
    {
      name: 'that the service creates',
      webhook: {},
      publishCa: true,
      writers: [['letterlock-webhook-ca', ['get', 'patch']]],
    },
    { name: 'from a Secret', webhook: { certificateSecret: 'tls' }, publishCa: undefined, writers: [] },
  ])('never lets the server change the webhook, with a certificate $name', ({ webhook, publishCa, writers }) => {
    const rendered = render({ ...minimalValues, webhook });
    const granted = rendered.flatMap(({ kind, metadata, rules = [] }) =>
      kind === 'ClusterRole'
        ? rules
            .filter(({ resources }) => resources.includes('mutatingwebhookconfigurations'))
            .map(({ verbs }) => [metadata.name, verbs])
        : [],
    );
    expect(granted.filter(([, verbs]) => String(verbs) !== 'get')).toEqual(writers);
    expect(rendered.some(({ metadata }) => metadata.name === 'letterlock-webhook-ca')).toBe(writers.length > 0);
    const { kubernetes } = renderConfiguration({ ...minimalValues, webhook }) as {
      kubernetes: { webhook: { publishCa?: boolean } };
    };
    expect(kubernetes.webhook.publishCa).toBe(publishCa);
  });

  test('renders no CA bundle for the webhook, and no Secret data', () => {
    const configuration = objects.find(({ kind }) => kind === 'MutatingWebhookConfiguration');
    expect(configuration?.webhooks).toHaveLength(2);
    expect(JSON.stringify(configuration)).not.toContain('caBundle');
    const secrets = render(durable).filter(({ kind }) => kind === 'Secret');
    expect(secrets.filter((secret) => 'data' in secret || 'stringData' in secret)).toEqual([]);
  });

  test('omits the objects of disabled features', () => {
    const off = render({
      ...minimalValues,
      policies: { enabled: false },
      networkPolicy: { enabled: false },
      serviceAccount: { create: false },
      crds: { install: false },
      cleanUp: { enabled: false },
    });
    const kinds = new Set(
      off.filter(({ metadata }) => metadata.annotations?.['helm.sh/hook'] === undefined).map(({ kind }) => kind),
    );
    for (const kind of ['ValidatingAdmissionPolicy', 'NetworkPolicy', 'CustomResourceDefinition'])
      expect(kinds).not.toContain(kind);
    const accounts = off.filter(({ kind }) => kind === 'ServiceAccount').map(({ metadata }) => metadata.name);
    expect(accounts).not.toContain('letterlock-server');
    expect(off.filter(({ metadata }) => metadata.name === 'letterlock-clean-up')).toEqual([]);
  });
});
