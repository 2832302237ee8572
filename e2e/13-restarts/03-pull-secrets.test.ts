/** Checks the agent's pull secret against the real order of the API server's admission plugins. @module */
import type { Step } from '../run/story.ts';
import { account, podSpec } from '../run/workloads.ts';
import { shop } from './applications.ts';

export const steps: readonly Step[] = [
  {
    title: "an injected pod has its ServiceAccount's pull secret as well as the agent's",
    async run(world) {
      world.apply([{ ...account(shop, 'puller'), imagePullSecrets: [{ name: 'team-pull' }] }]);
      const metadata = { name: 'puller', namespace: shop, annotations: { 'letterlock.dev/inject': 'true' } };
      const pod = { apiVersion: 'v1', kind: 'Pod', metadata, spec: podSpec(await world.image('app'), 'puller') };
      const create = 'create --dry-run=server -f - -o jsonpath={.spec.imagePullSecrets[*].name}';
      const names = world.kubectl(create, { input: JSON.stringify(pod) });
      if (names !== 'team-pull agent-pull') throw new Error(`The pod has the pull secrets ${names}`);
    },
  },
];
