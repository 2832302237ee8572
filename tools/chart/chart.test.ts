/** The chart as Helm renders it: what it refuses, warns about, and gives. @module */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from '@jest/globals';
import { parse } from 'yaml';
import { chartFolder, renderChart, runHelm } from './helm.ts';
import { agentOf, configurationOf, render, type KubernetesObject } from './render.ts';
import { certificateRights, cleanUpRights, rights, type Right } from './rights.ts';
import { listValues, readValuesSchema } from './values.ts';
import { least, valuesSets } from './values-sets.ts';

const [one] = least.init.certificates;
const durable = { ...valuesSets['durable'] };
const noMatch = 'does not match pattern';
const agentDigest = `sha256:${'d'.repeat(64)}`;

/** What Helm says after an installation. */
function notesOf(values: object): string {
  const words = ['install', 'letterlock', chartFolder, '--dry-run=client', '--values', '-'];
  return runHelm(words, JSON.stringify(values)).stdout;
}

describe('values', () => {
  test.each<readonly [name: string, change: object, message: string]>([
    ['an unknown key', { replica: 1 }, "additional properties 'replica' not allowed"],
    ['an unknown key inside', { etcd: { endpoint: [] } }, "additional properties 'endpoint' not allowed"],
    ['a webhook port that the API uses', { webhook: { port: 9443 } }, 'webhook.port is 9443'],
    ['platform digests without a digest', { image: { platformDigests: [agentDigest] } }, 'need image.digest too'],
    ['a mode that does not exist', { mode: 'ha' }, "/mode': value must be one of"],
    ['an etcd in clear', { ...durable, etcd: { mode: 'external', endpoints: ['http://etcd:2379'] } }, noMatch],
    [
      'a private key instead of a certificate',
      { init: { certificates: [one.replaceAll('CERTIFICATE', 'PRIVATE KEY')] } },
      noMatch,
    ],
    ['no certificate', { init: undefined }, 'init.certificates: need the certificates of at least two admins'],
    ['one certificate', { init: { certificates: [one] } }, 'init.certificates: got 1'],
    ['a threshold above the certificates', { init: { ...least.init, threshold: 3 } }, 'init.threshold: got 3'],
    ['two replicas in transient mode', { replicas: 2 }, 'replicas: got 2, need 1 in transient mode'],
    ['a digest of a server image that is none', { ...durable, attest: { images: ['sha256:abc'] } }, noMatch],
    [
      'an external etcd without members',
      { ...durable, etcd: { mode: 'external', tls: { secretName: 'x' } } },
      'etcd.endpoints',
    ],
    [
      'an external etcd without a certificate',
      { ...durable, etcd: { mode: 'external', endpoints: ['https://etcd:2379'] } },
      'etcd.tls.secretName',
    ],
    ['a public origin with a path', { publicOrigins: ['https://secrets.example.com/'] }, noMatch],
    ['a public origin in clear', { publicOrigins: ['http://secrets.example.com'] }, noMatch],
    [
      'a public origin with the port that clients leave out',
      { publicOrigins: ['https://secrets.example.com:443'] },
      'publicOrigins: got https://secrets.example.com:443, need it without the port',
    ],
    ['an audit sink in clear', { audit: { sinks: ['http://collector.example'] } }, noMatch],
    ['an audit sink with a password', { audit: { sinks: ['https://me:secret@collector.example'] } }, noMatch],
    ['an audit sink without a path', { audit: { sinks: ['file:audit.jsonl'] } }, noMatch],
    ['an audit trail for less than a day', { audit: { keepFor: '12h' } }, 'audit.keepFor: got 12h, need 24h to 87600h'],
    ['a lifetime without a unit', { ca: { leafTTL: '120' } }, "/ca/leafTTL': '120' does not match pattern"],
    ['a lifetime in days', { ca: { authorityTTL: '90d' } }, "/ca/authorityTTL': '90d' does not match pattern"],
    ['certificates that live too short', { ca: { leafTTL: '119s' } }, 'ca.leafTTL: got 119s, need 2m to 1h'],
    ['certificates that live too long', { ca: { leafTTL: '1h1s' } }, 'ca.leafTTL: got 1h1s, need 2m to 1h'],
    ['an overlap that is too short', { ca: { overlap: '29s' } }, 'ca.overlap: got 29s, need 30s to 24h'],
    [
      'an authority that lives too long',
      { ca: { authorityTTL: '8761h' } },
      'ca.authorityTTL: got 8761h, need at most 8760h',
    ],
    [
      'a renewal that comes too late',
      { ca: { renewBefore: '2h59m' } },
      'ca.renewBefore: got 10740s, need at least ca.overlap and ca.leafTTL together, 10800s',
    ],
    [
      'an authority that ends before the next one signs',
      { ca: { authorityTTL: '4h59m', renewBefore: '3h' } },
      'ca.authorityTTL: got 4h59m, need at least ca.renewBefore and ca.overlap together, 18000s',
    ],
  ])('refuse %s', (_name, change, message) => {
    const { status, stderr } = renderChart(JSON.stringify({ ...least, ...change }));
    expect(stderr).toContain(message);
    expect(status).not.toBe(0);
  });

  test('take one certificate when a single holder is accepted', () => {
    const { status } = renderChart(JSON.stringify({ init: { certificates: [one], acceptSingleHolder: true } }));
    expect(status).toBe(0);
  });

  test('are the ones that the schema describes, each with its default', () => {
    const values = parse(readFileSync(join(chartFolder, 'values.yaml'), 'utf8')) as object;
    const valueOf = (key: string): unknown =>
      key.split('.').reduce<unknown>((object, part) => (object as Record<string, unknown>)[part], values);
    const rows = listValues(readValuesSchema());
    expect(rows.map(({ key }) => [key, valueOf(key)])).toEqual(rows.map((row) => [row.key, row.default]));
  });

  test.each([
    { name: 'an ignored failure', webhook: { failurePolicy: 'Ignore' }, warning: 'webhook.failurePolicy is Ignore' },
    {
      name: 'an empty selector',
      webhook: { namespaceSelector: { matchExpressions: [] } },
      warning: 'webhook.namespaceSelector selects everything',
    },
  ])('warn about $name, in the notes and in the webhook', ({ webhook, warning }) => {
    expect(notesOf({ ...least, webhook })).toMatch(new RegExp(`\nWARNING\n${warning}`));
    const configuration = render({ ...least, webhook }).find(({ kind }) => kind === 'MutatingWebhookConfiguration');
    expect(configuration?.metadata.annotations?.['letterlock.dev/warnings']).toContain(warning);
  });

  test.each([
    { name: 'transient', values: least },
    { name: 'durable', values: durable },
    { name: 'durable, with no digest of the server', values: { ...durable, attest: {} } },
  ])('warn about nothing when the agent has a digest, $name', ({ name, values }) => {
    const notes = notesOf({ ...values, agent: { image: { digest: agentDigest } } });
    expect(notes).toContain(`mode ${name.split(',')[0]}`);
    expect(notes).not.toContain('WARNING');
  });

  test('take no digest of the agent, warn about it, and let the name decide', () => {
    expect(notesOf(least)).toContain('WARNING\nagent.image.digest is empty');
    expect(agentOf(least)).not.toHaveProperty('digests');
    const agent = { image: { digest: agentDigest } };
    expect(agentOf({ ...least, agent })).toMatchObject({ digests: [agentDigest] });
  });

  test('pull images by their index digest, and accept their platform digests too', () => {
    const [agentPlatform, server, serverPlatform] = ['a', 'b', 'c'].map((digit) => `sha256:${digit.repeat(64)}`);
    const objects = render({
      ...least,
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

  test('let each of several replicas join the webhook’s Service by itself, and a single one at once', () => {
    const labelOf = (values: object): string | undefined => {
      const { spec } = render(values).find(
        ({ kind, metadata }) => kind === 'StatefulSet' && metadata.name === 'letterlock-server',
      )!;
      return (spec as { template: { metadata: { labels: Record<string, string> } } }).template.metadata.labels[
        'letterlock.dev/mode'
      ];
    };
    expect([labelOf({ ...durable, replicas: 2 }), labelOf({ ...durable, replicas: 1 })]).toEqual([
      'durable-away',
      'durable',
    ]);
  });
});

describe('the chart', () => {
  let objects: readonly KubernetesObject[];
  beforeAll(() => {
    objects = render(least);
  });

  test('has the version of the packages', () => {
    const { version } = JSON.parse(readFileSync(join(chartFolder, '../../package.json'), 'utf8')) as {
      readonly version: string;
    };
    const chart = parse(readFileSync(join(chartFolder, 'Chart.yaml'), 'utf8')) as Record<string, string>;
    expect([chart['version'], chart['appVersion']]).toEqual([version, version]);
  });

  test('names no registry but that of etcd, which others publish', () => {
    const images = [...JSON.stringify(render(durable)).matchAll(/"image":"([^"]+)"/g)];
    expect(images.length).toBeGreaterThan(2);
    expect(images.map(([, image]) => image).filter((image) => image?.includes('/'))).toEqual([
      'quay.io/coreos/etcd:v3.6.16',
    ]);
  });

  test.each([
    {
      name: 'of a registry',
      image: { registry: 'registry.example/mirror' },
      is: 'registry.example/mirror/etcd:v3.6.16',
    },
    { name: 'of a name', image: { repository: 'registry.example/our-etcd' }, is: 'registry.example/our-etcd:v3.6.16' },
    { name: 'of the nodes', image: { repository: 'etcd' }, is: 'etcd:v3.6.16' },
    {
      name: 'of a registry and a name',
      image: { registry: 'registry.example', repository: 'our-etcd', tag: '1' },
      is: 'registry.example/our-etcd:1',
    },
  ])('takes the etcd $name', ({ image, is }) => {
    const members = render({ ...durable, etcd: { image } }).find(
      ({ kind, metadata }) => kind === 'StatefulSet' && metadata.name === 'letterlock-etcd',
    );
    expect(members).toMatchObject({ spec: { template: { spec: { containers: [{ image: is }] } } } });
  });

  const linesOf = (list: readonly Omit<Right, 'why'>[]): readonly string[] =>
    list
      .map(({ role, where, group, resources, names, verbs }) =>
        JSON.stringify([role, where, group, resources, names, verbs]),
      )
      .toSorted();

  test.each([
    { name: 'while it is installed', hook: undefined, expected: [...rights, ...certificateRights] },
    { name: 'after it is uninstalled', hook: 'post-delete', expected: cleanUpRights },
  ])('gives exactly the rights of the reference, $name', ({ hook, expected }) => {
    const roles = render({ ...durable, restarts: { evict: true } }).filter(
      ({ kind, metadata }) =>
        (kind === 'ClusterRole' || kind === 'Role') && metadata.annotations?.['helm.sh/hook'] === hook,
    );
    const given = roles.flatMap(({ kind, metadata, rules = [] }) =>
      rules.map((rule) => ({
        role: metadata.name,
        where: kind === 'ClusterRole' ? ('cluster' as const) : ('namespace' as const),
        group: rule.apiGroups.join(),
        resources: rule.resources,
        ...(rule.resourceNames === undefined ? {} : { names: rule.resourceNames }),
        verbs: rule.verbs,
      })),
    );
    expect(linesOf(given)).toEqual(linesOf(expected));
    expect(JSON.stringify(given)).not.toContain('*');
  });

  test('lets the server evict no pod unless it is told to', () => {
    const roles = render(durable).filter(({ kind }) => kind === 'ClusterRole');
    expect(JSON.stringify(roles)).not.toContain('eviction');
  });

  test('leaves no hook behind', () => {
    const hooks = objects.filter(({ metadata }) => metadata.annotations?.['helm.sh/hook'] !== undefined);
    expect(hooks.length).toBeGreaterThan(0);
    for (const { metadata } of hooks)
      expect(metadata.annotations?.['helm.sh/hook-delete-policy']).toBe('before-hook-creation,hook-succeeded');
  });

  test('never lets people write a status', () => {
    const forPeople = rights.filter(({ role }) => role !== 'letterlock-server');
    expect(forPeople.flatMap(({ resources }) => resources).filter((each) => each.includes('/'))).toEqual([]);
  });

  test('binds every guard, and each of them fails closed', () => {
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
      'server-pods',
      'server-secrets',
      'server-token',
      'shape',
      'token',
      'trust',
    ]);
    expect(new Set(policies.map(({ spec }) => spec?.failurePolicy))).toEqual(new Set(['Fail']));
  });

  test('tries every guard in helm test', () => {
    const program = objects.find(({ kind, metadata }) => kind === 'ConfigMap' && metadata.name === 'letterlock-test');
    const tried = [...(program?.data?.['test.mjs'] ?? '').matchAll(/guard: '([a-z-]+)'/g)].map(
      ([, guard = '']) => guard,
    );
    const policies = objects.filter(({ kind }) => kind === 'ValidatingAdmissionPolicy');
    expect([...new Set(tried)].toSorted()).toEqual(policies.map(({ metadata }) => metadata.name).toSorted());
  });

  test.each([true, false])('tells the server whether there are guards: %s', (enabled) => {
    const { kubernetes } = configurationOf({ ...least, policies: { enabled } });
    expect(kubernetes).toMatchObject({ guards: enabled });
  });

  test.each([
    { name: 'transient', values: least, peers: undefined },
    { name: 'durable', values: durable, peers: [0, 1, 2] },
    { name: 'durable of one replica', values: { ...durable, replicas: 1 }, peers: [0] },
  ])('names the replicas to each other, $name', ({ values, peers }) => {
    const name = (index: number): string => `letterlock-server-${index}.letterlock-server.letterlock-system.svc:9443`;
    expect(configurationOf(values)['peers']).toEqual(peers?.map(name));
  });

  test('is reached by the names of the cluster, and by those that are given', () => {
    const origins = (values: object): unknown => configurationOf({ ...least, ...values })['publicOrigins'];
    const inside = origins({}) as readonly string[];
    expect(inside).toContain('https://letterlock.letterlock-system.svc:8443');
    const publicOrigins = ['https://secrets.example.com:8443', 'https://[2001:db8::1]'];
    expect(origins({ publicOrigins })).toEqual([...inside, ...publicOrigins]);
  });

  test('puts members of etcd where etcd says, all else where the server is, and Jobs also where a server is already', () => {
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
    { name: 'beside the given node selector', nodeSelector: { pool: 'system' } },
  ])('keeps every pod on Linux nodes $name', ({ nodeSelector }) => {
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
    const values = { ...least, webhook, networkPolicy: { enabled: true } };
    expect(configurationOf(values)).toMatchObject({ listen: { webhook: `0.0.0.0:${port}` } });
    const rendered = JSON.stringify(render(values));
    expect(rendered).toContain(`{"name":"webhook","containerPort":${port}}`);
    expect(rendered).toContain(`{"port":${port},"protocol":"TCP"}`);
  });

  test('gives etcd the quota that the server warns about', () => {
    const quotaBytes = 8_589_934_592;
    const values = { ...durable, etcd: { quotaBytes } };
    expect(configurationOf(values)).toMatchObject({ store: { etcd: { quotaBytes } } });
    expect(JSON.stringify(render(values))).toContain(`"--quota-backend-bytes=${quotaBytes}"`);
  });

  test('gives a server the threads that the values say', () => {
    expect(configurationOf(least)).not.toHaveProperty('threads');
    expect(configurationOf({ ...least, threads: 3 })).toMatchObject({ threads: 3 });
  });

  test('copies audit lines where the values say, and nowhere by default', () => {
    const sinks = ['stdout', 'file:/audit/letterlock.jsonl', 'https://collector.example/audit'];
    expect(configurationOf({ ...least, audit: { sinks } })['audit']).toEqual({ keepFor: '720h', sinks });
    expect(configurationOf({ ...least, audit: { keepFor: '48h' } })['audit']).toEqual({ keepFor: '48h' });
    const collector = { caFile: '/audit/ca.crt', minimumTls: '1.2' };
    expect(configurationOf({ ...least, audit: { collector } })['audit']).toEqual({ keepFor: '720h', collector });
  });

  test('lists the image of the server for peer unseal when it has a digest', () => {
    const [digest, other] = [`sha256:${'1'.repeat(64)}`, `sha256:${'2'.repeat(64)}`];
    const images = (values: object): unknown =>
      (configurationOf({ ...durable, ...values })['attest'] as { readonly kubernetes: { readonly images?: unknown } })
        .kubernetes.images;
    expect(images({ image: { digest }, attest: {} })).toEqual([digest]);
    expect(images({ image: { digest }, attest: { images: [other, digest] } })).toEqual([digest, other]);
    expect(images({ attest: {} })).toBeUndefined();
  });

  test('keeps the definitions when it is uninstalled', () => {
    const definitions = objects.filter(({ kind }) => kind === 'CustomResourceDefinition');
    expect(
      definitions.map(({ metadata }) => [metadata.name, metadata.annotations?.['helm.sh/resource-policy']]),
    ).toEqual([
      ['secretbindings.letterlock.dev', 'keep'],
      ['secretrecipients.letterlock.dev', 'keep'],
    ]);
  });

  test('gives the webhook one name everywhere', () => {
    const name = 'zz-letterlock-injector';
    const rendered = render({ ...least, webhook: { name } });
    const named = (kind: string): string => JSON.stringify(rendered.filter((object) => object.kind === kind));
    for (const kind of ['MutatingWebhookConfiguration', 'ClusterRole', 'ConfigMap'])
      expect(named(kind)).toContain(name);
    expect(JSON.stringify(rendered).replaceAll(name, '')).not.toContain('letterlock-injector');
  });

  test.each([
    { name: 'of its own', webhook: {}, publishCa: true, whoMay: [['letterlock-webhook-ca', ['get', 'patch']]] },
    { name: 'of a Secret', webhook: { certificateSecret: 'tls' }, publishCa: undefined, whoMay: [] },
  ])('never lets the server change the webhook, with a certificate $name', ({ webhook, publishCa, whoMay }) => {
    const rendered = render({ ...least, webhook });
    const given = rendered.flatMap(({ kind, metadata, rules = [] }) =>
      kind === 'ClusterRole'
        ? rules
            .filter(({ resources }) => resources.includes('mutatingwebhookconfigurations'))
            .map(({ verbs }) => [metadata.name, verbs])
        : [],
    );
    expect(given.filter(([, verbs]) => String(verbs) !== 'get')).toEqual(whoMay);
    expect(rendered.some(({ metadata }) => metadata.name === 'letterlock-webhook-ca')).toBe(whoMay.length > 0);
    const { kubernetes } = configurationOf({ ...least, webhook }) as {
      kubernetes: { webhook: { publishCa?: boolean } };
    };
    expect(kubernetes.webhook.publishCa).toBe(publishCa);
  });

  test('renders no certificate for the webhook', () => {
    const configuration = objects.find(({ kind }) => kind === 'MutatingWebhookConfiguration');
    expect(configuration?.webhooks).toHaveLength(2);
    expect(JSON.stringify(configuration)).not.toContain('caBundle');
    const secrets = render(durable).filter(({ kind }) => kind === 'Secret');
    expect(secrets.filter((secret) => 'data' in secret || 'stringData' in secret)).toEqual([]);
  });

  test('leaves out what is switched off', () => {
    const off = render({
      ...least,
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
