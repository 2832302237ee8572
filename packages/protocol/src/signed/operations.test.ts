/** Pins the security-relevant properties of the operations, so that none changes by accident. @module */
import { expect, test } from '@jest/globals';
import { operationDeclarations, operationNames, type OperationDeclaration } from './operations.ts';

function findNames(matches: (declaration: OperationDeclaration) => boolean): readonly string[] {
  return operationNames.filter((name) => matches(operationDeclarations[name]));
}

test('requires a quorum for the operations that decide who can unseal', () => {
  expect(findNames(({ signatures }) => signatures === 'quorum')).toEqual([
    'peer_unseal.set',
    'images.set',
    'release_key.approve',
    'release_key.withdraw',
    'min_release.raise',
    'quorum.change',
    'quorum.cancel',
    'unsealer.add',
  ]);
});

test('holds back changes to identities, grants and the envelope key until all shares are acknowledged', () => {
  expect(findNames(({ isStoring }) => isStoring)).toEqual([
    'identity.put',
    'identity.revoke',
    'grant.put',
    'grant.delete',
    'envelope_key.rotate',
    'envelope_key.retire',
  ]);
});

test.each([
  { target: 'identity', cache: 'identities' },
  { target: 'grant', cache: 'grants' },
])('invalidates the $cache cache of other replicas for every operation on a target $target', ({ target, cache }) => {
  expect(findNames(({ invalidates }) => invalidates === cache)).toEqual(findNames((each) => each.target === target));
});
