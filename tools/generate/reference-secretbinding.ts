/** Generates docs/reference/secretbinding.md from the SecretBinding CRD. @module */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { generatedNotice, table } from './markdown.ts';

const root = join(import.meta.dirname, '../..');

/** The subset of an OpenAPI schema that the CRD uses. */
export interface FieldSchema {
  readonly type: string;
  readonly description?: string;
  readonly default?: string;
  readonly enum?: readonly string[];
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, FieldSchema>>;
  readonly items?: FieldSchema;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minItems?: number;
  readonly maxItems?: number;
  readonly 'x-kubernetes-map-type'?: string;
  readonly 'x-kubernetes-validations'?: readonly { readonly message: string }[];
}

interface Definition {
  readonly spec: {
    readonly versions: readonly {
      readonly schema: { readonly openAPIV3Schema: { readonly properties: Readonly<Record<string, FieldSchema>> } };
    }[];
  };
}

/** Returns the text of docs/reference/secretbinding.md. */
export function generateSecretBinding(): string {
  const { spec } = parse(readFileSync(join(root, 'crds/secretbinding.yaml'), 'utf8')) as Definition;
  const schema = spec.versions[0]!.schema.openAPIV3Schema.properties['spec']!;
  return `# SecretBinding

${generatedNotice}

A SecretBinding declares which pods in a namespace receive which secrets, in which files, and who may write those secrets.
Its API version is \`letterlock.dev/v1alpha1\`, and its short name is \`lsb\`. For examples, see
[the tutorial](../tutorials/deliver-secrets-to-pods.md). For the conditions that the service reports, see
[the status reference](kubernetes-status.md).

## Fields

The table lists the fields of \`spec\`. Fields in **bold** are required.

${table(['Field', 'Value', 'Default', 'Description'], listFields(schema))}

## Sharing stored values

A stored version is addressed to the ServiceAccounts that the binding had when its values were written. Three fields give
stored values to someone else. [Only users who may create pods](../concepts/kubernetes-security.md#sharing-stored-values) in
the namespace may add to them, and the condition [\`Shared\`](kubernetes-status.md#shared) reports whether they are in effect.

\`\`\`yaml
spec:
  workload:
    serviceAccountNames: [orders, worker]
    shareEarlierValuesWith: [worker] # Pods of worker also receive what was written for orders alone.
  recipients:
    - { name: dba, thumbprint: RUNJ5CLwUpcZHq0T4h09tSDlq-9SBV5JZLgvshP1k6E } # This key may read the values.
  secrets:
    - name: db
      keys: [username, password]
      allowCopyFrom: { binding: old-orders, secret: db } # The writers may copy that secret into this one.
\`\`\`

Removing a name from the list does not affect the versions that were written while it was listed. Neither that nor removing
a recipient takes back a value that a pod or a person already has, so write a new value too. One-time secrets are never shared. With \`keyHeldBy: Pod\`, a recipient reads the versions that
writers encrypt to it, and is not a keeper: it cannot pass keys to pods.

### When the cluster fills in shareEarlierValuesWith

On a cluster that serves MutatingAdmissionPolicies, as Kubernetes 1.36 does, you usually need not set
\`shareEarlierValuesWith\`. The chart installs a policy that maintains the list when a binding with \`keyHeldBy: Service\` is
updated:

- If a user who may create pods adds a ServiceAccount, the policy adds its name to the list.
- If anyone removes a ServiceAccount, the policy removes its name from the list.
- If \`kubectl replace\` sends a manifest without the list, the policy preserves the list.

The policy leaves the list alone if your manifest sets it, or if the request itself changes it. To add a ServiceAccount
that receives only later writes, set \`shareEarlierValuesWith: []\` in the manifest. To withdraw a name that the policy
added, remove it with \`kubectl edit\`. With a GitOps tool, only a list in the manifest withdraws a name for good, because
the policy adds the name again whenever the tool restores the ServiceAccount. The policy does nothing when a binding is created, so set the list in the manifest
if it must survive deleting and recreating the binding.

Helm and Argo CD detect whether the cluster serves such policies. If you install the output of \`helm template\`, set the
chart value [\`policies.shareWithAddedServiceAccounts\`](values.md) to \`true\`. Without the policy, set the list yourself. The
binding's status gives the command.

## Validation rules

The API server also checks rules that the table does not show. It rejects an invalid binding with one of these messages:

${listRules(schema)
  .map((rule) => `- ${rule}`)
  .join('\n')}
`;
}

/**
 * Returns a table row for each field, in the order of the CRD.
 * @throws Error if a field has no description.
 */
export function listFields(
  { properties = {}, required = [] }: FieldSchema,
  prefix = '',
): readonly (readonly string[])[] {
  return Object.entries(properties).flatMap(([name, field]) => {
    const key = `${prefix}${name}`;
    if (field.description === undefined) throw new Error(`Cannot list ${key}: it has no description`);
    const title = required.includes(name) ? `**\`${key}\`**` : `\`${key}\``;
    const value = field.default === undefined ? '' : `\`${field.default}\``;
    return [[title, describeValue(field), value, escapeHtml(field.description)], ...listMembers(field, key)];
  });
}

/** Escapes `<`, because Markdown would treat `<name>` as HTML. */
const escapeHtml = (text: string): string => text.replaceAll('<', '&lt;');

function listMembers(field: FieldSchema, key: string): readonly (readonly string[])[] {
  // The atomic maps are label selectors, which Kubernetes already documents.
  if (field['x-kubernetes-map-type'] === 'atomic') return [];
  return field.items === undefined ? listFields(field, `${key}.`) : listFields(field.items, `${key}[].`);
}

function describeValue(field: FieldSchema): string {
  if (field.enum !== undefined) return field.enum.map((each) => `\`${each}\``).join(', ');
  const range = listValidationMessages(field)
    .map((rule) => /^expected (\d+[smh] to \d+[smh])$/.exec(rule)?.[1])
    .find((each) => each !== undefined);
  if (range !== undefined) return `duration, ${range}`;
  if (field.type === 'array') return `list of ${field.minItems ?? 0} to ${field.maxItems} items`;
  if (field.type === 'integer') return `${field.minimum} to ${field.maximum}`;
  return field.type;
}

const listValidationMessages = (field: FieldSchema): readonly string[] =>
  (field['x-kubernetes-validations'] ?? []).map(({ message }) => message);

/** Returns the messages of a field's validation rules and those of its members, except for simple format checks. */
function listRules(field: FieldSchema): readonly string[] {
  const members = [...Object.values(field.properties ?? {}), ...(field.items === undefined ? [] : [field.items])];
  const own = listValidationMessages(field).filter((rule) => !rule.startsWith('expected '));
  return [...own, ...members.flatMap(listRules)];
}
