import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { BindingCommands, failed, namespace } from '../testing/binding-commands.ts';
import { copySecret } from './copy-secret.ts';

jest.setTimeout(60_000);

const values = { password: 'first', user: 'orders' };
const source = { binding: 'app', secret: 'db' };
let cluster: BindingCommands;

const copy = (ver?: number, shareWith: readonly string[] = []) =>
  cluster.run('reports', (session) =>
    copySecret(session, { namespace, binding: 'reports', secret: 'db' }, { ...source, ver }, shareWith),
  );
const readSpec = () => cluster.bindings.get('reports')!.spec;
const allow = (value: object) =>
  cluster.patch('reports', [{ op: 'add', path: '/spec/secrets/0/allowCopyFrom', value }]);

beforeEach(async () => {
  cluster = await BindingCommands.start();
  await cluster.create('app');
  await cluster.write('app', values);
  await cluster.create('reports', { workload: { serviceAccountNames: ['orders', 'reports'] } });
});
afterEach(() => cluster[Symbol.asyncDispose]());

describe('copySecret()', () => {
  test.each([
    { name: 'an existing binding', isDeleted: false },
    { name: 'a deleted binding', isDeleted: true },
  ])('copies from $name to the named ServiceAccounts, and leaves the spec as it was', async ({ isDeleted }) => {
    const before = readSpec();
    if (isDeleted) cluster.delete('app');
    expect((await copy(undefined, ['reports'])).stdout).toMatch(
      /from +version 1 of db of shop\/app\n.*\/sa\/orders\n.*\/sa\/reports\n/,
    );
    expect(await cluster.read('reports')).toEqual(values);
    expect(readSpec()).toEqual(before);
  });

  test('shares with no ServiceAccount that the user has not named', async () => {
    const { stdout, stderr } = await copy();
    expect(stdout).toContain('/sa/orders');
    expect(stdout).not.toContain('/sa/reports');
    expect(stderr).toContain('The pods of reports cannot receive this version');
    await cluster.create('reports', { workload: { serviceAccountNames: ['planted'] } });
    expect(await copy()).toMatchObject({ status: 4, stderr: expect.stringContaining('--share-with planted') });
  });

  test('removes the permission after a failed copy', async () => {
    const before = readSpec();
    expect(await copy(9, ['reports'])).toMatchObject({
      status: 5,
      stderr: expect.stringContaining('no version 9 of db'),
    });
    expect(readSpec()).toEqual(before);
  });

  test('copies nothing if the API server refuses the permission', async () => {
    cluster.intercept = ([command]) =>
      command === 'patch' ? failed('denied request: you need permission to create pods') : undefined;
    expect(await copy()).toMatchObject({ status: 4, stderr: expect.stringContaining('permission to create pods') });
    await expect(cluster.read('reports')).rejects.toMatchObject({ code: 'not_found' });
  });

  test('sets the permission on the right secret if the list of secrets changes at the same time', async () => {
    cluster.intercept = async ([command]) => {
      if (command !== 'patch' || readSpec().secrets!.length > 1) return undefined;
      await cluster.patch('reports', [{ op: 'add', path: '/spec/secrets/0', value: { name: 'api', keys: ['token'] } }]);
      return undefined;
    };
    expect((await copy()).status).toBe(0);
    expect(JSON.stringify(readSpec())).not.toContain('allowCopyFrom');
  });

  test('uses a permission that the binding already has, without changing the binding', async () => {
    await allow(source);
    cluster.intercept = ([command]) => (command === 'patch' ? failed('Forbidden') : undefined);
    expect(await copy()).toMatchObject({ status: 0, stderr: expect.stringContaining('already allowed this copy') });
  });

  test('leaves the permission of another copy alone', async () => {
    await allow({ binding: 'other', secret: 'db' });
    const refused = await copy();
    expect(refused).toMatchObject({ status: 2, stderr: expect.stringContaining('another copy may be running') });
    await cluster.followAdvice(refused);
    expect((await copy()).status).toBe(0);
  });

  test('refuses a source whose key the service does not hold, before it changes the binding', async () => {
    await cluster.create('app', { keyHeldBy: 'Reader' });
    expect(await copy()).toMatchObject({ status: 2, stderr: expect.stringContaining('has keyHeldBy: Reader') });
    expect(cluster.bindings.get('reports')!.metadata.generation).toBe(1);
  });
});
