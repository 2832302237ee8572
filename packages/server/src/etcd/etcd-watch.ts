/**
 * Opens one watch stream to one etcd member. The stream never reconnects: the etcd3 library's own watcher loses events
 * when it does, without saying so.
 * @module
 */
import type { StoreChange } from '@letterlock/core';
import type { IWatchRequest, IWatchResponse } from 'etcd3';
import { createClient, type EtcdCredentials } from './etcd-member.ts';
import { readRevision } from './etcd-response.ts';

export interface EtcdWatchOptions {
  readonly endpoint: string;
  readonly credentials: EtcdCredentials | undefined;
  /** The prefix of all of this installation's records in etcd. It is removed from the reported keys. */
  readonly keyPrefix: string;
  /** The watched prefixes, which consist of ASCII characters. */
  readonly prefixes: readonly string[];
  /** Called once etcd reports the changes below every prefix. Earlier changes are never reported. */
  readonly started: () => void;
  readonly changed: (change: StoreChange) => void;
  /** Called at most once, when the stream has broken and closed itself. It is not called after `close`. */
  readonly failed: (error: unknown) => void;
}

export interface EtcdWatch {
  /** The revision up to which all changes have been reported, or undefined until the watch has started. */
  readonly revision: number | undefined;
  /** Asks the member to confirm its current revision, which advances `revision` even if no watched key has changed. */
  requestProgress(): void;
  close(): void;
}

/** Starts watching. The watch has its own connection, so that closing it cannot interrupt a transaction. */
export function openWatch(options: EtcdWatchOptions): EtcdWatch {
  const { keyPrefix, prefixes } = options;
  const client = createClient(options.endpoint, options.credentials);
  let stream: { write(request: IWatchRequest): void; cancel(): void } | undefined;
  let isClosed = false;
  let created = 0;
  let revision = 0;
  const close = (): void => {
    if (isClosed) return;
    isClosed = true;
    stream?.cancel();
    client.close();
  };
  const fail = (error: unknown): void => {
    if (isClosed) return;
    close();
    options.failed(error);
  };
  const receive = (response: IWatchResponse): void => {
    if (response.canceled) {
      const reason = response.cancel_reason || 'the required revision has been compacted';
      throw new Error(`etcd cancelled the watch: ${reason}`);
    }
    // Events do not advance the revision, because the events of another prefix may still be on their way.
    if (response.events.length === 0) revision = readRevision(response.header.revision);
    if (response.created && (created += 1) === prefixes.length) options.started();
    for (const { type, kv } of response.events) {
      const key = kv.key.toString('latin1').slice(keyPrefix.length);
      options.changed({ key, value: type === 'Put' ? kv.value : undefined, revision: readRevision(kv.mod_revision) });
    }
  };
  const start = async (): Promise<void> => {
    const opened = await client.watchClient.watch();
    opened.on('error', fail);
    stream = opened;
    if (isClosed) return opened.cancel();
    opened.on('end', () => fail(new Error('etcd closed the watch')));
    opened.on('data', (response) => {
      try {
        if (!isClosed) receive(response);
      } catch (error) {
        fail(error);
      }
    });
    for (const prefix of prefixes) opened.write({ create_request: encodePrefix(keyPrefix + prefix) });
  };
  start().catch(fail);
  return {
    get revision() {
      return created === prefixes.length ? revision : undefined;
    },
    requestProgress() {
      if (!isClosed) stream?.write({ progress_request: {} });
    },
    close,
  };
}

function encodePrefix(prefix: string): { readonly key: Buffer; readonly range_end: Buffer } {
  const end = prefix.slice(0, -1) + String.fromCodePoint(prefix.codePointAt(prefix.length - 1)! + 1);
  return { key: Buffer.from(prefix, 'latin1'), range_end: Buffer.from(end, 'latin1') };
}
