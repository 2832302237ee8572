/** Decides which namespace, binding and ServiceAccount each simulated pod has. @module */

export const trustDomain = 'fleet.test';
/** The name under which agents reach the replicas. Only the agents' processes resolve it. */
export const serviceHost = 'service.fleet.test';
export const agentImageDigest = `sha256:${'a1'.repeat(32)}`;
/** The name of each binding's only secret, and the key and file name of the secret's only value. */
export const secretName = 'db';
export const valueName = 'password';
/** The binding that every tenth pod reads. */
export const popularBinding = 0;

const bindingsPerNamespace = 10;
const popularEvery = 10;

/** Returns the namespace and name of a binding. Its pods' ServiceAccount has the same name. */
export function locateBinding(binding: number): { readonly namespace: string; readonly name: string } {
  return { namespace: `team-${Math.floor(binding / bindingsPerNamespace)}`, name: `app-${binding}` };
}

/** Returns the binding that a pod reads. Every tenth pod reads the popular one, and the others take turns. */
export function chooseBinding(pod: number, bindings: number): number {
  if (pod % popularEvery === 0 || bindings === 1) return popularBinding;
  return 1 + ((pod - Math.ceil(pod / popularEvery)) % (bindings - 1));
}

/** Returns the value of one version of a binding's secret. It has 1 KiB, and differs for each binding and version. */
export function buildValue(binding: number, version: number): string {
  return `binding ${binding}, version ${version} `.padEnd(1024, '.');
}
