import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { createIdentity } from '@letterlock/client';
import { BindingCommands, failed, namespace } from '../testing/binding-commands.ts';
import { rollBackSecret, updateSecret } from './change-secret.ts';
import { listVersions } from './list-versions.ts';
import { readBindingValues } from './read-values.ts';

jest.setTimeout(60_000);

type Flags = Parameters<BindingCommands['run']>[2];

const place = { namespace, binding: 'app', secret: 'db' };
const first = { password: 'first', user: 'orders' };
const stranger = createIdentity();
let cluster: BindingCommands;

const toBytes = (values: Record<string, string>) =>
  new Map(Object.entries(values).map(([key, value]) => [key, Buffer.from(value)]));
const update = (values: Record<string, string>, remove: readonly string[] = [], flags: Flags = {}) =>
  cluster.run('app', (session) => updateSecret(session, place, { values: toBytes(values), remove }), flags);
const rollBack = (ver?: number, values: Record<string, string> = {}) =>
  cluster.run('app', (session) => rollBackSecret(session, place, { ver, values: toBytes(values) }));
const read = (flags: Flags = {}, from?: string) =>
  cluster.run(
    'app',
    async (session) => {
      using found = await readBindingValues(session, place, { ver: undefined, from });
      session.context.output.text(Buffer.from(found.values.get('password')!.expose()).toString());
    },
    flags,
  );
const hideBinding = (): void => {
  cluster.intercept = () => failed('Error from server (Forbidden): User "ci" cannot get resource "secretbindings"');
};

beforeEach(async () => {
  cluster = await BindingCommands.start();
});
afterEach(() => cluster[Symbol.asyncDispose]());

describe('with keyHeldBy: Service', () => {
  beforeEach(async () => {
    await cluster.create('app');
    await cluster.write('app', first);
  });

  test('an update changes one key, and a rollback undoes it in a new version', async () => {
    expect((await update({ password: 'second' })).stdout).toMatch(/^version +2\n[^]*^from +version 1$/m);
    expect(await cluster.read('app')).toEqual({ ...first, password: 'second' });
    expect((await rollBack()).stdout).toMatch(/^version +3\n[^]*^from +version 1$/m);
    expect(await cluster.read('app')).toEqual(first);
    const { stdout } = await cluster.run('app', (session) => listVersions(session, place));
    expect(stdout).toMatch(/^3 +stored .* wanda\n2 .*\n1 .*\n$/m);
  });

  test('a rollback says what is missing: an earlier version, the named version, or a newer key', async () => {
    expect(await rollBack()).toMatchObject({ status: 5, stderr: expect.stringContaining('no earlier version') });
    expect(await rollBack(7)).toMatchObject({ status: 5, stderr: expect.stringContaining('no such version') });
    await cluster.followAdvice(await update({ token: 'new' }));
    await update({ token: 'new' });
    expect(await rollBack(1)).toMatchObject({ status: 2, stderr: expect.stringMatching(/token.*--from-literal/) });
    await rollBack(1, { token: 'other' });
    expect(await cluster.read('app')).toEqual({ ...first, token: 'other' });
  });

  test('the command in the error adds one key to the binding and removes another', async () => {
    const refused = await update({ AWS_SECRET_ACCESS_KEY: 'new' }, ['password']);
    expect(refused.stderr).toContain('does not list AWS_SECRET_ACCESS_KEY yet, and still lists password');
    await cluster.followAdvice(refused);
    await update({ AWS_SECRET_ACCESS_KEY: 'new' }, ['password']);
    expect(await cluster.read('app')).toEqual({ user: 'orders', AWS_SECRET_ACCESS_KEY: 'new' });
  });

  test('an error does not repeat a key that may be a misplaced value', async () => {
    const { status, stderr } = await update({ q8Zr2LmX0pV7wT4k: '' });
    expect(status).toBe(2);
    expect(stderr).not.toContain('q8Zr2LmX0pV7wT4k');
  });

  test('the command in the error makes a stranger a writer', async () => {
    const refused = await update({ user: 'other' }, [], { as: stranger });
    expect(refused).toMatchObject({ status: 4, stderr: expect.stringContaining('does not list your key as a writer') });
    await cluster.followAdvice(refused);
    expect((await update({ user: 'other' }, [], { as: stranger })).status).toBe(0);
  });

  test('the command in the warning shares the values with a ServiceAccount that cannot receive them', async () => {
    await cluster.patch('app', [{ op: 'add', path: '/spec/workload/serviceAccountNames/-', value: 'worker' }]);
    const warned = await update({ user: 'other' });
    expect(warned.stderr).toContain('The pods of worker cannot receive this version');
    await cluster.followAdvice(warned);
    expect((await update({ user: 'third' })).stdout).toContain('/sa/worker');
  });

  test('a writer can read only after the command in the error has made it a recipient', async () => {
    const refused = await read();
    expect(refused).toMatchObject({ status: 4, stdout: '' });
    await cluster.followAdvice(refused);
    expect(await read()).toMatchObject({ status: 0, stdout: 'first' });
  });

  test('the service is not believed that it holds the key, unless the user says so', async () => {
    const as = cluster.auditor;
    hideBinding();
    expect(await read({ as })).toMatchObject({ status: 8, stderr: expect.stringContaining('--key-held-by Service') });
    expect(await update({ user: 'other' })).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('is not trusted to say'),
    });
    expect(await read({ as, keyHeldBy: 'Service' })).toMatchObject({ status: 0, stdout: 'first' });
    expect((await update({ user: 'other' }, [], { keyHeldBy: 'Service' })).status).toBe(0);
  });

  test('nothing is read or changed if the cluster says that readers hold the key', async () => {
    const stored = cluster.bindings.get('app')!;
    const recipients = [cluster.auditor, cluster.writer].map(({ id }) => ({ name: 'reader', thumbprint: id }));
    cluster.bindings.set('app', { ...stored, spec: { ...stored.spec, keyHeldBy: 'Reader', recipients } });
    expect(await read({ as: cluster.auditor })).toMatchObject({ status: 8, stdout: '' });
    expect((await read({ as: cluster.auditor, keyHeldBy: 'Service' })).status).toBe(8);
    expect((await update({ user: 'other' })).status).toBe(8);
    expect((await update({ user: 'other' }, [], { keyHeldBy: 'Service', to: undefined })).status).toBe(8);
  });
});

describe('with keyHeldBy: Pod', () => {
  const keeper = createIdentity();
  const addRecipient = (id: string) =>
    cluster.patch('app', [{ op: 'add', path: '/spec/recipients/-', value: { name: 'new', thumbprint: id } }]);

  beforeEach(async () => {
    await cluster.create('app', { keyHeldBy: 'Pod', keepers: [{ name: 'keeper', thumbprint: keeper.id }] });
    for (const identity of [keeper, cluster.auditor]) await cluster.register('app', identity);
  });

  test('an update needs a keeper or a reader, and the error says how to become one', async () => {
    await cluster.write('app', first);
    const refused = await update({ user: 'other' });
    expect(refused).toMatchObject({ status: 4, stderr: expect.stringContaining('needs a keeper or a reader') });
    await cluster.followAdvice(refused);
    expect((await update({ user: 'other' })).stderr).toContain('older than your entry');
    await cluster.write('app', first);
    expect((await update({ user: 'other' })).stdout).toContain(keeper.id);
    expect(await cluster.read('app')).toEqual({ ...first, user: 'other' });
  });

  test('a rollback needs --ver unless the previous version directly precedes the signed latest one', async () => {
    await addRecipient(cluster.writer.id);
    await cluster.write('app', first);
    await update({ user: 'other' });
    expect((await rollBack()).stdout).toMatch(/^from +version 1$/m);
    using client = cluster.createClient(cluster.writer);
    await client.writeBindingSecret({ ...place, to: [cluster.writer.id], values: toBytes(first), ver: 9 });
    expect(await rollBack()).toMatchObject({ status: 2, stderr: expect.stringContaining('--ver') });
  });

  test('a new recipient receives the stored values only when --to names it', async () => {
    await addRecipient(cluster.writer.id);
    await cluster.write('app', first);
    await addRecipient(stranger.id);
    await cluster.register('app', stranger);
    const { stderr } = await update({ user: 'other' });
    expect((await read({ as: stranger })).status).toBe(4);
    await update({}, [], { to: /--to ([^"]+)"/.exec(stderr)![1]!.split(' ') });
    expect(await read({ as: stranger })).toMatchObject({ status: 0, stdout: 'first' });
  });

  test('a version by a writer that the binding does not list is neither carried over nor read', async () => {
    await addRecipient(cluster.writer.id);
    await cluster.register('app', cluster.writer);
    const value = { name: 'former', thumbprint: stranger.id, secrets: ['db'] };
    await cluster.patch('app', [{ op: 'add', path: '/spec/writers/identities/-', value }]);
    await cluster.write('app', first, 'db', stranger);
    await cluster.patch('app', [{ op: 'remove', path: '/spec/writers/identities/1' }]);
    expect(await read()).toMatchObject({ status: 8, stdout: '' });
    expect((await read({}, stranger.id)).stdout).toBe('first');
    const pods = [{ namespace, name: 'rotator', secrets: ['db'] }];
    await cluster.patch('app', [{ op: 'add', path: '/spec/writers/serviceAccounts', value: pods }]);
    expect(await update({ user: 'other' })).toMatchObject({
      status: 8,
      stderr: expect.stringContaining('--trust-writer'),
    });
    expect((await update({ user: 'other' }, [], { trustWriter: [stranger.id] })).status).toBe(0);
  });
});
