/** Tests that a sealed server holds on to nothing that contains the instance key. @module */
import { setTimeout as pause } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from '@jest/globals';
import { liveBinding } from '@letterlock/core/testing';
import { createFakeWorkloads } from '../testing/fake-workloads.ts';
import { applyAdminOperation, startTestServer } from '../testing/test-server.ts';
import { createGrpcSettings, enrolPod } from '../testing/watching-agents.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

test('a server that has served a watch stream releases its session when it is sealed', async () => {
  await using resources = new AsyncDisposableStack();
  // The bindings' keys are signed with the instance key, so this service holds that key.
  const unsealed = Promise.withResolvers<WeakRef<object>>();
  const fake = createFakeWorkloads({
    unsealed: (services) => {
      if (services !== undefined) unsealed.resolve(new WeakRef(services.bindingKeys));
    },
  });
  fake.bindings.put(liveBinding());
  const grpc = resources.use(await createGrpcSettings());
  const server = await startTestServer({ ...grpc.flags, ...fake.flags }, { workloadPorts: fake.ports });
  resources.defer(() => server.close());
  const bindingKeys = await unsealed.promise;
  const agent = resources.use((await enrolPod(server, fake)).watch(grpc.port));
  await agent.received(2);

  const client = resources.adopt(await server.connect(), (each) => each.close());
  await applyAdminOperation(server, client, { op: 'seal', args: {} });
  expect(await agent.closed).toBe('sealed');
  // Background tasks notice the seal at their next turn.
  for (let attempt = 0; attempt < 20 && bindingKeys.deref() !== undefined; attempt += 1) {
    await pause(250);
    collectGarbage();
  }
  expect(bindingKeys.deref() === undefined).toBe(true);
});
