/** Builds the kubectl commands that add a key, a writer or a recipient to a SecretBinding. @module */
import type { BindingPlace, BindingSecretName } from '@letterlock/client';
import { isPlainName } from '@letterlock/protocol';
import type { BindingSpec, ListedIdentity } from '../binding-write/binding-object.ts';
import { quoteForShell } from '../errors/shell-word.ts';
import { suggestKubectl } from '../errors/suggested-commands.ts';

/** One operation of a JSON Patch (RFC 6902). */
export interface PatchOperation {
  readonly op: 'add' | 'remove' | 'replace' | 'test';
  readonly path: string;
  readonly value?: unknown;
}

/** Returns the kubectl command that applies a JSON Patch to a binding. */
export function suggestPatch({ namespace, binding }: BindingPlace, operations: readonly PatchOperation[]): string {
  const patch = quoteForShell(JSON.stringify(operations));
  return suggestKubectl(`-n ${namespace} patch lsb ${binding} --type json -p ${patch}`);
}

/** Returns the kubectl command that opens a binding in an editor. */
export function suggestEdit({ namespace, binding }: BindingPlace): string {
  return suggestKubectl(`-n ${namespace} edit lsb ${binding}`);
}

/** Returns the key's name, or a placeholder if the name may be a value that was typed in the wrong place. */
export function formatKeyName(key: string): string {
  // Keys are often longer than other names, as in AWS_SECRET_ACCESS_KEY, so each word is checked separately.
  return key.split(/[-_.]/).every((word) => word === '' || isPlainName(word)) ? key : 'KEY';
}

/**
 * Returns the command that lists an identity under `spec.recipients`.
 * @param spec - The binding in the cluster. Without it, the result describes the edit instead.
 */
export function suggestRecipient(place: BindingPlace, spec: BindingSpec | undefined, id: string): string {
  if (spec === undefined) return `add {name: …, thumbprint: ${id}} to its spec.recipients`;
  const entry = { name: chooseEntryName(spec, id), thumbprint: id };
  return suggestPatch(place, append('/spec/recipients', spec.recipients, [entry]));
}

/**
 * Returns the command that lists an identity as a writer of some secrets.
 * @param spec - The binding in the cluster. Without it, the result describes the edit instead.
 */
export function suggestWriter(
  place: BindingPlace,
  spec: BindingSpec | undefined,
  id: string,
  secrets: readonly string[],
): string {
  if (spec === undefined)
    return `its spec.writers.identities must have {name: …, thumbprint: ${id}, secrets: [${secrets.join(', ')}]}`;
  const identities = spec.writers?.identities;
  const index = identities?.findIndex(({ thumbprint }) => thumbprint === id) ?? -1;
  if (index >= 0) return suggestPatch(place, append(`/spec/writers/identities/${index}/secrets`, [], secrets));
  const entry = { name: chooseEntryName(spec, id), thumbprint: id, secrets };
  return suggestPatch(
    place,
    spec.writers === undefined
      ? [{ op: 'add', path: '/spec/writers', value: { identities: [entry] } }]
      : append('/spec/writers/identities', identities, [entry]),
  );
}

/** Returns the command that lets some ServiceAccounts of a binding receive the values that are already stored. */
export function suggestSharing(place: BindingPlace, { workload }: BindingSpec, names: readonly string[]): string {
  const shared = workload?.shareEarlierValuesWith;
  const added = names.filter((name) => shared?.includes(name) !== true);
  return suggestPatch(place, append('/spec/workload/shareEarlierValuesWith', shared, added));
}

/** Returns the command that adds keys to a secret of a binding, and removes others. */
export function suggestKeys(
  place: BindingSecretName,
  { secrets = [] }: BindingSpec,
  change: { readonly add: readonly string[]; readonly remove: readonly string[] },
): string {
  const index = secrets.findIndex(({ name }) => name === place.secret);
  const path = `/spec/secrets/${index}/keys`;
  // Remove from the end of the list, so that each removal leaves the remaining positions unchanged.
  const positions = change.remove.map((key) => secrets[index]!.keys.indexOf(key)).toSorted((one, other) => other - one);
  return suggestPatch(place, [
    ...append(path, [], change.add.map(formatKeyName)),
    ...positions.map((position) => ({ op: 'remove', path: `${path}/${position}` }) as const),
  ]);
}

/** Returns the operations that append to a list, which the object may not have yet. */
export function append(
  path: string,
  list: readonly unknown[] | undefined,
  values: readonly unknown[],
): readonly PatchOperation[] {
  if (list === undefined) return values.length === 0 ? [] : [{ op: 'add', path, value: values }];
  return values.map((value) => ({ op: 'add', path: `${path}/-`, value }));
}

/** Reuses the name that the binding already has for an identity, or derives a name from the identity's id. */
function chooseEntryName({ writers, recipients = [] }: BindingSpec, id: string): string {
  const listed: readonly ListedIdentity[] = [...(writers?.identities ?? []), ...recipients];
  const name = listed.find(({ thumbprint }) => thumbprint === id)?.name;
  const isFree = name !== undefined && listed.every((each) => each.name !== name || each.thumbprint === id);
  return isFree ? name : `key-${id.toLowerCase().replaceAll(/[-_]/g, '').slice(0, 8)}`;
}
