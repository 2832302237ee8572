/** Tests when the chart installs the policies that govern sharing, and when it lets the server share. @module */
import { expect, test } from '@jest/globals';
import { render } from './render.ts';
import { valuesSets } from './values-sets.ts';

/** The flag with which Argo CD reports that the cluster serves MutatingAdmissionPolicies. */
const served = ['--api-versions', 'admissionregistration.k8s.io/v1/MutatingAdmissionPolicy'];
const validating = ['ValidatingAdmissionPolicy', 'ValidatingAdmissionPolicyBinding'];
const both = ['MutatingAdmissionPolicy', 'MutatingAdmissionPolicyBinding', ...validating];

test.each([
  { name: 'only the validating policy by default', policies: {}, args: [], kinds: validating },
  { name: 'both policies if the cluster serves both', policies: {}, args: served, kinds: both },
  {
    name: 'both policies if the mutating one is forced on',
    policies: { shareWithAddedServiceAccounts: true },
    args: [],
    kinds: both,
  },
  {
    name: 'only the validating policy if the mutating one is turned off',
    policies: { shareWithAddedServiceAccounts: false },
    args: served,
    kinds: validating,
  },
  {
    name: 'neither policy, and turns sharing off, without policies.enabled',
    policies: { enabled: false, shareWithAddedServiceAccounts: true },
    args: served,
    kinds: [],
  },
])('installs $name', ({ policies, args, kinds }) => {
  const objects = render({ ...valuesSets['transient'], policies }, args);
  const installed = objects.filter(({ metadata }) => metadata.name === 'letterlock-share').map(({ kind }) => kind);
  expect(installed.toSorted()).toEqual(kinds);
  const setting = { name: 'LETTERLOCK_KUBERNETES_SHARING', value: String(kinds.length > 0) };
  expect(JSON.stringify(objects.find(({ kind }) => kind === 'StatefulSet'))).toContain(JSON.stringify(setting));
});
