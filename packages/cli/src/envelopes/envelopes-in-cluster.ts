/** Finds the SecretEnvelopes in a cluster that are encrypted to given generations of the envelope key. @module */
import { isProblemError, kubernetesGroup, parseJwe, typ } from '@letterlock/protocol';
import { CommandError } from '../errors/exit-status.ts';
import { createReadError, type Kubectl } from '../kubernetes/kubectl.ts';

/** Prints one line for each envelope, without its payload, which can be large. */
const template = '{range .items[*]}{.metadata.namespace}/{.metadata.name} {.spec.slots[0]}{"\\n"}{end}';
const maxSlotCharacters = 4096;

/**
 * Lists the envelopes of all namespaces that are encrypted to one of the keys.
 * @returns Their names as `namespace/name`, or the reason why they cannot be listed.
 */
export async function findEnvelopesUsing(
  kubectl: Kubectl,
  keyIds: readonly string[],
): Promise<{ readonly names: readonly string[] } | { readonly failure: string }> {
  try {
    const words = ['get', `secretenvelopes.${kubernetesGroup}`, '-A', `--output=jsonpath=${template}`];
    const { isOk, stdout, stderr } = await kubectl(words);
    if (!isOk) throw createReadError('the SecretEnvelopes', stderr);
    const lines = stdout.split('\n').map((line) => line.split(' '));
    return { names: lines.flatMap(([name = '', slot = '']) => (keyIds.includes(readKeyId(slot)) ? [name] : [])) };
  } catch (error) {
    if (error instanceof CommandError) return { failure: error.message };
    throw error;
  }
}

/** Returns the id of the key that a slot is encrypted to, or an empty string if the slot is damaged. */
function readKeyId(slot: string): string {
  try {
    return parseJwe(slot, typ.slot, maxSlotCharacters).header.kid ?? '';
  } catch (error) {
    if (isProblemError(error)) return '';
    throw error;
  }
}
