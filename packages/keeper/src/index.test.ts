import { spawnSync } from 'node:child_process';
import { expect, test } from '@jest/globals';

test('importing the package does not load the Kubernetes client library, which would slow down every write', () => {
  const script = `
    import { registerHooks } from 'node:module';
    registerHooks({ resolve: (specifier, context, next) => (console.log(specifier), next(specifier, context)) });
    await import(${JSON.stringify(new URL('index.ts', import.meta.url).href)});`;
  const words = ['--conditions=@letterlock/source', '--input-type=module', '-e', script];
  const { status, stdout } = spawnSync(process.execPath, words, { encoding: 'utf8' });
  expect(status).toBe(0);
  expect(stdout).toContain('@letterlock/core/injection');
  expect(stdout).not.toContain('@kubernetes/client-node');
});
