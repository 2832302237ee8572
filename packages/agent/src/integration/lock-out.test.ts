/**
 * Tests that legitimate agents are not locked out. Each test fails if the service loses the tolerance that it covers.
 * The agent process and the server are real, and a proxy between them can drop a response.
 * @module
 */
import { existsSync, readFileSync } from 'node:fs';
import { afterEach, describe, expect, test } from '@jest/globals';
import { buildLivePod, reviewedPod } from '@letterlock/core/testing';
import { reservePort } from '@letterlock/server/testing/ports';
import { AgentWorld, eventually, target, writerToken } from '../testing/agent-world.ts';
import type { RunningAgent } from '../testing/running-agent.ts';
import { LosingProxy } from '../testing/losing-proxy.ts';

const pod = `${reviewedPod.namespace}/${reviewedPod.podName}`;
/** The delay after which a second key for the same container start raises an alarm. */
const settlingSeconds = 10;

const cleanups: (() => Promise<void>)[] = [];
// Clean up even after a failed test, so that no process is left running.
afterEach(async () => {
  for (const end of cleanups.splice(0)) await end();
}, 30_000);

async function start(...input: Parameters<typeof AgentWorld.start>): Promise<AgentWorld> {
  const world = await AgentWorld.start(...input);
  cleanups.unshift(() => world.stop());
  return world;
}

const enrolled = (agent: RunningAgent): Promise<string> =>
  eventually('the agent is enrolled', () => agent.lines.find((line) => line.includes('"Enrolled"')));

async function readMetric(agent: RunningAgent, name: string): Promise<number> {
  const { body } = await agent.request('GET', '/metrics');
  return Number(new RegExp(`^letterlock_agent_${name} (\\d+)$`, 'm').exec(body)?.[1]);
}

async function write(agent: RunningAgent, password: string): Promise<true> {
  const headers = { 'content-type': 'application/json', 'letterlock-writer-token': writerToken };
  return eventually(`${password} is written`, async () => {
    const { status } = await agent.request('PUT', target('db'), { headers, body: JSON.stringify({ password }) });
    return status === 201 ? true : undefined;
  });
}

const fileIs = (agent: RunningAgent, text: string): Promise<true> =>
  eventually(`the file says ${text}`, () => {
    const path = agent.path('db/password');
    return existsSync(path) && readFileSync(path, 'utf8') === text ? true : undefined;
  });

describe('a legitimate agent', () => {
  test('enrols again with the same key after the response was lost', async () => {
    const proxy = await LosingProxy.start();
    const direct = await reservePort();
    proxy.forwardTo(direct);
    const world = await start({
      'listen-direct': `127.0.0.1:${direct}`,
      'public-origins': `https://localhost:${proxy.port}`,
    });
    cleanups.push(() => proxy.close());
    // The token review shows that the request has arrived, so the next bytes from the server are its response.
    const review = world.witness.reviewToken.bind(world.witness);
    let reviews = 0;
    world.witness.reviewToken = (asked) => {
      reviews += 1;
      if (reviews === 1) proxy.loseNext();
      return review(asked);
    };
    const agent = world.startAgent({ isWriter: true });
    await enrolled(agent);
    expect(proxy.lost).toBe(1);
    expect(reviews).toBe(2);
    expect(await readMetric(agent, 'failures_total')).toBe(1);
    await write(agent, 'after-the-loss');
    await fileIs(agent, 'after-the-loss');
    expect(world.alarms).toEqual([]);
  }, 60_000);

  describe('that was killed and started again', () => {
    let monotonicOffset: number;
    const clock = {
      nowSeconds: () => Math.floor(Date.now() / 1000),
      monotonicSeconds: () => Math.floor(performance.now() / 1000) + monotonicOffset,
    };

    /** Crashes an agent and starts a second one, while the kubelet still reports the first container. */
    async function crashed(): Promise<{ world: AgentWorld; second: RunningAgent }> {
      monotonicOffset = 0;
      const world = await start({}, { clock });
      const first = world.startAgent({ isWriter: true });
      await enrolled(first);
      await write(first, 'before-the-crash');
      await fileIs(first, 'before-the-crash');
      await first.crash();
      const second = world.startAgent({ isWriter: true, folder: first.folder });
      await eventually('the agent was refused twice', async () =>
        existsSync(second.path('agent.sock')) && (await readMetric(second, 'failures_total').catch(() => 0)) >= 2
          ? true
          : undefined,
      );
      expect(second.lines.join('\n')).not.toContain('"Enrolled"');
      return { world, second };
    }

    test('is accepted without an alarm as soon as the kubelet reports the restart', async () => {
      const { world, second } = await crashed();
      monotonicOffset += settlingSeconds - 5;
      await world.services!.workloads.recheckSuspicions();
      expect(world.alarms).toEqual([]);
      await fileIs(second, 'before-the-crash');
      world.witness.pods.set(pod, buildLivePod({ agent: { container: 'containerd://second', restarts: 1 } }));
      await enrolled(second);
      await write(second, 'after-the-crash');
      await fileIs(second, 'after-the-crash');
      monotonicOffset += settlingSeconds;
      await world.services!.workloads.recheckSuspicions();
      expect(world.alarms).toEqual([]);
    }, 60_000);

    test('raises an alarm if the kubelet still reports the first container ten seconds later', async () => {
      const { world } = await crashed();
      monotonicOffset += settlingSeconds + 1;
      await world.services!.workloads.recheckSuspicions();
      expect(world.alarms).toMatchObject([{ pod: reviewedPod.podName, podUid: reviewedPod.podUid }]);
    }, 60_000);
  });

  test('enrols again with the same key after its certificate expired while the service was sealed', async () => {
    const authorityTimes = { leaf: 6, published: 60, retired: 67, lifetime: 3600, renewBefore: 600 };
    const world = await start({}, { caLifetimes: authorityTimes });
    const agent = world.startAgent({ isWriter: true });
    await enrolled(agent);
    await write(agent, 'before-the-seal');
    await fileIs(agent, 'before-the-seal');
    const before = { id: agent.processId, enrolments: await readMetric(agent, 'enrolments_total') };
    using admin = world.admin();
    await admin.seal();
    await eventually('its certificate has expired', async () =>
      (await readMetric(agent, 'certificate_end_seconds')) < Math.floor(Date.now() / 1000) ? true : undefined,
    );
    await fileIs(agent, 'before-the-seal');
    await admin.giveShare({ pin: { acceptUnpinned: true }, boot: world.server.bootFingerprint });
    await write(agent, 'next-update');
    await fileIs(agent, 'next-update');
    expect(await readMetric(agent, 'enrolments_total')).toBeGreaterThan(before.enrolments);
    expect({ id: agent.processId, exit: agent.exitCode }).toEqual({ id: before.id, exit: null });
    expect(world.alarms).toEqual([]);
  }, 90_000);
});
