/** Tests `create secret` without a cluster. The story 20-create-and-import runs it on a real one. @module */
import { afterAll, expect, test } from '@jest/globals';
import { parse } from 'yaml';
import { buildProgram } from '../../program/build-program.ts';
import { openLocalFiles, type Context } from '../../program/context.ts';
import { Output } from '../../terminal/output.ts';
import { createHome } from '../../testing/run-cli.ts';

const home = createHome();
afterAll(() => home[Symbol.dispose]());

/** Runs the command in this process, and returns its standard output. */
async function run(line: string): Promise<string> {
  const words = ['create', 'secret', ...line.split(' ')];
  let printed = '';
  const program = await buildProgram(new Set(words), (command, parser) => {
    const { output: format } = parser.optsWithGlobals<{ output?: string }>();
    const write = (text: string): void => void (printed += text);
    const context = {
      ...openLocalFiles({ config: home.config, state: home.config }),
      output: new Output({ format, isJson: format === 'json', isQuiet: false, write, writeNote: () => undefined }),
      terminal: { isInteractive: false },
      environment: { USER: 'Alice.Doe' },
      settings: () => Promise.resolve({}),
    } as unknown as Context;
    return command.run(context, { arguments: parser.args, options: parser.opts() });
  });
  await program.parseAsync(words, { from: 'user' });
  return printed;
}

const values = '--service-account orders --from-literal on=hunter2 --generate password:32';

test('prints a binding without its values for --dry-run=client -o yaml', async () => {
  const printed = await run(`generic db -n shop ${values} --readable --as-secret pg.auth --dry-run=client -o yaml`);
  const me = { name: 'alice-doe', thumbprint: expect.stringMatching(/^[\w-]{43}$/) };

  expect(parse(printed, { version: '1.1' })).toEqual({
    apiVersion: 'letterlock.dev/v1alpha1',
    kind: 'SecretBinding',
    metadata: { name: 'db', namespace: 'shop' },
    spec: {
      workload: { serviceAccountNames: ['orders'] },
      secrets: [{ name: 'db', keys: ['on', 'password'], asSecret: { name: 'pg.auth' } }],
      writers: { identities: [{ ...me, secrets: ['*'] }] },
      recipients: [me],
    },
  });
});

test('lists no recipients and no namespace unless they are given', async () => {
  const printed = JSON.parse(await run(`db ${values} --dry-run client -o json`)) as { metadata: object; spec: object };

  expect([printed.metadata, Object.keys(printed.spec)]).toEqual([{ name: 'db' }, ['workload', 'secrets', 'writers']]);
});

test.each([
  { line: `--dry-run db ${values}`, printed: 'secretbinding.letterlock.dev/db created (dry run)\n' },
  { line: `db ${values} --dry-run -o name`, printed: 'secretbinding.letterlock.dev/db\n' },
])('reads a --dry-run without a strategy as client in "$line"', async ({ line, printed }) => {
  expect(await run(line)).toBe(printed);
});

test.each([
  { line: 'db --from-literal a=hunter2', says: 'no ServiceAccount is given' },
  { line: 'db --service-account orders', says: 'no value is given' },
  { line: `db ${values} --from-literal a=1 b=hunter2`, says: 'expected exactly one name' },
  { line: `pg.hunter2 ${values}`, says: 'at most 63 lower-case letters' },
  { line: `tls db ${values}`, says: 'the form "tls" is not supported' },
  { line: `db ${values} --service-account other/hunter2`, says: 'the plain name of a ServiceAccount' },
  { line: `db ${values} --type kubernetes.io/tls`, says: 'only a published Secret has a type' },
  { line: `db ${values} --as-secret Hunter2`, says: 'expected the name of a Secret' },
  { line: `db ${values} --dry-run=hunter2`, says: 'expected none, client or server' },
])('refuses "$line" without showing a value', async ({ line, says }) => {
  const message = await run(line).catch((error: Error) => error.message);

  expect(message).toContain(says);
  expect(message).not.toMatch(/hunter2/i);
});
