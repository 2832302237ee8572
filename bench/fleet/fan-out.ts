/** Measures how fast a write reaches the readers of the popular secret, and how other requests fare meanwhile. @module */
import { setTimeout as pause } from 'node:timers/promises';
import { waitUntil, type Fleet } from './fleet.ts';
import { chooseBinding, locateBinding, popularBinding } from './layout.ts';

export interface FanOut {
  readonly readers: number;
  /** For each write and reader, the milliseconds from the start of the write until the reader had replaced its files. */
  readonly deliveries: readonly number[];
  /** The milliseconds that each other request took while the writes were being delivered. */
  readonly others: readonly number[];
  readonly failedOthers: number;
  /** The replicas' CPU time for each delivery, including the other requests. */
  readonly cpuMilliseconds: number;
}

const writes = 3;
const deliverySeconds = 60;
const otherEveryMilliseconds = 50;

export async function measureFanOut(fleet: Fleet, bindings: number): Promise<FanOut> {
  const pods = Array.from({ length: fleet.agents }, (_, pod) => chooseBinding(pod, bindings));
  const readers = pods.filter((binding) => binding === popularBinding).length;
  const { namespace, name } = locateBinding(bindings - 1);
  const clients = fleet.replicas.map((replica) => fleet.connect(replica));
  // This request is authenticated and authorised, and its response is signed.
  const request = (turn: number): Promise<unknown> =>
    clients[turn % clients.length]!.bindingKey({ namespace, binding: name });
  await Promise.all(clients.map((_, turn) => request(turn)));
  const deliveries: number[] = [];
  const others: Promise<number | undefined>[] = [];
  let cpuSeconds = 0;
  for (let write = 0; write < writes; write += 1) {
    await pause(1000);
    await fleet.takeEvents();
    const [cpuBefore, begin] = [fleet.readCpuSeconds(), Date.now()];
    // Send at a fixed rate, without waiting for responses. Otherwise a stall would count as a single slow request.
    using _ = setInterval(() => others.push(time(request(others.length))), otherEveryMilliseconds);
    await fleet.write(popularBinding);
    await waitUntil('every reader has the new version', deliverySeconds, async () => {
      deliveries.push(...(await fleet.takeEvents()).writes.map((at) => at - begin));
      return deliveries.length >= readers * (write + 1);
    });
    cpuSeconds += fleet.readCpuSeconds() - cpuBefore;
  }
  const answered = (await Promise.all(others)).filter((milliseconds) => milliseconds !== undefined);
  return {
    readers,
    deliveries,
    others: answered,
    failedOthers: others.length - answered.length,
    cpuMilliseconds: (1000 * cpuSeconds) / deliveries.length,
  };
}

/** Returns the milliseconds until a request succeeded, or undefined if it failed. */
function time(request: Promise<unknown>): Promise<number | undefined> {
  const begin = performance.now();
  return request.then(
    () => performance.now() - begin,
    () => undefined,
  );
}
