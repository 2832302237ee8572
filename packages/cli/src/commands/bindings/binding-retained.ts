/** `letterlock binding retained`: lists the values that are retained from deleted bindings. @module */
import { retainedConfigMap } from '@letterlock/protocol';
import { clusterOptions, createKubectl, type Kubectl } from '../../kubernetes/kubectl.ts';
import { namespaceOption, resolveNamespace } from '../../kubernetes/namespace.ts';
import { fetchRetainedList } from '../../kubernetes/retained-list.ts';
import { defineCommand } from '../../program/command.ts';
import type { Output } from '../../terminal/output.ts';

export const bindingRetainedCommand = defineCommand({
  description:
    'When a SecretBinding is deleted, the service retains its values for spec.retainFor, and then destroys them. ' +
    'Until then, you can recreate the binding, or copy its secrets to another binding. ' +
    'If a binding is missing but the service did not see its deletion, as after a restore, its values are listed and never destroyed.\n\n' +
    `You need no key. The command reads the ConfigMap ${retainedConfigMap.name}, which the service updates a few ` +
    'seconds after a deletion, unless it is sealed. One-time secrets are not listed.',
  options: { ...namespaceOption, ...clusterOptions },
  examples: { 'letterlock binding retained -n shop': 'list the retained values, and when each will be destroyed' },
  async run({ output }, { options }) {
    const namespace = await resolveNamespace(options);
    await showRetained(output, createKubectl(options), namespace);
  },
});

/** Prints one row for each retained secret of a namespace, and how to recover a secret. */
export async function showRetained(output: Output, kubectl: Kubectl, namespace: string): Promise<void> {
  const { bindings, omitted } = await fetchRetainedList(kubectl, namespace);
  const rows = bindings.flatMap(({ name: binding, destroyAt, secrets }) =>
    secrets.map(({ name: secret, version, keyHeldBy }) => ({
      namespace,
      binding,
      secret,
      version,
      keyHeldBy,
      destroyAt,
    })),
  );
  if (rows.length > 0 || output.isJson)
    output.list('retained', rows, ['BINDING', 'SECRET', 'VERSION', 'KEY HELD BY', 'DESTROYED AT'], (row) => [
      row.binding,
      row.secret,
      String(row.version),
      row.keyHeldBy ?? 'Pod or Reader',
      row.destroyAt ?? 'not scheduled',
    ]);
  if (omitted !== undefined) output.warn(`${omitted} more bindings, whose values are destroyed later, are not listed`);
  output.note(
    rows.length === 0
      ? `No values are retained from deleted bindings in the namespace ${namespace}.`
      : 'To recover these values, recreate the binding under the same name, or copy a secret to another binding; see "kubectl letterlock secret copy --help".',
  );
}
