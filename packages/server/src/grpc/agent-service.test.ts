/** Tests the limits on Watch streams, and that thousands of cancelled streams leak nothing. @module */
import { EventEmitter } from 'node:events';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { Metadata, type ServerWritableStream } from '@grpc/grpc-js';
import { afterEach, describe, expect, test } from '@jest/globals';
import { ChangeSubscribers, WatchedRecords, type LiveBinding, type Permitted } from '@letterlock/core';
import { FakeBarrier, FakeBindings, FixedClock } from '@letterlock/core/testing';
import { encodeDocument } from '@letterlock/protocol';
import { createLog } from '../process/log.ts';
import { AgentLimit } from './agent-limit.ts';
import { createAgentService } from './agent-service.ts';
import type { GrpcCaller } from './grpc-listener.ts';
import { WatchHub, type WatchedSession } from '../agent-api/watch-hub.ts';

type Stream = ServerWritableStream<Buffer, Buffer>;

const hubs: WatchHub[] = [];

/** Creates a service whose pods may each read one secret, and counts its active streams. */
function createService(maxAgents = 2048) {
  const facts = { following: 0, isAuthenticated: false, closed: [] as string[] };
  const session = {
    secrets: { latest: async () => 1 },
    watchedRecords: new WatchedRecords({ barrier: new FakeBarrier(), changes: new ChangeSubscribers() }),
    bindings: new FakeBindings(),
    authorities: { seq: 1 },
  } as unknown as WatchedSession;
  const hub = new WatchHub({ session, isUnsealed: () => true, clock: new FixedClock() });
  hubs.push(hub);
  const binding = { namespace: 'shop', name: 'b', secrets: [{ name: 'db', opens: 'Unlimited' }] };
  const permission = { action: { act: 'secret.read', path: 'k8s/shop/b/db' } };
  const watched = {
    binding: binding as unknown as LiveBinding,
    secret: 'db',
    permission: permission as unknown as Permitted<'secret.read'>,
  };
  const service = createAgentService({
    log: createLog('silent'),
    limit: new AgentLimit(maxAgents),
    calls: {
      handle: {} as never,
      issueNonce: () => 'nonce',
      proofFailed: () => undefined,
      checkCaller: () => undefined,
      watch: async ({ caller }, emit, signal) => {
        facts.following += 1;
        try {
          await hub.follow({
            workload: { ns: 'shop', sa: 'orders', pod: caller.thumbprint },
            notAfter: Infinity,
            wantsPlans: false,
            isStillEnrolled: async () => caller.thumbprint !== 'key of revoked',
            listSecrets: () => [watched],
            emit,
            signal,
          });
        } finally {
          facts.following -= 1;
        }
      },
    },
  });
  const createCaller = (peer: string): GrpcCaller => ({
    thumbprint: `key of ${peer}`,
    certificate: new Uint8Array(0),
    remoteAddress: '10.0.0.1',
    markAuthenticated: () => (facts.isAuthenticated = true),
    onClose: () => undefined,
    closeSoon: () => void facts.closed.push(peer),
  });
  const callers = new Map<string, GrpcCaller>();
  const findCaller = (peer: string) => callers.set(peer, callers.get(peer) ?? createCaller(peer)).get(peer);
  const watch = service(findCaller).implementation['Watch'] as (stream: Stream) => void;
  return { facts, watch };
}

const opened: EventEmitter[] = [];
// Close the streams even after a failure, because an open stream would prevent the process from exiting.
afterEach(() => {
  for (const stream of opened.splice(0)) stream.emit('close');
  for (const hub of hubs.splice(0)) hub.close();
});

let pods = 0;

/**
 * Opens a stream, by default for a new pod. `firstEvent` resolves on its first event, and `over` with its final status.
 */
function open(watch: (stream: Stream) => void, pod = `pod ${(pods += 1)}`) {
  const firstEvent = Promise.withResolvers<void>();
  const over = Promise.withResolvers<number>();
  const metadata = new Metadata();
  metadata.set('letterlock-proof', 'a.b.c');
  const stream = Object.assign(new EventEmitter(), {
    request: Buffer.from(encodeDocument(Buffer.from('{}'))),
    metadata,
    getPeer: () => pod,
    write: () => firstEvent.resolve(),
    end: () => over.resolve(0),
  });
  stream.on('error', ({ code }: { readonly code: number }) => over.resolve(code));
  opened.push(stream);
  watch(stream as unknown as Stream);
  return { firstEvent: firstEvent.promise, over: over.promise, cancel: () => stream.emit('close') };
}

describe('Watch', () => {
  test('leaks no streams, timers or memory when it is cancelled 10,000 times', async () => {
    const { facts, watch } = createService();
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    const used = (): number => {
      collect();
      return process.memoryUsage().heapUsed;
    };
    const timers = (): number => process.getActiveResourcesInfo().filter((name) => name === 'Timeout').length;
    const cancelMany = async (rounds: number): Promise<void> => {
      for (let round = 0; round < rounds; round += 1) {
        const streams = Array.from({ length: 500 }, (_, index) => open(watch, `pod ${index}`));
        await Promise.all(streams.map(({ firstEvent }) => firstEvent));
        for (const { cancel } of streams) cancel();
        expect(await Promise.all(streams.map(({ over }) => over))).toEqual(streams.map(() => 0));
        opened.splice(0);
      }
    };
    await cancelMany(2);
    const [heapBefore, timersBefore] = [used(), timers()];
    // This exceeds the limit per process, so it passes only if each cancelled stream is removed from the count.
    await cancelMany(20);
    expect(facts.following).toBe(0);
    expect(timers() - timersBefore).toBeLessThanOrEqual(0);
    // This allows less than 400 bytes per stream.
    expect(used() - heapBefore).toBeLessThan(4_000_000);
  }, 20_000);

  test('marks its connection as authenticated with the first event', async () => {
    const { facts, watch } = createService();
    const { firstEvent, cancel, over } = open(watch);
    expect(facts.isAuthenticated).toBe(false);
    await firstEvent;
    expect(facts.isAuthenticated).toBe(true);
    cancel();
    await over;
  });

  test('is refused above two streams for each allowed agent, and accepted again once one closes', async () => {
    const { watch } = createService(2100);
    const streams = Array.from({ length: 4200 }, (_, index) => open(watch, `pod ${index % 2100}`));
    await Promise.all(streams.map(({ firstEvent }) => firstEvent));
    expect(await open(watch, 'pod 1').over).toBe(8);
    streams[0]!.cancel();
    await streams[0]!.over;
    const later = open(watch, 'pod 1');
    await later.firstEvent;
    for (const { cancel } of [...streams, later]) cancel();
    await Promise.all(streams.map(({ over }) => over));
  }, 20_000);

  test('is refused for the agents beyond the limit, even if all of them arrive at once', async () => {
    const { watch } = createService(2);
    const streams = Array.from({ length: 4 }, () => open(watch));
    const outcomes = streams.map(({ firstEvent, over }) => Promise.race([firstEvent.then(() => 'served'), over]));
    expect(await Promise.all(outcomes)).toEqual(['served', 'served', 14, 14]);
  });

  test('closes the connection of a revoked pod, which frees its place', async () => {
    const { facts, watch } = createService();
    await Promise.all([open(watch).firstEvent, open(watch, 'revoked').over]);
    expect(facts.closed).toEqual(['revoked']);
  });

  test('is refused for a pod that has eight streams, but not for other pods', async () => {
    const { watch } = createService();
    const streams = Array.from({ length: 8 }, () => open(watch, 'greedy'));
    await Promise.all(streams.map(({ firstEvent }) => firstEvent));
    expect(await open(watch, 'greedy').over).toBe(8);
    await open(watch).firstEvent;
    streams[0]!.cancel();
    await streams[0]!.over;
    await open(watch, 'greedy').firstEvent;
  });
});
