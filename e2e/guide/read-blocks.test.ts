/** Checks that the Kubernetes guides show no commands in a kind of block that the tests do not run. @module */
import { describe, expect, test } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readBlocks } from './read-blocks.ts';

const root = join(import.meta.dirname, '../..');

describe('a Kubernetes guide', () => {
  test.each([
    'docs/how-to/install-on-kubernetes.md',
    'docs/how-to/operations.md',
    'docs/how-to/change-the-admins.md',
    'docs/tutorials/deliver-secrets-to-pods.md',
    'docs/how-to/configure-secret-delivery.md',
    'docs/how-to/write-secrets-for-pods.md',
    'docs/how-to/change-secret-values.md',
    'docs/how-to/set-up-keepers.md',
    'docs/how-to/publish-a-secret.md',
    'docs/how-to/migrate-from-kubernetes-secrets.md',
    'docs/how-to/use-existing-helm-charts.md',
  ])('%s shows only commands that the tests run', (page) => {
    const text = readFileSync(join(root, page), 'utf8');
    const blocks = readBlocks(page);
    const outputs = new Set(blocks.map(({ output }) => output));
    const untested = [...text.matchAll(/^( *)```(\w*)\n([\s\S]*?)^\1```$/gm)].filter(
      ([, , language, body]) => !['sh', 'yaml', 'mermaid'].includes(language!) && !outputs.has(body),
    );
    // The tests set the variables that a page tells the reader to export.
    const commands = untested.flatMap(([, , , body]) => body!.trim().split('\n'));
    expect(commands.filter((line) => !line.startsWith('export '))).toEqual([]);
    expect(blocks.length).toBeGreaterThan(4);
  });
});
