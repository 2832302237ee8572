import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';

const root = join(import.meta.dirname, '../..');

/** Runs a script as `make e2e` and the benchmarks do: with plain Node, importing the TypeScript sources. */
function importWithoutJest(script: string): { readonly stdout: string; readonly stderr: string } {
  const flags = ['--conditions=@letterlock/source', '--disable-warning=ExperimentalWarning', '--input-type=module'];
  return spawnSync(process.execPath, [...flags, '--eval', script], { cwd: root, encoding: 'utf8' });
}

describe('without Jest', () => {
  test('every story can be imported', () => {
    const { stdout, stderr } = importWithoutJest(`
      const { listStories, loadStories } = await import('./e2e/run/find-stories.ts');
      console.log((await loadStories(process.cwd() + '/e2e', listStories('e2e'))).map(({ name }) => name).join());
    `);

    expect(stderr).toBe('');
    expect(stdout).toMatch(/^01-boot,02-bindings,/);
  });

  test.each(['server/testing', 'core/testing/stored-records', 'client/testing/kept-binding'])(
    'benchmarks can import %s',
    (name) => {
      const { stderr } = importWithoutJest(`await import('@letterlock/${name}');`);

      expect(stderr).toBe('');
    },
  );
});
