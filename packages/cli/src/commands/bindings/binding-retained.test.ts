import { expect, test } from '@jest/globals';
import type { KubectlOutcome } from '../../kubernetes/kubectl.ts';
import { Output } from '../../terminal/output.ts';
import { showRetained } from './binding-retained.ts';

const notFound = { isOk: false, stdout: '', stderr: 'Error from server (NotFound): configmaps not found' };
const configMap = (text: string): KubectlOutcome => ({
  isOk: true,
  stdout: JSON.stringify({ data: { 'retained.json': text } }),
  stderr: '',
});

async function show(outcome: KubectlOutcome, isJson = false): Promise<string> {
  let printed = '';
  const write = (text: string): void => void (printed += text);
  await showRetained(new Output({ isJson, isQuiet: false, write, writeNote: write }), async () => outcome, 'shop');
  return printed;
}

test('prints each retained secret with the time of its destruction, and how to recover it', async () => {
  const secrets = [
    { name: 'db', version: 3, keyHeldBy: 'Service' },
    { name: 'own', version: 1 },
  ];
  const list = { bindings: [{ name: 'orders', destroyAt: '2027-01-02T10:00:00Z', secrets }], omitted: 2 };
  const printed = await show(configMap(JSON.stringify(list)));
  expect(printed).toMatch(/^orders +db +3 +Service +2027-01-02T10:00:00Z\norders +own +1 +Pod or Reader /m);
  expect(printed).toMatch(/2 more bindings[^]*recreate the binding.*secret copy/);
});

test('reports that nothing is retained if the ConfigMap does not exist', async () => {
  await expect(show(notFound)).resolves.toBe('No values are retained from deleted bindings in the namespace shop.\n');
  await expect(show(notFound, true)).resolves.toMatch(/"retained": ?\[\]/);
});

test.each(['', '{"bindings":[{}]}'])('refuses a ConfigMap with the content %j', async (text) => {
  await expect(show(configMap(text))).rejects.toThrow("does not hold the service's list");
});
