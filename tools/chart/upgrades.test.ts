/** Tests the parts of the chart that let old and new servers run side by side. @module */
import { expect, test } from '@jest/globals';
import { renderChart } from './helm.ts';
import { render } from './render.ts';
import { minimalValues } from './values-sets.ts';

const digest = `sha256:${'ab'.repeat(32)}`;
const repository = 'registry.example:5000/team/agent';
const objects = render({
  ...minimalValues,
  mode: 'durable',
  release: { images: 'a.b.c' },
  agent: { image: { repository, digest } },
});
const find = (wanted: string, name: string): unknown =>
  objects.find(({ kind, metadata }) => kind === wanted && metadata.name === name);

test("puts the agent's image and release into the pod template, which each revision retains", () => {
  const env = [
    { name: 'LETTERLOCK_KUBERNETES_AGENT_RELEASE', value: 'a.b.c' },
    { name: 'LETTERLOCK_KUBERNETES_AGENT_IMAGE', value: `${repository}@${digest}` },
    { name: 'LETTERLOCK_KUBERNETES_AGENT_DIGESTS', value: digest },
    { name: 'LETTERLOCK_KUBERNETES_AGENT_FORMER_IMAGES', value: '' },
  ];
  expect(find('StatefulSet', 'letterlock-server')).toMatchObject({
    spec: { template: { spec: { containers: [{ env: expect.arrayContaining(env) }] } } },
  });
});

test('leaves the update strategy to the servers', () => {
  expect(find('StatefulSet', 'letterlock-server')).not.toHaveProperty('spec.updateStrategy');
});

test.each([
  { image: `${repository}@sha256:${'cd'.repeat(32)}`, isAdmitted: true },
  { image: `${repository}:1.2.3`, isAdmitted: true },
  { image: `${repository}-other:1`, isAdmitted: false },
  { image: `${repository}/other:1`, isAdmitted: false },
  { image: `other.example/${repository}:1`, isAdmitted: false },
  { image: `${repository.replace('.', '-')}:1`, isAdmitted: false },
])('the policy for agents admits $image: $isAdmitted', ({ image, isAdmitted }) => {
  const { spec } = find('ValidatingAdmissionPolicy', 'letterlock-shape') as {
    readonly spec: { readonly validations: readonly { readonly expression: string }[] };
  };
  const [, pattern] = /matches\(r'(.*)'\)/.exec(spec.validations.map(({ expression }) => expression).join('\n'))!;
  expect(new RegExp(pattern!).test(image)).toBe(isAdmitted);
});

test.each([
  { name: 'both images are signed', server: 'a', agent: 'b', isRefused: false },
  { name: 'only the agent was updated', server: 'a', agent: 'c', isRefused: true },
  { name: 'both were updated, which the servers pause', server: 'c', agent: 'c', isRefused: false },
])('compares the agent with the signed release if $name', ({ server, agent, isRefused }) => {
  const toDigest = (digit: string): string => `sha256:${digit.repeat(64)}`;
  const payload = JSON.stringify({ agent: [toDigest('b')], server: [toDigest('a')], version: '1.0?>' });
  const { status, stderr } = renderChart(
    JSON.stringify({
      ...minimalValues,
      release: { images: `a.${Buffer.from(payload).toString('base64url')}.c` },
      image: { repository, digest: toDigest(server) },
      agent: { image: { repository, digest: toDigest(agent) } },
    }),
  );
  expect([status !== 0, stderr.includes('need a digest that release.images lists')]).toEqual([isRefused, isRefused]);
});
