/**
 * Checks that the admission policies do not block the deletion of a namespace, and that uninstalling leaves only the
 * CRDs.
 * @module
 */
import type { Step } from '../run/story.ts';
import { release, serviceNamespace, shop } from './world.ts';

const releaseSelector = `-l app.kubernetes.io/instance=${release}`;
const kinds = [
  'clusterroles',
  'clusterrolebindings',
  'validatingadmissionpolicies',
  'validatingadmissionpolicybindings',
  'mutatingwebhookconfigurations',
];

export const steps: readonly Step[] = [
  {
    title: 'policy trust rejects deleting all ConfigMaps of a namespace that has a trust bundle',
    run(world) {
      const path = `/api/v1/namespaces/${shop}/configmaps?dryRun=All`;
      const { stderr } = world.tryKubectl(['delete', '--raw', path]);
      if (!stderr.includes("ValidatingAdmissionPolicy 'letterlock-trust'"))
        throw new Error(`The policy did not reject the deletion: ${stderr}`);
    },
  },
  {
    title: 'a namespace with a trust bundle and an agent can be deleted',
    run(world) {
      world.kubectl(`delete namespace ${shop} --timeout=90s`, { seconds: 95 });
    },
  },
  {
    title: 'helm uninstall removes every object of the release',
    async run(world) {
      world.helm(`uninstall ${release} --namespace ${serviceNamespace} --wait --timeout 80s`, { seconds: 90 });
      const namespacedKinds = 'all,configmaps,secrets,persistentvolumeclaims,serviceaccounts,roles,rolebindings';
      const list = (): string =>
        world.kubectl(`get ${kinds.join(',')} ${releaseSelector} -o name`) +
        world.kubectl(`-n ${serviceNamespace} get ${namespacedKinds} ${releaseSelector} -o name`);
      // Pods may still be terminating when Helm returns.
      await world.eventually('objects of the release still existed', () => list() === '');
    },
  },
];
