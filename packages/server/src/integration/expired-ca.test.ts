/** Tests a running server whose workload CA has expired while its clock is in doubt. @module */
import { X509Certificate } from 'node:crypto';
import { expect, test } from '@jest/globals';
import type { Store } from '@letterlock/core';
import { ProblemError } from '@letterlock/protocol';
import { systemClock } from '../process/system-clock.ts';
import type { KubernetesServices } from '../session/kubernetes-ports.ts';
import { createFakeWorkloads } from '../testing/fake-workloads.ts';
import { startTestServer } from '../testing/test-server.ts';

test('a server with an expired CA is not ready until it has extended the CA and published the new bundle', async () => {
  let [aheadSeconds, isCaWritable] = [0, true];
  const clock = {
    nowSeconds: () => systemClock.nowSeconds() + aheadSeconds,
    monotonicSeconds: () => systemClock.monotonicSeconds(),
  };
  const refused = Promise.withResolvers<void>();
  const decorateStore = (store: Store): Store => ({
    range: (request, options) => store.range(request, options),
    async transact(transaction, options) {
      if (isCaWritable || transaction.compare[0]?.key !== 'sys/ca') return store.transact(transaction, options);
      refused.resolve();
      throw new ProblemError('unavailable', { reason: 'store_full' });
    },
  });
  const [unsealed, published] = [
    Promise.withResolvers<KubernetesServices | undefined>(),
    Promise.withResolvers<void>(),
  ];
  const { flags, ports } = createFakeWorkloads({ unsealed: unsealed.resolve, rotated: published.resolve });
  const lifetimes = { 'ca-leaf-ttl': '2m', 'ca-overlap': '30s' };
  const server = await startTestServer({ ...flags, ...lifetimes }, { workloadPorts: ports, clock, decorateStore });
  await using cleanUp = new AsyncDisposableStack();
  cleanUp.defer(() => server.close());
  const { authorities } = (await unsealed.promise)!;
  const readiness = async () => (await fetch(`${server.healthOrigin}/readyz`)).json();
  expect(await readiness()).toEqual({ status: 'ready' });

  [aheadSeconds, isCaWritable] = [365 * 86_400, false];
  await refused.promise;
  expect(await readiness()).toMatchObject({ status: 'unready', reasons: ['ca_unusable'] });

  isCaWritable = true;
  await published.promise;
  expect(await readiness()).toMatchObject({ status: 'ready' });
  expect(new X509Certificate(authorities.trusted[0]!.der).validToDate.getTime()).toBeGreaterThan(
    clock.nowSeconds() * 1000,
  );
}, 20_000);
