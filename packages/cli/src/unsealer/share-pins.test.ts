import { describe, expect, test } from '@jest/globals';
import { choosePin, pinNextShare, pinShare } from './share-pins.ts';

const instance = 'I'.repeat(22);
const pin = (generation: number, commitment = `hash ${generation}`) => ({ instance, generation, commitment });
const state = { share: pin(2), nextShare: pin(3) };

describe('pinShare()', () => {
  test('replaces both pins with a newer generation', () => {
    expect(pinShare(state, pin(3, 'other'))).toEqual({ share: pin(3, 'other') });
  });

  test('retains the pending share while the generation stays', () => {
    expect(pinShare(state, pin(2))).toEqual(state);
  });

  test.each([
    { name: 'an older generation', offered: pin(1), expected: 'has seen generation 2' },
    { name: 'another share of the same generation', offered: pin(2, 'other'), expected: 'differs' },
    { name: 'another installation', offered: { ...pin(3), instance: 'other' }, expected: 'another installation' },
  ])('refuses $name', ({ offered, expected }) => {
    expect(() => pinShare(state, offered)).toThrow(expected);
  });
});

describe('pinNextShare()', () => {
  test('replaces the share of a cancelled change, and ignores a generation that is not newer', () => {
    expect(pinNextShare(state, pin(3, 'other')).nextShare).toEqual(pin(3, 'other'));
    expect(pinNextShare(state, pin(2, 'other'))).toEqual(state);
  });
});

describe('choosePin()', () => {
  test.each([2, 3])('returns the pin of generation %i', (gen) => {
    expect(choosePin(state, { inst: instance, gen })).toEqual(pin(gen));
  });

  test.each([
    { name: 'an older generation', from: state, gen: 1, expected: 'has seen generation 2' },
    { name: 'a generation that was never seen', from: state, gen: 4, expected: 'has not pinned' },
    { name: 'an empty state', from: {}, gen: 1, expected: 'has not pinned' },
  ])('throws for $name', ({ from, gen, expected }) => {
    expect(() => choosePin(from, { inst: instance, gen })).toThrow(expected);
  });
});
