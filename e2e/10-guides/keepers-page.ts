/** Runs the keepers guide as a user who is an admin of two namespaces and has no other permissions. @module */
import { readBlocks } from '../guide/read-blocks.ts';
import { namespaceObject } from '../run/installation.ts';
import { createNamespaceAdmin } from '../run/namespace-admin.ts';
import { imageVariables, pageSeconds, runBlocks } from '../run/pages.ts';
import type { Step } from '../run/story.ts';

const account = 'team-admin';

export const keepersPage: Step = {
  title: 'the keepers guide works for an admin of only two namespaces',
  seconds: pageSeconds + 30,
  async run(world) {
    world.apply([namespaceObject('keepers')]);
    const { KUBECONFIG } = createNamespaceAdmin(world, 'shop', { name: account, alsoIn: ['keepers'] }).variables;
    const { stdout } = world.tryKubectl('auth can-i list statefulsets -A', { variables: { KUBECONFIG } });
    if (stdout.trim() !== 'no') throw new Error(`The user has cluster-wide permissions: can-i says ${stdout}`);
    const images = await imageVariables(world);
    runBlocks(world, readBlocks('docs/how-to/set-up-keepers.md'), { ...images, KUBECONFIG });
  },
};
