/** How a story begins that needs the service: images, and the chart with what a user would give it. @module */
import { helmApply, valuesOf, webhookTrusted, type LeastValues } from './installation.ts';
import type { Step } from './story.ts';
import type { World } from './world.ts';

/** Imports the images that every story with an installation needs. */
export const importImagesStep: Step = {
  title: 'the images of server, agent and application are made and imported',
  seconds: 240,
  async run(world) {
    for (const name of ['server', 'agent', 'app'] as const) world.note(await world.image(name));
  },
};

/** Afterwards pods that ask can be made. @param namespace - of the service, made for it */
export const installSteps = (
  namespace: string,
  makeValues: (world: World, namespace: string) => Promise<LeastValues> = valuesOf,
): readonly Step[] => [
  importImagesStep,
  {
    title: 'helm installs the chart, transient, its server becomes Ready, and its webhook trusted',
    seconds: 240,
    async run(world) {
      helmApply(world, 'install', namespace, await makeValues(world, namespace));
      await webhookTrusted(world);
    },
  },
];
