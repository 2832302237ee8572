/** Tests the permissions with which users reach the service through kubectl. @module */
import { expect, test } from '@jest/globals';
import { render } from './render.ts';
import { minimalValues, valuesSets } from './values-sets.ts';

const renderAccess = (values: object) =>
  render({ ...minimalValues, ...values }).filter(({ metadata }) => metadata.name === 'letterlock-connect');

test('describes the installation, and allows forwarding only to its server pods', () => {
  const pinnedInstanceKey = 'A'.repeat(43);
  const objects = renderAccess({ ...valuesSets['durable'], replicas: 2, pinnedInstanceKey });
  const [clusterRole, role] = ['ClusterRole', 'Role'].map((wanted) => objects.find(({ kind }) => kind === wanted));
  expect(clusterRole?.metadata.annotations).toEqual({
    'letterlock.dev/namespace': role?.metadata.namespace,
    'letterlock.dev/replicas': '2',
    'letterlock.dev/mode': 'durable',
    'letterlock.dev/fingerprint': pinnedInstanceKey,
  });
  const pods = ['letterlock-server-0', 'letterlock-server-1'];
  expect(role?.rules?.map(({ resourceNames }) => resourceNames)).toEqual([['letterlock-trust'], pods, pods]);
});

test.each([
  { name: 'every authenticated user by default', values: {}, groups: ['system:authenticated'] },
  { name: 'only the listed groups', values: { kubectlAccess: { groups: ['teams'] } }, groups: ['teams'] },
  { name: 'nobody if the list is empty', values: { kubectlAccess: { groups: [] } }, groups: [] },
  { name: 'nobody if the list is null', values: { kubectlAccess: { groups: null } }, groups: [] },
])('grants access to $name', ({ values, groups }) => {
  const bindings = renderAccess(values).filter(({ kind }) => kind.endsWith('Binding'));
  const binding = { subjects: groups.map((name) => ({ kind: 'Group', name })) };
  expect(bindings).toMatchObject(groups.length === 0 ? [] : [binding, binding]);
});
