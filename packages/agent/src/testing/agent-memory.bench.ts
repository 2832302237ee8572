/**
 * Measures the agent's startup time and memory use. The agent is bundled and run with the same flags as in its image.
 * Memory is measured at rest with 1 and 50 secrets, and after the number of calls in the environment variable CALLS. If
 * MINUTES is set, memory is instead measured for that many minutes under updates and certificate renewals. Results from
 * different machines are not comparable.
 * @module
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo, type Server } from 'node:net';
import { cpus } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { reservePort } from '@letterlock/server/testing/ports';
import { AgentWorld, eventually, target, writerToken } from './agent-world.ts';
import type { RunningAgent } from './running-agent.ts';

const calls = Number(process.env['CALLS'] ?? 400);
const minutes = Number(process.env['MINUTES'] ?? 0);
const restMilliseconds = 3000;
const starts = 9;

interface Memory {
  readonly rss: number;
  readonly pss: number;
  readonly anonymous: number;
}

/** Reads the agent's memory use from /proc, in KiB. */
function readMemory(agent: RunningAgent): Memory {
  const rollup = readFileSync(`/proc/${agent.processId}/smaps_rollup`, 'utf8');
  const field = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(rollup)?.[1]);
  return { rss: field('Rss'), pss: field('Pss'), anonymous: field('Anonymous') };
}

function print(what: string, { rss, pss, anonymous }: Memory): void {
  const mebibytes = (kib: number): string => (kib / 1024).toFixed(1).padStart(6);
  process.stdout.write(
    `${what.padEnd(44)} RSS ${mebibytes(rss)}  PSS ${mebibytes(pss)}  anonymous ${mebibytes(anonymous)} MiB\n`,
  );
}

async function write(agent: RunningAgent, secret: string, text: string): Promise<void> {
  const headers = { 'content-type': 'application/json', 'letterlock-writer-token': writerToken };
  const { status, body } = await agent.request('PUT', target(secret), {
    headers,
    body: JSON.stringify({ value: text }),
  });
  if (status !== 201) throw new Error(`Cannot write: ${body}`);
}

function written(agent: RunningAgent, secret: string, text = 'x'.repeat(64)): Promise<true> {
  return eventually('the secret is written', () =>
    write(agent, secret, text).then(
      () => true as const,
      () => undefined,
    ),
  );
}

async function measure(secrets: number): Promise<void> {
  const world = await AgentWorld.start();
  try {
    world.offer(Array.from({ length: secrets }, (_, n) => `s${n}`));
    const agent = world.startAgent({ isWriter: true });
    for (let n = 0; n < secrets; n += 1) await written(agent, `s${n}`);
    await eventually('the agent is ready', async () =>
      (await agent.request('GET', '/healthz')).status === 200 ? true : undefined,
    );
    await pause(restMilliseconds);
    print(`at rest, ${secrets} secret${secrets === 1 ? '' : 's'}`, readMemory(agent));
    if (secrets > 1) return;
    for (let n = 0; n < calls / 2; n += 1) await write(agent, 's0', `y${n}`);
    await pause(restMilliseconds);
    print(`after ${calls} calls (a write and a read each)`, readMemory(agent));
  } finally {
    await world.stop();
  }
}

/** Times in milliseconds since the process started. */
interface StartTimes {
  /** The time at which the agent opened its enrolment connection. */
  readonly connected: number;
  readonly files: number;
}

async function startTimes(world: AgentWorld, proxy: Server): Promise<StartTimes> {
  const begin = performance.now();
  const connected = once(proxy, 'connection').then(() => performance.now() - begin);
  const agent = world.startAgent();
  await eventually('the files are there', () =>
    agent.lines.find((line) => line.includes('The secret files are ready')),
  );
  const files = performance.now() - begin;
  await world.forget(agent);
  return { connected: await connected, files };
}

const getOrigin = (server: Server): string => `https://127.0.0.1:${(server.address() as AddressInfo).port}`;

async function measureStart(): Promise<void> {
  const port = await reservePort();
  const proxy = createServer((socket) => {
    const other = connect(port, '127.0.0.1');
    socket.pipe(other).pipe(socket);
    for (const each of [socket, other]) each.on('error', () => undefined);
  });
  proxy.listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const flags = { 'listen-direct': `127.0.0.1:${port}`, 'public-origins': getOrigin(proxy) };
  const world = await AgentWorld.start(flags);
  try {
    // The agent connects through the proxy, because the server announces the proxy as its origin.
    const writer = world.startAgent({ isWriter: true });
    await written(writer, 'db');
    await world.forget(writer);
    const times: StartTimes[] = [];
    for (let n = 0; n < starts; n += 1) times.push(await startTimes(world, proxy));
    const median = (of: keyof StartTimes): string =>
      times
        .map((each) => each[of])
        .toSorted((a, b) => a - b)
        .at(Math.floor(starts / 2))!
        .toFixed(0);
    process.stdout.write(
      `process start to the enrolment's connection ${median('connected')} ms, to the files ${median('files')} ms (median of ${starts})\n`,
    );
  } finally {
    await world.stop();
    proxy.close();
  }
}

/** Updates one of 50 secrets every two seconds, with certificates that last two minutes. */
async function measureLong(): Promise<void> {
  const world = await AgentWorld.start({ 'ca-leaf-ttl': '2m' });
  try {
    const names = Array.from({ length: 50 }, (_, n) => `s${n}`);
    world.offer(names);
    const agent = world.startAgent({ isWriter: true });
    for (const name of names) await written(agent, name);
    const begin = Date.now();
    for (let n = 0, minute = 0; minute <= minutes; n += 1) {
      if (Date.now() - begin >= minute * 60_000) {
        const renewals = agent.lines.filter((line) => line.includes('"Renewed the certificate"')).length;
        print(`${minute} minutes, ${n} updates, ${renewals} renewals`, readMemory(agent));
        minute += 5;
      }
      await written(agent, names[n % names.length]!, `update ${n}`);
      await pause(2000);
    }
  } finally {
    await world.stop();
  }
}

test(
  "prints the agent's startup time and memory use",
  async () => {
    process.stdout.write(`Node ${process.version}, ${cpus().length} × ${cpus()[0]?.model ?? 'unknown'}\n`);
    if (minutes > 0) await measureLong();
    else {
      await measureStart();
      await measure(1);
      await measure(50);
    }
    expect(process.platform).toBe('linux');
  },
  1_800_000 + minutes * 60_000,
);
