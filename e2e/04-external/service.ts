/** Names this story's namespaces, and writes and reads its secret. @module */
import { pagesNamespace } from '../run/pages.ts';
import { readingJob, type Write } from '../run/workloads.ts';
import type { World } from '../run/world.ts';

export const inServiceNamespace = `-n ${pagesNamespace}`;
export const shop = 'letterlock-external-shop';
export const ci = 'letterlock-external-ci';
export const buildWrite = (password: string): Write => ({ by: { namespace: ci, pod: 'writer' }, to: shop, password });

/** Checks that a new pod receives the password `stored`. */
export async function expectNewPodToRead(world: World, name: string): Promise<void> {
  world.apply([readingJob(await world.image('app'), shop, name)]);
  world.kubectl(`-n ${shop} wait --for=condition=Complete job/${name} --timeout=50s`);
  const password = world.kubectl(`-n ${shop} logs job/${name} -c app`);
  if (password !== 'stored') throw new Error(`The pod read ${password}`);
}
