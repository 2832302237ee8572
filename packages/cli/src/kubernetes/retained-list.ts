/** Reads the list of retained values that the service publishes in a namespace. @module */
import { readRetainedList, retainedConfigMap, type RetainedList } from '@letterlock/protocol';
import { CommandError } from '../errors/exit-status.ts';
import { suggestKubectl } from '../errors/suggested-commands.ts';
import { read, type Kubectl } from './kubectl.ts';

/**
 * Returns the deleted bindings whose values are retained. The list follows a deletion after a few seconds.
 * @throws CommandError if the list cannot be read.
 */
export async function fetchRetainedList(kubectl: Kubectl, namespace: string): Promise<RetainedList> {
  const { name, entry } = retainedConfigMap;
  const words = ['configmap', name, '-n', namespace];
  const found = await read<{ readonly data?: Readonly<Record<string, string>> }>(kubectl, words);
  if (found === undefined) return { bindings: [] };
  try {
    return readRetainedList(JSON.parse(found.data?.[entry] ?? ''), '');
  } catch {
    throw new CommandError(
      'unavailable',
      `Cannot list the retained values: the ConfigMap ${namespace}/${name} does not hold the service's list`,
      `delete it with "${suggestKubectl(`delete ${words.join(' ')}`)}", and the service recreates it if any values are retained`,
    );
  }
}
