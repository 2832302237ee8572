import { afterEach, describe, expect, jest, test } from '@jest/globals';
import { createIdentity } from '@letterlock/client';
import { getVerifyingKey, generateSigningKey } from '@letterlock/crypto';
import { ProblemError, type PodDelivery, type WatchEvent } from '@letterlock/protocol';
import { Backoff } from '../connection/backoff.ts';
import { Delivery } from './delivery.ts';
import { createLog } from '../log.ts';
import type { Link } from '../connection/enrolment.ts';
import { Metrics } from '../socket/metrics.ts';
import type { OnceSecrets } from '../once/once-secrets.ts';
import { PlanGate } from '../plans/plan-gate.ts';
import { SecretStore, type HeldSecret } from './secret-store.ts';
import { serviceOrigin, createValues } from '../testing/values.ts';
import { Waiting } from './waiting.ts';

const stops: AbortController[] = [];
// Stop even after a failed test, because a running delivery loop would prevent the process from exiting.
afterEach(() => {
  for (const stop of stops.splice(0)) stop.abort();
  jest.restoreAllMocks();
});

const none = new Uint8Array(0);
const createEvent = (binding: string, wrap = ''): WatchEvent => ({
  binding: `shop/${binding}`,
  secret: 'db',
  version: wrap === '' ? 0 : 1,
  delivery: none,
  wrap,
  keys: [],
});
const endOfListing: WatchEvent = { binding: '', secret: '', version: 0, delivery: none, wrap: '', keys: [] };

/** Starts a delivery loop whose Watch events the test supplies. */
function startDelivery(
  delivery: PodDelivery = { files: [] },
  mode: 'sidecar' | 'init' = 'sidecar',
  staysRunning = false,
) {
  const stop = new AbortController();
  stops.push(stop);
  const log = createLog({ level: 'error', write: () => undefined, now: () => new Date(0) });
  const waiting = new Waiting(log, () => 0);
  const sets: string[] = [];
  const clock = { seconds: 0, isUnavailable: false };
  let stream:
    | { readonly emit: (event: WatchEvent) => void; readonly end: () => void; readonly fail: (error: Error) => void }
    | undefined;
  const rpc = {
    watch: async (emit: (event: WatchEvent) => void, signal: AbortSignal) => {
      if (clock.isUnavailable) throw new ProblemError('sealed');
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      stream = { emit, end: resolve, fail: reject };
      // A real stream closes in a later turn of the event loop.
      signal.addEventListener('abort', () => setImmediate(resolve), { once: true });
      await promise;
      stream = undefined;
    },
  };
  const trust = { instanceKey: getVerifyingKey(generateSigningKey('P-256')), caCertificates: [], seq: 1 };
  const link = { rpc, trust } as unknown as Link;
  const once = {
    acknowledge: async () => undefined,
    isDue: () => true,
    isWaiting: false,
    retainOnly: () => undefined,
    open: async (
      { wrap }: { readonly wrap: string },
      _link: Link,
      _signal: AbortSignal,
      accept: (secret: HeldSecret) => void,
    ) =>
      accept({
        version: 1,
        instance: trust.instanceKey.thumbprint,
        wrap,
        origin: serviceOrigin,
        values: createValues({ value: wrap }),
      }),
    needsAcknowledgement: () => false,
    getWaitingReason: () => undefined,
  } as unknown as OnceSecrets;
  const store = new SecretStore();
  // No plan arrives in these tests, so nothing is written to the volume.
  const gate = new PlanGate({
    volume: '/nonexistent',
    trusted: undefined,
    agentId: '',
    namespace: 'shop',
    store,
    persist: () => undefined,
    log,
  });
  const delivered = new Delivery({
    settings: {
      namespace: 'shop',
      delivery,
      selector: 'spiffe://x/ns/shop/sa/orders',
      isWriter: false,
      mode,
      staysRunning,
    },
    identity: createIdentity(),
    enrolment: { link, waitForLink: async () => link },
    store,
    gate,
    once,
    write: (files) =>
      void sets.push(files.map(({ path, content }) => `${path}=${Buffer.from(content).toString()}`).join(' ')),
    hadSet: false,
    updated: () => undefined,
    nowSeconds: () => clock.seconds,
    log,
    metrics: new Metrics(),
    waiting,
  });
  delivered.ready.catch(() => undefined);
  const running = delivered.run(stop.signal);
  const until = async (predicate: () => boolean): Promise<void> => {
    const deadline = Date.now() + 4000;
    while (!predicate()) {
      if (Date.now() > deadline) throw new Error(`Timed out waiting for a condition: ${sets.join(' | ')}`);
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
  };
  /** Restarts the Watch stream, and sends these events as a complete listing. */
  const list = async (...events: readonly WatchEvent[]): Promise<void> => {
    const before = stream;
    before?.end();
    await until(() => stream !== undefined && stream !== before);
    for (const event of [...events, endOfListing]) stream!.emit(event);
  };
  return {
    delivered,
    once,
    stop: (): Promise<void> => {
      stop.abort();
      return running;
    },
    waiting,
    clock,
    sets,
    until,
    list,
    end: () => stream!.end(),
    fail: (error: Error) => stream!.fail(error),
    emit: (event: WatchEvent) => stream!.emit(event),
  };
}

describe('Delivery', () => {
  test.each([
    { pod: 'has its files', wrap: 'first', name: 'TimeoutError', method: 'recordTimeout' },
    { pod: 'has its files', wrap: 'first', name: 'Error', method: 'recordFailure' },
    { pod: 'waits for its files', wrap: '', name: 'TimeoutError', method: 'recordFailure' },
  ])('takes the delay after $name from $method if the pod $pod', async ({ wrap, name, method }) => {
    const called: string[] = [];
    for (const each of ['recordTimeout', 'recordFailure'] as const)
      jest.spyOn(Backoff.prototype, each).mockImplementation(() => called.push(each));
    const { delivered, waiting, until, list, fail } = startDelivery();
    await list(createEvent('orders', wrap));
    await until(() => delivered.isReady || waiting.current !== undefined);
    fail(Object.assign(new Error('The stream failed'), { name }));
    await until(() => called.length > 0);
    expect(called).toEqual([method]);
  });

  test('reports NoBinding instead of NotWritten after the binding is deleted', async () => {
    const { waiting, until, list } = startDelivery();
    await list(createEvent('orders'));
    await until(() => waiting.current !== undefined);
    expect(waiting.current?.reason).toBe('NotWritten');
    await list();
    await until(() => waiting.current?.reason !== 'NotWritten');
    expect(waiting.current?.reason).toBe('NoBinding');
  });

  test('waits for the binding that an environment variable refers to, even if another one is offered', async () => {
    const env = [{ binding: 'orders', secret: 'db', key: 'value', name: 'DB' }];
    const { waiting, sets, until, list } = startDelivery({ env, files: [] });
    await list(createEvent('mail', 'm1'));
    await until(() => waiting.current !== undefined);
    expect(waiting.current?.reason).toBe('NoBinding');
    expect(sets).toEqual([]);
    await list(createEvent('orders', 'o1'));
    await until(() => sets.length === 1);
    expect(sets[0]).toContain("DB='o1'");
  });

  test('restarts the wait timeout after the service was unavailable', async () => {
    const { delivered, waiting, clock, until, list, end } = startDelivery(
      { files: [], wait_timeout_seconds: 100 },
      'init',
    );
    const failed = delivered.ready.then(
      () => 'ready',
      () => 'failed',
    );
    const checkAt = (seconds: number): Promise<string> => {
      clock.seconds = seconds;
      delivered.checkTime();
      return Promise.race([failed, Promise.resolve('waits')]);
    };
    await list(createEvent('orders'));
    await until(() => waiting.current?.reason === 'NotWritten');
    clock.isUnavailable = true;
    end();
    await until(() => waiting.current?.reason === 'Sealed');
    expect(await checkAt(500)).toBe('waits');
    clock.isUnavailable = false;
    await list(createEvent('orders'));
    await until(() => waiting.current?.reason === 'NotWritten');
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(await checkAt(599)).toBe('waits');
    void checkAt(600);
    expect(await failed).toBe('failed');
  });

  test.each([
    { name: 'a sidecar continues to wait by default', mode: 'sidecar', onMissing: undefined, is: 'waits' },
    { name: 'a sidecar with onMissing Wait continues to wait', mode: 'sidecar', onMissing: 'Wait', is: 'waits' },
    { name: 'a sidecar with onMissing Fail fails', mode: 'sidecar', onMissing: 'Fail', is: 'failed' },
    { name: 'an agent in init mode fails', mode: 'init', onMissing: 'Wait', is: 'failed' },
  ] as const)('after the wait timeout, $name', async ({ mode, onMissing, is }) => {
    const missingSetting = onMissing === undefined ? {} : { on_missing: onMissing };
    const { delivered, waiting, clock, until, list } = startDelivery(
      { files: [], wait_timeout_seconds: 100, ...missingSetting },
      mode,
    );
    const ended = delivered.ready.then(
      () => 'ready',
      () => 'failed',
    );
    await list(createEvent('orders'));
    await until(() => waiting.current?.reason === 'NotWritten');
    clock.seconds = 100;
    delivered.checkTime();
    expect(await Promise.race([ended, new Promise((resolve) => setImmediate(resolve, 'waits'))])).toBe(is);
  });

  test('continues to wait despite onMissing Fail if the webhook has asked the sidecar to stay running', async () => {
    const pod = { files: [], wait_timeout_seconds: 100, on_missing: 'Fail' } as const;
    const { delivered, waiting, clock, until, list, emit, sets } = startDelivery(pod, 'sidecar', true);
    await list(createEvent('orders'));
    await until(() => waiting.current?.reason === 'NotWritten');
    clock.seconds = 100;
    delivered.checkTime();
    emit(createEvent('orders', 'o1'));
    await delivered.ready;
    expect(sets).toEqual(['db/value=o1']);
  });

  test('stops without spinning when it is aborted while a retry is pending', async () => {
    const { once, stop, until, list, waiting } = startDelivery();
    let attempts = 0;
    // The limit breaks a busy loop, so that the test fails instead of hanging.
    Object.defineProperty(once, 'isWaiting', { get: () => (attempts += 1) < 1000 });
    await list(createEvent('orders'));
    await until(() => waiting.current?.reason === 'NotWritten' && attempts > 0);
    const before = attempts;
    await stop();
    expect(attempts - before).toBeLessThanOrEqual(1);
  });

  test.each([{ binding: 'shop/..' }, { secret: '../../db/env' }, { wrap: '/../../db/env' }])(
    'ignores an offer whose name could lead out of the folder for claims: %j',
    async (change) => {
      const { sets, until, list } = startDelivery();
      await list({ ...createEvent('mail', 'm1'), secret: 'key', ...change }, createEvent('orders', 'o1'));
      await until(() => sets.length === 1);
      expect(sets).toEqual(['db/value=o1']);
    },
  );

  test('retains the files of a deleted binding, even when other secrets change', async () => {
    const { sets, until, list, emit } = startDelivery({ files: [], bindings: ['mail', 'orders'] });
    await list(createEvent('mail', 'm1'), { ...createEvent('orders', 'o1'), secret: 'key' });
    await until(() => sets.length === 1);
    await list(createEvent('mail', 'm1'));
    emit(createEvent('mail', 'm2'));
    await until(() => sets.length === 2);
    expect(sets).toEqual(['db/value=m1 key/value=o1', 'db/value=m2 key/value=o1']);
  });

  test('reports AgentOlder for unknown binding settings, and continues with the previous settings', async () => {
    const { waiting, sets, until, list, emit } = startDelivery();
    const newer = { delivery: Buffer.from('{"in_a_later_release":1}') };
    await list({ ...createEvent('mail', 'm1'), ...newer });
    await until(() => waiting.current !== undefined);
    expect(waiting.current?.reason).toBe('AgentOlder');
    expect(sets).toEqual([]);
    emit(createEvent('mail', 'm2'));
    await until(() => sets.length === 1 && waiting.current === undefined);
    emit({ ...createEvent('mail', 'm3'), ...newer });
    await until(() => sets.length === 2);
    expect(waiting.current?.reason).toBe('AgentOlder');
    expect(sets).toEqual(['db/value=m2', 'db/value=m3']);
  });

  test("lets another secret take over the path of a deleted binding's file", async () => {
    const { sets, until, list } = startDelivery();
    await list(createEvent('mail', 'm1'));
    await until(() => sets.length === 1);
    await list(createEvent('orders', 'o1'));
    await until(() => sets.length === 2);
    expect(sets).toEqual(['db/value=m1', 'db/value=o1']);
  });
});
