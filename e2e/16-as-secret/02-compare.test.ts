/**
 * Runs each pod once beside real Secrets and once with bindings, and compares what its containers see. The kubelet
 * supplies the expected result, so no step describes what a pod should see.
 *
 * `SEED` is the seed of the first generated pod, and `PODS` is the number of generated pods.
 * @module
 */
import type { Step } from '../run/story.ts';
import type { World } from '../run/world.ts';
import { generateShape } from './generate-shapes.ts';
import { compareShape, requireSameViews, waitForViews } from './observe.ts';
import { lateWorkloads } from './running-shapes.ts';
import { buildPod, type Shape } from './shape.ts';
import { boundNamespace, namespaces } from './tenants.ts';
import { unequalShape, writtenShapes } from './written-shapes.ts';

// The default seed is fixed, so that a failure in CI comes from the change under test.
const firstSeed = readNumber('SEED', 1);
const generatedShapes = Array.from({ length: readNumber('PODS', 4) }, (_, index) => generateShape(firstSeed + index));
const shapes = [...writtenShapes, ...generatedShapes];
/** The number of shapes that start together. With many more, a busy node times out while it starts containers. */
const batchSize = 8;

function readNumber(variable: string, fallback: number): number {
  const value = Number(process.env[variable] || fallback);
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new Error(`Cannot generate pods: ${variable} must be a whole number, such as ${fallback}`);
}

function buildStartStep(batch: readonly Shape[]): Step {
  return {
    title: `${batch.length} pods start in each namespace`,
    seconds: 300,
    async run(world) {
      const seeds = generatedShapes.filter((shape) => batch.includes(shape)).map(({ name }) => name);
      if (seeds.length > 0) world.note(`${seeds.join(', ')}; repeat one with SEED=<its number> PODS=1`);
      const image = await world.image('app');
      const items = batch.flatMap((shape) => namespaces.map((namespace) => buildPod(shape, namespace, image)));
      // A refused pod fails only its own row. `apply` cannot be used, because it rejects two variables of one name.
      const input = JSON.stringify({ apiVersion: 'v1', kind: 'List', items });
      const { stderr } = world.tryKubectl('create -f -', { input, seconds: 120 });
      for (const line of stderr.match(/^(?!Warning).+$/gm) ?? []) world.note(line);
      // Pods that do not finish also fail only their own rows.
      await world.eventually('some pods did not finish', () => haveFinished(world, batch), 150).catch(() => undefined);
    },
  };
}

function haveFinished(world: World, batch: readonly Shape[]): boolean {
  const selector = `metadata.namespace=${boundNamespace},status.phase!=Succeeded,status.phase!=Failed`;
  const unfinished = world.kubectl(`get pods -A --field-selector ${selector} -o name`).split('\n');
  return batch.every(({ name }) => !unfinished.includes(`pod/${name}`));
}

function buildRow(shape: Shape): Step {
  return {
    title: `a pod that ${shape.title} sees the same with a binding as with a real Secret`,
    isRow: true,
    run: async (world) => requireSameViews(shape, await waitForViews(world, shape)),
  };
}

const batches = Array.from({ length: Math.ceil(shapes.length / batchSize) }, (_, index) =>
  shapes.slice(index * batchSize, (index + 1) * batchSize),
);

export const steps: readonly Step[] = [
  ...batches.flatMap((batch, index) => [
    buildStartStep(index === 0 ? [unequalShape, ...batch] : batch),
    ...batch.map(buildRow),
  ]),
  ...lateWorkloads.map(({ shape }) => buildRow(shape)),
  {
    title: 'the comparison reports each variable, argument and file that differs between two real Secrets',
    isRow: true,
    async run(world) {
      const differences = compareShape(unequalShape, await waitForViews(world, unequalShape));
      const unreported = [
        'variable changed: expected "first", saw "second"',
        'variable removed: expected "first", saw nothing',
        'variable added: expected nothing, saw "second"',
        'arguments: expected ["first"], saw ["second"]',
        '/t/unequal/changed: content: expected "first", saw "second"',
        'path /t/unequal/removed: expected "a file", saw nothing',
        'path /t/unequal/added: expected nothing, saw "a file"',
        'path /t/unequal/..version/added: expected nothing, saw "a hidden entry"',
      ].filter((difference) => !differences.includes(`container app: ${difference}`));
      if (unreported.length > 0) throw new Error(`The comparison did not report: ${unreported.join('; ')}`);
    },
  },
];
