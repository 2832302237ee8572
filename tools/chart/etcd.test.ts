/** Tests that the bundled etcd depends on nothing but its own image and its permit. @module */
import { expect, test } from '@jest/globals';
import { etcdPermitName } from '@letterlock/protocol';
import { render } from './render.ts';
import { valuesSets } from './values-sets.ts';

const objects = render({ ...valuesSets['durable'], image: { repository: 'the-server-image' } });
const members = objects.find(({ kind, metadata }) => kind === 'StatefulSet' && metadata.name === 'letterlock-etcd');

test("etcd's pods do not use Letterlock's image, so an upgrade does not restart them", () => {
  expect(JSON.stringify(members)).toContain('--data-dir');
  expect(JSON.stringify(members)).not.toContain('the-server-image');
});

test('an empty member gets its member list only from the permit, which Helm does not manage', () => {
  const valueFrom = { configMapKeyRef: { name: etcdPermitName, key: 'members', optional: true } };
  const container = {
    command: expect.arrayContaining(['--initial-cluster=$(PERMITTED_MEMBERS)']),
    env: expect.arrayContaining([{ name: 'PERMITTED_MEMBERS', valueFrom }]),
    terminationMessagePolicy: 'FallbackToLogsOnError',
  };
  expect(members).toMatchObject({ spec: { template: { spec: { containers: [container] } } } });
  expect(objects.map(({ metadata }) => metadata.name)).not.toContain(etcdPermitName);
});
