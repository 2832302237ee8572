/**
 * Rotates the keys that are stored in records, after the admins have changed. The old shares open those keys in any
 * earlier backup (docs/concepts/key-rotation.md). No key is destroyed, so stored secrets, writes in progress and
 * existing SecretEnvelopes keep working.
 * @mutated
 * @module
 */
import { integer, object, ProblemError } from '@letterlock/protocol';
import { retrying, type AuditedStore } from '../audit/index.ts';
import { scheduleCaReplacement } from '../ca/index.ts';
import { RecordKind } from '../store/index.ts';
import type { BindingKeys } from './binding-keys/binding-keys.ts';
import type { RetainedBindings } from './binding-keys/retained-bindings.ts';
import { readEnvelopeKey } from './envelope-key/envelope-key-record.ts';
import type { EnvelopeKeys } from './envelope-key/envelope-keys.ts';

export interface StoredKeys extends AuditedStore {
  readonly trustDomain: string;
  readonly bindingKeys: Pick<BindingKeys, 'rotateIfOlder'>;
  readonly envelopeKeys: Pick<EnvelopeKeys, 'rotateIfOlder'>;
  readonly retained: Pick<RetainedBindings, 'names'>;
}

/**
 * Marks the start of the rotation for the shares of generation `gen`. `ek` is the number of the envelope key's newest
 * generation at that time. A binding's key is old if its store revision is below that of this record.
 */
const start = object({ ek: integer(), gen: integer(1), v: integer(1, 1) });
const starts = new RecordKind<object, ReturnType<typeof start>>('key-rotation', start, () => 'start');

/**
 * Gives every binding a new key, adds a generation to the envelope key, and schedules the replacement of the CAs. Call
 * it only once no replica can write with the old record key. Each key is rotated once for each `gen`, however many
 * replicas call this function and wherever a call was interrupted.
 * @param gen - The generation of the new shares.
 * @throws 'unavailable', 'sealed', 'internal', or 'conflict' if the envelope key has too many generations.
 */
export async function rotateStoredKeys(keys: StoredKeys, gen: number, signal?: AbortSignal): Promise<void> {
  const { ek, revision } = await markStart(keys, gen);
  // A key that cannot be rotated, for example because its record is corrupt, must not leave the others as they are.
  const failures: unknown[] = [];
  const defer = (error: unknown): void => void failures.push(error);
  await keys.envelopeKeys.rotateIfOlder(ek + 1).catch(defer);
  await scheduleCaReplacement(keys, gen).catch(defer);
  for await (const binding of keys.retained.names()) {
    signal?.throwIfAborted();
    await keys.bindingKeys.rotateIfOlder(binding, revision).catch((cause: unknown) => {
      const detail = `Cannot rotate the key of the binding ${binding}`;
      defer(new ProblemError('internal', { reason: 'binding_key_not_rotated', detail, cause }));
    });
  }
  if (failures.length > 0) throw failures[0];
}

function markStart(keys: StoredKeys, gen: number): Promise<{ readonly ek: number; readonly revision: number }> {
  const { store, barrier } = keys;
  return retrying(async () => {
    const { value, unchanged } = await starts.read(keys, {});
    if (value !== undefined && value.gen >= gen) return { ek: value.ek, revision: unchanged.revision };
    const ek = (await readEnvelopeKey(keys)).generations[0]?.n ?? 0;
    await store.transact({ compare: [unchanged], then: [starts.put(barrier, { ek, gen, v: 1 })] });
    return undefined;
  });
}
