import { expect, test } from '@jest/globals';
import type { Store } from '@letterlock/core';
import { applyAdminOperation, createIdentity, startTestServer } from '../testing/test-server.ts';

test('does not store an operation if another replica changes the admins after its signatures were verified', async () => {
  let isCommitDue = false;
  let applied = 0;
  const decorateStore = (store: Store): Store => ({
    range: (request, options) => store.range(request, options),
    transact: async (transaction, options) => {
      const isWrite = transaction.then.some((operation) => operation.do === 'put' && !operation.key.startsWith('sys/'));
      if (!isCommitDue || !isWrite) return store.transact(transaction, options);
      // The commit of a change rewrites the seal counter.
      const [epoch] = (await store.range({ key: 'sys/epoch' })).entries;
      await store.transact({ compare: [], then: [{ do: 'put', key: 'sys/epoch', value: epoch!.value }] });
      const response = await store.transact(transaction, options);
      if (response.succeeded && transaction.then.length > 1) applied += 1;
      return response;
    },
  });
  const server = await startTestServer({}, { decorateStore });
  const client = await server.connect();
  try {
    isCommitDue = true;
    const { status } = await applyAdminOperation(server, client, {
      op: 'identity.put',
      args: { id: createIdentity().id },
    });
    expect({ status, applied }).toEqual({ status: 503, applied: 0 });
  } finally {
    client.close();
    await server.close();
  }
});
