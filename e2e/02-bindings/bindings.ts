/**
 * Builds a valid binding and variations of it. Each changes one field, so that a rejection has only one cause.
 * @module
 */

export const namespace = 'letterlock-e2e-bindings';

/** Any JSON value, such as a Kubernetes object. */
export type Json = null | boolean | number | string | readonly Json[] | { readonly [name: string]: Json };
type Mutable = { [name: string]: Mutable } | Mutable[] | null | boolean | number | string;

const valid = {
  apiVersion: 'letterlock.dev/v1alpha1',
  kind: 'SecretBinding',
  metadata: { name: 'orders-db', namespace },
  spec: {
    workload: { serviceAccountNames: ['orders'], podSelector: { matchLabels: { app: 'orders' } } },
    keyHeldBy: 'Service',
    secrets: [
      {
        name: 'db',
        keys: ['username', 'password'],
        maxBytes: 16_384,
        opens: 'Once',
        ttl: '24h',
        files: [
          { path: 'db/password', key: 'password', perms: '0440' },
          { path: 'db/url', template: 'postgres://<< .username | urlencode >>@db' },
        ],
      },
    ],
    writers: {
      serviceAccounts: [{ namespace: 'ci', name: 'deployer', secrets: ['db'], factor: 'Sidecar' }],
      identities: [
        {
          name: 'release-bot',
          thumbprint: 'NzbLsXh8uDCcd-6MNwXF4W_7noWXFZAfHkxZsRGC9Xs',
          secrets: ['*'],
          notAfter: '2037-01-01T00:00:00Z',
        },
      ],
    },
    delivery: {
      mountPath: '/run/letterlock',
      containers: [],
      onMissing: 'Wait',
      waitTimeout: '4m',
      onUpdate: { action: 'HTTP', port: 8080, path: '/reload' },
    },
    deletionPolicy: 'Retain',
    readyWhen: 'Accepted',
  },
} as const satisfies Json;

/**
 * Returns the valid binding with the value at a path, such as `spec.secrets.0.ttl`, replaced. The value undefined
 * removes the field.
 */
export function binding(change?: { readonly at: string; readonly to: Json | undefined }): Json {
  const copy = JSON.parse(JSON.stringify(valid)) as Mutable;
  if (change === undefined) return copy;
  const names = change.at.split('.');
  const last = names.pop()!;
  let parent = copy;
  for (const name of names) parent = getMember(parent, name);
  const holder = parent as { [name: string]: Mutable };
  if (change.to === undefined) delete holder[last];
  else holder[last] = change.to as Mutable;
  return copy;
}

function getMember(parent: Mutable, name: string): Mutable {
  const found = (parent as { [name: string]: Mutable })[name];
  if (found === undefined) throw new Error(`The valid binding has no field ${name} on this path`);
  return found;
}
