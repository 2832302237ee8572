/**
 * Checks which bindings a real API server accepts under our CRDs, and which messages it rejects the others with.
 * @module
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Step } from '../run/story.ts';
import { binding, namespace, type Json } from './bindings.ts';

const folder = join(import.meta.dirname, '../../crds');

/** Invalid bindings. Each sets the field at `at` to `to`, and `why` is a part of the expected message. */
const refused: readonly {
  readonly at: string;
  readonly to: Json | undefined;
  readonly why: string;
  readonly name?: string;
}[] = [
  { at: 'metadata.name', to: 'b'.repeat(64), why: 'metadata.name: expected at most 63 characters' },
  {
    at: 'spec.workload',
    to: undefined,
    why: 'spec.workload: is required when keyHeldBy is Service or Pod, and not allowed when it is Reader',
  },
  { at: 'spec.workload.serviceAccountNames', to: [], why: 'should have at least 1 items' },
  { at: 'spec.workload.serviceAccountNames', to: createAccountNames(17), why: 'must have at most 16 items' },
  { at: 'spec.workload.serviceAccountNames', to: ['other/orders'], why: 'CrossNamespaceForbidden' },
  { at: 'spec.workload.serviceAccountNames', to: ['system:serviceaccount:o:p'], why: 'CrossNamespaceForbidden' },
  { at: 'spec.workload.serviceAccountNames', to: ['Orders'], why: 'expected the name of a ServiceAccount' },
  { at: 'spec.workload.serviceAccountNames', to: ['orders', 'orders'], why: 'Duplicate value' },
  { at: 'spec.workload.serviceAccountNames', to: ['orders', 'billing'], why: '"opens: Once" needs exactly one entry' },
  {
    at: 'spec.workload.podSelector',
    to: { matchExpressions: [{ key: 'app', operator: 'In' }] },
    why: 'values: is required for the operators In and NotIn',
  },
  {
    at: 'spec.keepers',
    to: [{ name: 'keeper', thumbprint: 'A'.repeat(43) }],
    why: 'spec.keepers: is required when keyHeldBy is Pod, unless every secret opens once, and is not allowed',
  },
  {
    at: 'spec.keyHeldBy',
    to: 'Reader',
    why: 'is required when keyHeldBy is Service or Pod, and not allowed when it is Reader',
  },
  { at: 'spec.keyHeldBy', to: 'Cluster', why: 'Unsupported value' },
  { at: 'spec.secrets', to: [], why: 'should have at least 1 items' },
  { at: 'spec.secrets.0.name', to: 'DB', why: 'should match' },
  { at: 'spec.secrets.0.keys', to: [], why: 'should have at least 1 items' },
  { at: 'spec.secrets.0.keys', to: ['username', 'password', '..'], why: 'should match', name: 'the key ".."' },
  { at: 'spec.secrets.0.keys', to: ['username', 'password', ''], why: 'should match', name: 'an empty key' },
  {
    at: 'spec.secrets.0.keys',
    to: ['username', 'password', 'k'.repeat(254)],
    why: 'may not be more than 253',
    name: 'a key of 254 characters',
  },
  {
    at: 'spec.secrets.0.keys',
    to: ['username', 'password', 'a/b'],
    why: 'should match',
    name: 'a key that contains a slash',
  },
  { at: 'spec.secrets.0.maxBytes', to: 0, why: 'should be greater than or equal to 1' },
  { at: 'spec.secrets.0.maxBytes', to: 524_289, why: 'should be less than or equal to 524288' },
  {
    at: 'spec.secrets',
    to: [
      { name: 'db', keys: ['a'], maxBytes: 524_288 },
      { name: 'two', keys: ['a'], maxBytes: 524_288 },
      { name: 'three', keys: ['a'], maxBytes: 1 },
    ],
    why: 'TooLarge: the sum of maxBytes in spec.secrets must not exceed 1048576',
    name: 'a total maxBytes above 1 MiB',
  },
  { at: 'spec.secrets.0.opens', to: 'Twice', why: 'Unsupported value' },
  { at: 'spec.secrets.0.opens', to: 'Unlimited', why: 'ttl: is allowed only with "opens: Once"' },
  { at: 'spec.secrets.0.opens', to: undefined, why: 'ttl: is allowed only with "opens: Once"' },
  { at: 'spec.secrets.0.ttl', to: '0s', why: 'expected 1m to 720h' },
  { at: 'spec.secrets.0.ttl', to: '-1h', why: 'should match' },
  { at: 'spec.secrets.0.ttl', to: '721h', why: 'expected 1m to 720h' },
  { at: 'spec.secrets.0.ttl', to: '5 years', why: 'should match' },
  { at: 'spec.secrets.0.ttl', to: '', why: 'expected 1m to 720h' },
  { at: 'spec.secrets.0.files.0.key', to: 'token', why: 'files: key must be one of the keys of the secret' },
  { at: 'spec.secrets.0.files.0.key', to: undefined, why: 'expected key, template, or format' },
  { at: 'spec.secrets.0.files.0.template', to: 'x', why: 'at most one of them' },
  { at: 'spec.secrets.0.files.0.path', to: '../password', why: 'should match' },
  { at: 'spec.secrets.0.files.0.path', to: '/etc/passwd', why: 'should match' },
  { at: 'spec.secrets.0.files.0.path', to: 'db/url', why: 'Duplicate value' },
  { at: 'spec.secrets.0.files.0.perms', to: '0777', why: 'Unsupported value' },
  { at: 'spec.secrets.0.files.1.format', to: 'json', why: 'format: must be raw or absent when template is set' },
  {
    at: 'spec.secrets.0.files.1.template',
    to: '<< .username | exec >>',
    why: 'should match',
    name: 'an unknown filter',
  },
  {
    at: 'spec.secrets.0.files.1.template',
    to: '<< range .username >>',
    why: 'should match',
    name: 'a loop',
  },
  { at: 'spec.secrets.0.files.1.template', to: '<< .username', why: 'should match', name: 'an unclosed placeholder' },
  {
    at: 'spec.writers.serviceAccounts.0.secrets',
    to: ['other'],
    why: 'serviceAccounts: lists a secret that is not in spec.secrets',
  },
  { at: 'spec.writers.serviceAccounts.0.secrets', to: [], why: 'should have at least 1 items' },
  { at: 'spec.writers.serviceAccounts.0.factor', to: 'None', why: 'Unsupported value' },
  {
    at: 'spec.writers.identities.0.secrets',
    to: ['other'],
    why: 'identities: lists a secret that is not in spec.secrets',
  },
  { at: 'spec.writers.identities.0.thumbprint', to: 'short', why: 'should match' },
  { at: 'spec.writers.identities.0.notAfter', to: 'tomorrow', why: 'date-time' },
  { at: 'spec.delivery.mountPath', to: 'run', why: 'should match' },
  { at: 'spec.delivery.mountPath', to: '/run/../etc', why: 'should match' },
  { at: 'spec.delivery.mountPath', to: '/var/run/secrets/db', why: 'expected a path outside /dev' },
  { at: 'spec.delivery.onMissing', to: 'Ignore', why: 'Unsupported value' },
  { at: 'spec.delivery.waitTimeout', to: '2h', why: 'expected 1s to 1h' },
  { at: 'spec.delivery.onUpdate.action', to: 'Reboot', why: 'Unsupported value' },
  { at: 'spec.delivery.onUpdate', to: { action: 'Restart', port: 8080 }, why: 'port: is required when action is HTTP' },
  { at: 'spec.delivery.onUpdate.port', to: undefined, why: 'port: is required when action is HTTP' },
  {
    at: 'spec.delivery.onUpdate',
    to: { action: 'None', path: '/x' },
    why: 'path: is allowed only when action is HTTP',
  },
  { at: 'spec.deletionPolicy', to: 'Keep', why: 'Unsupported value' },
  { at: 'spec.retainFor', to: '0s', why: 'expected 1m to 8760h' },
  { at: 'spec.readyWhen', to: 'Soon', why: 'Unsupported value' },
];

/** Variations of the valid binding that must be accepted. */
const accepted: readonly { readonly at: string; readonly to: Json | undefined; readonly name?: string }[] = [
  { at: 'spec.keyHeldBy', to: undefined },
  { at: 'spec.writers', to: undefined },
  { at: 'spec.delivery', to: undefined },
  { at: 'spec.secrets.0.ttl', to: undefined },
  { at: 'spec.secrets.0.ttl', to: '720h' },
  { at: 'spec.secrets.0.files', to: [{ path: 'all.json', format: 'json' }] },
  { at: 'spec.secrets.0.files.1.template', to: 'a<b << .username >><', name: 'a single "<"' },
  { at: 'spec.secrets.0.keys', to: ['username', 'password', '.hidden', '...'], name: 'keys that begin with dots' },
  { at: 'spec.retainFor', to: '24h' },
  {
    at: 'spec.secrets',
    to: [
      { name: 'db', keys: ['a'], maxBytes: 524_288 },
      { name: 'two', keys: ['a'], maxBytes: 524_288 },
      { name: 'three', keys: ['a'] },
    ],
    name: 'a total maxBytes of exactly 1 MiB',
  },
];

function createAccountNames(count: number): Json {
  return Array.from({ length: count }, (_, index) => `sa-${index}`);
}

function describeBinding({
  at,
  to,
  name,
}: {
  readonly at: string;
  readonly to: Json | undefined;
  readonly name?: string;
}): string {
  if (name !== undefined) return `a binding with ${name} in ${at}`;
  if (to === undefined) return `a binding without ${at}`;
  const text = JSON.stringify(to);
  return `a binding with ${at} set to ${text.length > 40 ? `${text.slice(0, 37)}...` : text}`;
}

export const steps: readonly Step[] = [
  {
    title: 'the API server establishes every CRD',
    run(world) {
      world.kubectl(['apply', '--server-side', '-f', folder]);
      world.kubectl('wait --for=condition=Established --timeout=30s crd/secretbindings.letterlock.dev');
      world.kubectl('wait --for=condition=Established --timeout=30s crd/secretenvelopes.letterlock.dev');
      world.kubectl('wait --for=condition=Established --timeout=30s crd/secretrecipients.letterlock.dev');
      world.kubectl(`create namespace ${namespace}`);
    },
  },
  {
    title: 'the CRDs have structural schemas and accepted names',
    run(world) {
      for (const name of ['secretbindings', 'secretenvelopes', 'secretrecipients']) {
        const { status } = world.read(`crd ${name}.letterlock.dev`) as {
          readonly status: { readonly conditions: readonly { readonly type: string; readonly status: string }[] };
        };
        const bad = status.conditions.filter(
          ({ type, status: is }) => is !== (type === 'NonStructuralSchema' ? 'False' : 'True'),
        );
        if (bad.length > 0) throw new Error(`${name}: ${JSON.stringify(bad)}`);
      }
    },
  },
  {
    title: 'accepts every example in crds/examples',
    run(world) {
      for (const file of readdirSync(join(folder, 'examples'))) {
        const text = world.kubectl(['create', '--dry-run=client', '-o', 'json', '-f', join(folder, 'examples', file)]);
        const example = JSON.parse(text) as { metadata: { namespace: string } };
        example.metadata.namespace = namespace;
        world.kubectl('create --dry-run=server --validate=strict -f -', { input: JSON.stringify(example) });
      }
    },
  },
  ...accepted.map((row): Step => ({
    title: `accepts ${describeBinding(row)}`,
    isRow: true,
    run(world) {
      world.kubectl('create --dry-run=server --validate=strict -f -', { input: JSON.stringify(binding(row)) });
    },
  })),
  ...refused.map((row): Step => ({
    title: `rejects ${describeBinding(row)}`,
    isRow: true,
    run(world) {
      const { status, stderr } = world.tryKubectl('create --dry-run=server -f -', {
        input: JSON.stringify(binding(row)),
      });
      if (status === 0) throw new Error('The binding was accepted');
      if (!stderr.includes(row.why)) throw new Error(`The rejection does not contain "${row.why}": ${stderr}`);
    },
  })),
  {
    title: 'rejects a binding with a one-time secret and two ServiceAccounts',
    isRow: true,
    run(world) {
      const once = binding({ at: 'spec.secrets.0.opens', to: 'Once' }) as {
        readonly spec: { readonly workload: { readonly serviceAccountNames: string[] } };
      };
      once.spec.workload.serviceAccountNames.push('billing');
      const { status, stderr } = world.tryKubectl('create --dry-run=server -f -', { input: JSON.stringify(once) });
      if (status === 0 || !stderr.includes('"opens: Once" needs exactly one'))
        throw new Error(`The binding was not rejected as expected: ${stderr}`);
    },
  },
  {
    title: 'rejects a binding with both deletionPolicy Purge and retainFor',
    isRow: true,
    run(world) {
      const purged = binding({ at: 'spec.retainFor', to: '24h' }) as { readonly spec: { deletionPolicy: string } };
      purged.spec.deletionPolicy = 'Purge';
      const { status, stderr } = world.tryKubectl('create --dry-run=server -f -', { input: JSON.stringify(purged) });
      if (status === 0 || !stderr.includes('is allowed only when deletionPolicy is Retain'))
        throw new Error(`The binding was not rejected as expected: ${stderr}`);
    },
  },
  {
    title: 'warns about an unknown field in a binding, and rejects it under strict validation',
    isRow: true,
    run(world) {
      const input = JSON.stringify(binding({ at: 'spec.extra', to: 'x' }));
      const lenient = world.tryKubectl('create --dry-run=server --validate=warn -f -', { input });
      if (lenient.status !== 0 || !lenient.stderr.includes('unknown field "spec.extra"'))
        throw new Error(`No warning: ${lenient.stderr}`);
      const strict = world.tryKubectl('create --dry-run=server --validate=strict -f -', { input });
      if (strict.status === 0) throw new Error('Strict validation accepted the binding');
    },
  },
  {
    title: 'stores a new binding without the status that its author set, and adds no defaults to spec.secrets',
    isRow: true,
    run(world) {
      const forged = { ...(binding() as object), status: { recipientCount: 99 } };
      world.kubectl('create -f -', { input: JSON.stringify(forged) });
      const stored = world.read(`lsb orders-db -n ${namespace}`) as {
        readonly status?: object;
        readonly spec: { readonly secrets: readonly object[]; readonly writers: object };
      };
      world.kubectl(`delete lsb orders-db -n ${namespace}`);
      if (stored.status !== undefined) throw new Error(`The status was stored: ${JSON.stringify(stored.status)}`);
      const { spec } = binding() as { readonly spec: { readonly secrets: Json; readonly writers: Json } };
      world.note(`stored ${JSON.stringify(stored.spec).length} bytes`);
      if (JSON.stringify(sortKeys(stored.spec.secrets)) !== JSON.stringify(sortKeys(spec.secrets)))
        throw new Error('A default was set inside spec.secrets');
    },
  },
  {
    title: 'rejects a change of keyHeldBy on an existing binding',
    isRow: true,
    run(world) {
      world.kubectl('create -f -', { input: JSON.stringify(binding()) });
      const patch = JSON.stringify({ spec: { keyHeldBy: 'Pod' } });
      const { status, stderr } = world.tryKubectl([
        'patch',
        'lsb',
        'orders-db',
        '-n',
        namespace,
        '--type=merge',
        '-p',
        patch,
      ]);
      world.kubectl(`delete lsb orders-db -n ${namespace}`);
      if (status === 0 || !stderr.includes('is immutable'))
        throw new Error(`The change was not rejected as immutable: ${stderr}`);
    },
  },
  {
    title: 'kubectl resolves the short names lsb and lsr, and the category letterlock',
    run(world) {
      for (const words of ['lsb', 'lsr', 'letterlock']) world.kubectl(`get ${words} -n ${namespace}`);
    },
  },
];

function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (value === null || typeof value !== 'object') return value;
  return Object.fromEntries(
    Object.entries(value)
      .toSorted(([left], [right]) => (left < right ? -1 : 1))
      .map(([name, member]) => [name, sortKeys(member)]),
  );
}
