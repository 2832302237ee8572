import { describe, expect, test } from '@jest/globals';
import { ApiError, type ApiRequest } from './api-client.ts';
import { createClusterFeatures } from './cluster-features.ts';

const able = { status: { declaredFeatures: ['Other', 'RestartAllContainersOnContainerExits'] } };

/** @param nodes - each answer about them, in their order */
function featuresOf({ nodes = [], version = {} }: { readonly nodes?: readonly unknown[]; readonly version?: unknown }) {
  let asked = 0;
  let nowSeconds = 0;
  const api = {
    ask: async ({ path }: ApiRequest): Promise<unknown> => {
      if (path !== '/version') asked += 1;
      const answer = path === '/version' ? version : nodes[asked - 1];
      if (answer instanceof Error) throw answer;
      return answer;
    },
  };
  const features = createClusterFeatures({ api, monotonicSeconds: () => nowSeconds });
  return { features, askedForNodes: () => asked, advance: (seconds: number) => void (nowSeconds += seconds) };
}

describe('createClusterFeatures()', () => {
  test.each([
    { name: 'every node declares it', items: [able, able], can: true },
    { name: 'one node does not', items: [able, { status: { declaredFeatures: ['Other'] } }], can: false },
    { name: 'a node declares nothing, as before Kubernetes 1.35', items: [able, { status: {} }], can: false },
    { name: 'there are no nodes', items: [], can: false },
    { name: 'the answer is no list', items: undefined, can: false },
  ])('pods can restart whole: $can, where $name', async ({ items, can }) => {
    const { features } = featuresOf({ nodes: [{ items }] });
    expect(features.known.canRestartContainers).toBe(false);
    await features.look();
    expect(features.known.canRestartContainers).toBe(can);
  });

  test('asks for nodes again after a while, or at once after a failure, and keeps what it knew', async () => {
    const nodes = [{ items: [able] }, new ApiError(403, 'Forbidden'), { items: [{}] }];
    const { features, askedForNodes, advance } = featuresOf({ nodes });
    await features.look();
    await features.look();
    expect(askedForNodes()).toBe(1);
    advance(300);
    await features.look();
    expect(features.known.canRestartContainers).toBe(true);
    await features.look();
    expect(features.known.canRestartContainers).toBe(false);
    expect(askedForNodes()).toBe(3);
  });

  test.each([
    { name: '1.34', version: { major: '1', minor: '34' }, knows: false },
    { name: '1.34+', version: { major: '1', minor: '34+' }, knows: false },
    { name: '1.35', version: { major: '1', minor: '35' }, knows: true },
    { name: '1.36+', version: { major: '1', minor: '36+' }, knows: true },
    {
      name: '1.36 that emulates 1.34',
      version: { major: '1', minor: '36', emulationMajor: '1', emulationMinor: '34' },
      knows: false,
    },
    {
      name: '1.36 that emulates 1.35',
      version: { major: '1', minor: '36', emulationMajor: '1', emulationMinor: '35' },
      knows: true,
    },
    { name: '2.0', version: { major: '2', minor: '0' }, knows: true },
    { name: 'no version', version: {}, knows: true },
    { name: 'a version that it does not say', version: new ApiError(403, 'Forbidden'), knows: true },
  ])('an API server of $name has variables from files: $knows', async ({ version, knows }) => {
    const { features } = featuresOf({ version });
    await features.look();
    expect(features.known.hasFileVariables).toBe(knows);
  });
});
