/**
 * Lists the processes that have written audit records, how far checkpoints cover each one, and which lines its sinks
 * lacked. Like checkpoints, the register is not encrypted. It is only a hint for where to look: the signed checkpoints
 * are authoritative.
 * @module
 */
import { encodeUtf8, ProblemError } from '@letterlock/protocol';
import type { Entry, Operation } from '../store/store.ts';
import type { SinkBacklog } from './audit-sink.ts';

/** The key prefix of the register's entries, including the trailing slash. */
export const replicaRegister = 'sys/ckpt/of/';

const replicaPattern = /^[A-Za-z0-9_-]{11}$/;
const numbersPattern = /^(?:0|[1-9][0-9]{0,15})(?: [1-9][0-9]{0,15}){0,2}$/;

/** One process's entry in the register. */
export interface RegisteredReplica {
  readonly replica: string;
  /** The last sequence number that a checkpoint covers. */
  readonly through: number;
  /** The first checkpointed lines that may not have reached any sink, or undefined if there are none. */
  readonly backlog: SinkBacklog | undefined;
  readonly modRevision: number;
}

export function replicaKey(replica: string): string {
  return replicaRegister + replica;
}

/**
 * Builds the operation that writes a register entry. The value is one to three decimal numbers: `through`, then the
 * first record that the sinks lack if they are behind, then the first checkpoint that they lack if there is one.
 */
export function putReplica(replica: string, through: number, backlog?: SinkBacklog): Operation {
  const numbers = [through];
  if (backlog !== undefined && (backlog.record <= through || backlog.checkpoint < Infinity)) {
    numbers.push(Math.min(backlog.record, through + 1));
    if (backlog.checkpoint < Infinity) numbers.push(backlog.checkpoint);
  }
  return { do: 'put', key: replicaKey(replica), value: encodeUtf8(numbers.join(' ')) };
}

/**
 * Parses a register entry.
 * @throws 'internal' (reason `storage_integrity`) if the entry is malformed.
 */
export function readReplica({ key, value, modRevision }: Entry): RegisteredReplica {
  const replica = key.slice(replicaRegister.length);
  const text = Buffer.from(value).toString('latin1');
  const [through, record, checkpoint = Infinity] = text.split(' ').map(Number) as [number, number?, number?];
  if (!replicaPattern.test(replica) || !numbersPattern.test(text) || (record ?? 0) > through + 1) {
    throw new ProblemError('internal', { reason: 'storage_integrity', detail: `Cannot read ${key}` });
  }
  return { replica, through, backlog: record === undefined ? undefined : { record, checkpoint }, modRevision };
}
