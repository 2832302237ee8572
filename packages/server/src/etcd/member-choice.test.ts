import { describe, expect, test } from '@jest/globals';
import { MemberChoice } from './member-choice.ts';

describe('MemberChoice', () => {
  test('rotates to the next member after each failure', () => {
    const choice = new MemberChoice(3, 1);
    const seen = [choice.current];
    for (let failure = 0; failure < 3; failure += 1) {
      choice.failed(choice.current);
      seen.push(choice.current);
    }
    expect(seen).toEqual([1, 2, 0, 1]);
  });

  test('advances only once for concurrent failures', () => {
    const choice = new MemberChoice(3, 0);
    for (let call = 0; call < 5; call += 1) choice.failed(0);
    expect(choice.current).toBe(1);
  });

  test('skips an avoided member until it is released', () => {
    const choice = new MemberChoice(3, 0);
    const release = choice.avoid(1);
    choice.failed(0);
    expect(choice.current).toBe(2);
    release();
    choice.failed(2);
    choice.failed(0);
    expect(choice.current).toBe(1);
  });

  test('switches immediately when the current member is avoided', () => {
    const choice = new MemberChoice(2, 0);
    choice.avoid(0);
    expect(choice.current).toBe(1);
  });

  test('stays on the only member even if it fails or is avoided', () => {
    const choice = new MemberChoice(1, 0);
    choice.avoid(0);
    choice.failed(0);
    expect(choice.current).toBe(0);
  });
});
