/**
 * Applies a Deployment before its binding, as Helm and Argo CD do. The binding needs a different mount path.
 * @module
 */
import type { Step } from '../run/story.ts';
import { podSpec } from '../run/workloads.ts';
import { writeUntilAccepted, listedBinding } from './more-workloads.ts';
import { account, shop } from './workloads.ts';

const name = 'late';

function createDeployment(image: string): object {
  const labels = { app: name };
  const metadata = { labels, annotations: { 'letterlock.dev/inject': 'true' } };
  return {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name, namespace: shop },
    spec: { selector: { matchLabels: labels }, template: { metadata, spec: podSpec(image, name) } },
  };
}

export const steps: readonly Step[] = [
  {
    title: 'a Deployment that is applied before its binding starts by itself once the binding exists',
    async run(world) {
      world.apply([account(shop, name), createDeployment(await world.image('app'))]);
      const failures = `-n ${shop} get events --field-selector reason=FailedCreate -o jsonpath={.items[*].message}`;
      await world.eventually('the ReplicaSet did not report the missing binding', () =>
        /binding_missing: .*ServiceAccount late/.test(world.kubectl(failures)),
      );
      world.apply([listedBinding(name, { mountPath: '/etc/late' }, name)]);
      await writeUntilAccepted(world, name, name, { value: 'on time' });
      world.kubectl(`-n ${shop} rollout status deployment/${name} --timeout=90s`, { seconds: 100 });
      const value = world.kubectl(`-n ${shop} exec deployment/${name} -c app -- cat /etc/late/late/value`);
      if (value !== 'on time') throw new Error(`The file contains ${value}`);
      world.kubectl(`-n ${shop} delete deployment ${name} --wait=false`);
    },
  },
];
