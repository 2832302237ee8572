import { describe, expect, test } from '@jest/globals';
import { resolveBindingPlace } from '../secrets/binding-names.ts';
import { resolveNamespace } from './namespace.ts';

describe('resolveNamespace()', () => {
  test.each([
    { name: '-n before the context', namespace: 'web', stdout: 'shop', expected: 'web' },
    { name: 'the namespace of the context', namespace: undefined, stdout: 'shop', expected: 'shop' },
    { name: 'default if the context has no namespace', namespace: undefined, stdout: '', expected: 'default' },
  ])('returns $name', async ({ namespace, stdout, expected }) => {
    await expect(resolveNamespace({ namespace }, async () => ({ isOk: true, stdout, stderr: '' }))).resolves.toBe(
      expected,
    );
  });

  test('does not guess if kubectl has no context', async () => {
    const failure = { isOk: false, stdout: '', stderr: 'error: current-context must exist in order to minify' };
    await expect(resolveNamespace({}, async () => failure)).rejects.toMatchObject({ exit: 'usage' });
  });
});

describe('resolveBindingPlace()', () => {
  test.each([
    ['shop/db', undefined],
    ['shop/db', 'shop'],
    ['db', 'shop'],
  ])('resolves %s with the namespace %s', async (text, namespace) => {
    await expect(resolveBindingPlace(text, { namespace })).resolves.toEqual({ namespace: 'shop', binding: 'db' });
  });

  test.each([
    ['shop/db', 'web', 'a different namespace'],
    ['shop/db/x', undefined, 'expected NAMESPACE/NAME'],
    ['/db', 'shop', 'expected NAMESPACE/NAME'],
    ['db', '--all', 'Cannot use the namespace'],
  ])('refuses %s with the namespace %s', async (text, namespace, message) => {
    await expect(resolveBindingPlace(text, { namespace })).rejects.toThrow(message);
  });
});
