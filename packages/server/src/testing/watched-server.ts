/**
 * Runs the real server as a child process that dumps its memory on request. It forwards its Kubernetes API calls to the
 * test.
 * @module
 */
import { readFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { setFlagsFromString, writeHeapSnapshot } from 'node:v8';
import type { Barrier, LiveBinding, AcceptedAgentConfigs } from '@letterlock/core';
import { KeyringBarrier } from '@letterlock/core/testing/stored-records';
import { loadConfig } from '../config/config.ts';
import type { KubernetesPorts } from '../session/kubernetes-ports.ts';
import { startServer } from '../main.ts';

/** The contents of the file that the child process's first argument names. */
export interface WatchedServerSettings {
  readonly flags: Readonly<Record<string, string | readonly string[]>>;
  readonly forms: AcceptedAgentConfigs;
  /** The keepers (`holders`) and writers of the binding `shop/kept`, whose key is held by pods. */
  readonly kept: Pick<LiveBinding, 'holders' | 'writers'>;
  /** Whether to disable the encryption of stored records (the barrier). */
  readonly isBarrierDisabled: boolean;
}

/** A Kubernetes API call that the child forwards to the test. */
export interface WitnessCall {
  readonly number: number;
  readonly call: keyof KubernetesPorts['witness'];
  readonly args: readonly unknown[];
}
/**
 * A message from the test: the result of an API call, or a request to dump memory to the files `strings` and `buffers`.
 */
export type ParentMessage =
  { readonly number: number; readonly answer: unknown } | { readonly strings: string; readonly buffers: string };

const { flags, forms, kept, isBarrierDisabled } = JSON.parse(
  readFileSync(process.argv[2]!, 'utf8'),
) as WatchedServerSettings;
const waiting = new Map<number, (answer: unknown) => void>();
let callCount = 0;

function callWitness(call: WitnessCall['call'], ...args: readonly unknown[]): Promise<unknown> {
  callCount += 1;
  const witnessCall: WitnessCall = { number: callCount, call, args };
  process.send!(witnessCall);
  return new Promise((resolve) => waiting.set(witnessCall.number, resolve));
}

/**
 * Dumps all strings and buffers. A heap snapshot omits the contents of buffers, so they go to a second file. Both dumps
 * start with a garbage collection.
 */
async function dumpMemory({ strings, buffers }: Extract<ParentMessage, { readonly strings: string }>): Promise<void> {
  setFlagsFromString('--heap-snapshot-string-limit=1000000');
  writeHeapSnapshot(strings);
  const session = new Session();
  session.connect();
  const { result: prototype } = await session.post('Runtime.evaluate', { expression: 'ArrayBuffer.prototype' });
  const { objects } = await session.post('Runtime.queryObjects', { prototypeObjectId: prototype.objectId! });
  const { exceptionDetails } = await session.post('Runtime.callFunctionOn', {
    objectId: objects.objectId!,
    functionDeclaration: `function (file) {
      const { appendFileSync } = process.getBuiltinModule('node:fs');
      for (const buffer of this) if (!buffer.detached) appendFileSync(file, new Uint8Array(buffer));
    }`,
    arguments: [{ value: buffers }],
  });
  session.disconnect();
  if (exceptionDetails !== undefined) throw new Error(`Cannot write the buffers: ${exceptionDetails.text}`);
  process.send!('dumped');
}

process.on('message', (message: ParentMessage) => {
  if ('strings' in message) {
    void dumpMemory(message);
    return;
  }
  waiting.get(message.number)!(message.answer);
  waiting.delete(message.number);
});

if (isBarrierDisabled) {
  // Return copies, because callers erase the plaintext after each use.
  const nothing: Barrier = {
    getKey: (path) => path,
    encrypt: (_, plaintext) => Uint8Array.from(plaintext),
    decrypt: (_, record) => Uint8Array.from(record),
  };
  Object.assign(KeyringBarrier.prototype, nothing);
}
const binding: LiveBinding = {
  ...kept,
  namespace: 'shop',
  name: 'kept',
  uid: 'uid-of-the-binding',
  generation: 1,
  keyHeldBy: 'Pod',
  serviceAccountNames: ['orders'],
  selectsPod: () => true,
  secrets: [{ name: 'db', opens: 'Unlimited' }],
};
const ended = new AbortController();
process.on('disconnect', () => ended.abort());
await startServer(loadConfig({ flags }), {
  signal: ended.signal,
  workloadPorts: {
    witness: {
      reviewToken: (review) => callWitness('reviewToken', review),
      readPod: (namespace, name) => callWitness('readPod', namespace, name),
    },
    bindings: {
      isCurrent: () => true,
      findBinding: (namespace, name) => (`${namespace}/${name}` === 'shop/kept' ? binding : undefined),
      listBindings: () => [binding],
      listBindingsOf: () => [binding],
      subscribe: () => new DisposableStack(),
    },
    forms: () => forms,
    checkSourceAddress: true,
    serviceHosts: [],
    // Create the binding's key, as the controller would.
    unsealed: (services) => void services?.bindingKeys.ensure('shop', 'orders-db'),
  },
});
