import { describe, expect, test } from '@jest/globals';
import type { Context } from '../program/context.ts';
import { chooseVerification } from './choose-verification.ts';

const fingerprint = 'A'.repeat(43);
const image = [`sha256:${'0a'.repeat(32)}`];

describe('chooseVerification()', () => {
  test.each([
    { name: 'no trusted image or identity', flags: {}, expected: 'nothing says which servers to trust' },
    { name: 'an empty list of images', flags: { image: [] }, expected: 'nothing says which servers to trust' },
    { name: 'both images and identities', flags: { image, trustBoot: [fingerprint] }, expected: 'cannot be combined' },
    { name: 'an image that is not a digest', flags: { image: ['latest'] }, expected: 'Cannot use --image' },
    { name: 'a lowest number without a key', flags: { image, minRelease: '3' }, expected: 'no release key' },
    { name: 'images without access to a cluster', flags: { image }, expected: 'neither a kubeconfig' },
  ])('refuses $name', ({ flags, expected }) => {
    expect(() => chooseVerification({ environment: {} } as Context, flags)).toThrow(expected);
  });
});
