/** Runs the GitOps guide as a user who is an admin of two namespaces. Only the commands for admins get more. @module */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { readBlocks } from '../guide/read-blocks.ts';
import { namespaceObject } from '../run/installation.ts';
import { createNamespaceAdmin } from '../run/namespace-admin.ts';
import { pageSeconds, runBlocks } from '../run/pages.ts';
import type { Step } from '../run/story.ts';

export const gitopsPage: Step = {
  title: 'the GitOps guide commits, changes, reverts and moves envelopes, and rotates their key',
  seconds: pageSeconds + 30,
  run(world) {
    world.apply([namespaceObject('checkout'), namespaceObject('keepers')]);
    const user = createNamespaceAdmin(world, 'checkout', { name: 'gitops', alsoIn: ['keepers'] });
    const repository = join(user.home, 'repository');
    mkdirSync(repository);
    const setup = [
      'CLUSTER_ADMIN=$KUBECONFIG',
      `cd '${repository}'`,
      'git init --quiet',
      'git config user.name Tester',
      'git config user.email tester@example.com',
    ];
    const blocks = readBlocks('docs/how-to/use-gitops.md').flatMap((block) => {
      const kubeconfig = block.script.includes('$ADMIN_KEY') ? '$CLUSTER_ADMIN' : `'${user.variables.KUBECONFIG}'`;
      return [{ heading: block.heading, script: `export KUBECONFIG=${kubeconfig}` }, block];
    });
    runBlocks(world, [{ heading: '', script: setup.join('\n') }, ...blocks], {
      HOME: user.home,
      ADMIN_KEY: join(world.folder, 'anna.key'),
    });
    world.kubectl('-n keepers delete deployment checkout-keeper --wait=false');
  },
};
