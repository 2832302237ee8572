/** Runs the README's two Kubernetes examples. @module */
import { mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseBlocks } from '../guide/read-blocks.ts';
import { pageSeconds, runBlocks } from '../run/pages.ts';
import type { Step } from '../run/story.ts';

export const readmeExample: Step = {
  title: 'the examples in the README deliver passwords to a chart and to a pod',
  seconds: pageSeconds + 30,
  async run(world) {
    const image = await world.image('app');
    // The test cluster cannot pull busybox, which is the image of both the pod and the chart.
    const readme = readFileSync(join(import.meta.dirname, '../../README.md'), 'utf8')
      .replace('image: busybox', `image: ${image}`)
      .replace('demo/wiki-chart -n', `demo/wiki-chart --set image=${image} -n`);

    for (const namespace of ['wiki', 'demo']) world.kubectl(`create namespace ${namespace}`);
    // A home folder of its own keeps the key that the README creates away from the other pages.
    const home = mkdtempSync(join(world.folder, 'readme-'));
    runBlocks(world, parseBlocks(readme, ['bash']), { HOME: home });
    world.kubectl('-n demo wait --for=jsonpath={.status.version}=4 secretenvelope/db.db --timeout=30s');
    // The GitOps guide lists all envelopes of the cluster.
    world.kubectl('-n demo delete secretenvelope db.db');

    // The harness accepts any word in place of the random passwords that the README shows.
    for (const command of [
      '-n wiki exec deploy/wiki -c wiki -- node -p process.env.ADMIN_PASSWORD',
      '-n demo exec orders -c app -- cat /run/letterlock/db/password',
    ]) {
      const { length } = world.kubectl(command).trim();
      if (length !== 32) throw new Error(`The password from "kubectl ${command}" has ${length} characters`);
    }
  },
};
