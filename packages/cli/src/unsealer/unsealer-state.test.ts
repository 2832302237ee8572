import { expect, test } from '@jest/globals';
import { raiseMinRelease } from './unsealer-state.ts';

test('raiseMinRelease() stores a higher number, and ignores a lower one', () => {
  expect(raiseMinRelease({ checkpoint: 3, minRelease: 5 }, 6)).toEqual({ checkpoint: 3, minRelease: 6 });
  expect(raiseMinRelease({ minRelease: 5 }, 4)).toEqual({ minRelease: 5 });
});
