import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { createIdentity } from '@letterlock/client';
import { retainedConfigMap } from '@letterlock/protocol';
import type { BindingSpec } from '../binding-write/binding-object.ts';
import { selectsPod } from '../kubernetes/objects.ts';
import { BindingCommands, failed, namespace } from '../testing/binding-commands.ts';
import { renameBinding } from './rename-binding.ts';

jest.setTimeout(60_000);

const values = { password: 'first', user: 'orders' };
const db = { name: 'db', keys: ['password', 'user'] };
const pod = { metadata: { name: 'orders-1' }, spec: { serviceAccountName: 'orders' } };
let cluster: BindingCommands;

const rename = (isForced = false) =>
  cluster.run('old', (session) =>
    renameBinding(session, { from: { namespace, binding: 'old' }, to: { namespace, binding: 'new' }, isForced }),
  );
/** Returns the names of the bindings that select the application's pods. */
const listSelecting = () =>
  [...cluster.bindings].filter(([, binding]) => selectsPod(binding, pod)).map(([name]) => name);
const deployment = (name: string, annotations: object) => ({
  kind: 'Deployment',
  metadata: { name },
  spec: { template: { metadata: { annotations }, spec: pod.spec } },
});

async function createOld(spec: Partial<BindingSpec> = {}, metadata: object = {}): Promise<void> {
  await cluster.create('old', spec, metadata);
  await cluster.write('old', values);
}

beforeEach(async () => {
  cluster = await BindingCommands.start();
});
afterEach(() => cluster[Symbol.asyncDispose]());

describe('renameBinding()', () => {
  test('moves the spec, the labels and the values, and names what is left to do', async () => {
    await createOld({ secrets: [db, { name: 'api', keys: ['token'] }] }, { labels: { team: 'shop' } });
    const { spec } = cluster.bindings.get('old')!;
    cluster.objects['secretenvelopes'] = [{ metadata: { name: 'old-db' }, spec: { binding: 'old', secret: 'db' } }];
    const { status, stderr } = await rename();
    expect(status).toBe(0);
    expect([...cluster.bindings.keys()]).toEqual(['new']);
    expect(cluster.bindings.get('new')).toMatchObject({ metadata: { labels: { team: 'shop' } } });
    expect([cluster.bindings.get('new')!.spec, cluster.bindings.get('new')!.metadata.annotations]).toEqual([spec, {}]);
    expect(await cluster.read('new')).toEqual(values);
    expect(stderr).toContain('api was not copied');
    expect(stderr).toContain('envelope create db --binding shop/new --from-version 1');
  });

  test.each([1, 2, 3, 4, 5, 6])(
    'serves the pods when it is interrupted after %i changes, and continues',
    async (allowed) => {
      await createOld();
      let changes = 0;
      cluster.intercept = ([command]) =>
        command !== 'get' && (changes += 1) > allowed ? failed('connection refused') : undefined;
      expect((await rename()).status).toBe(7);
      expect(listSelecting()).not.toEqual([]);
      for (const name of listSelecting()) expect(await cluster.read(name)).toEqual(values);
      cluster.intercept = () => undefined;
      expect([(await rename()).status, listSelecting()]).toEqual([0, ['new']]);
      expect(await cluster.read('new')).toEqual(values);
      expect(JSON.stringify(cluster.bindings.get('new'))).not.toMatch(/allowCopyFrom|letterlock.dev\/rename/);
    },
  );

  test.each([
    { name: 'a staged binding', annotation: 'secret-1', value: 'old/db', says: 'the same ServiceAccounts' },
    { name: 'an active binding', annotation: 'binding', value: 'old', says: 'the same spec' },
  ])(
    'does not continue with $name after a ServiceAccount was added to the old one',
    async ({ annotation, value, says }) => {
      await createOld();
      cluster.objects['deployments'] = [deployment('orders', { [`letterlock.dev/${annotation}`]: value })];
      await rename();
      cluster.objects['deployments'] = [];
      await cluster.patch('old', [{ op: 'add', path: '/spec/workload/serviceAccountNames/-', value: 'planted' }]);
      expect(await rename()).toMatchObject({ status: 2, stderr: expect.stringContaining(says) });
      expect(JSON.stringify(cluster.bindings.get('new'))).not.toContain('planted');
    },
  );

  test('copies a secret that the recorded progress falsely lists as copied', async () => {
    await createOld();
    const progress = { from: 'old', isActive: true, copied: [{ secret: 'db', read: 1, written: 1 }] };
    await cluster.create('new', {}, { annotations: { 'letterlock.dev/rename': JSON.stringify(progress) } });
    expect((await rename()).status).toBe(0);
    expect(await cluster.read('new')).toEqual(values);
  });

  test('needs --force for a new name that has retained values', async () => {
    await createOld();
    const retained = JSON.stringify({ bindings: [{ name: 'new', secrets: [{ name: 'db', version: 1 }] }] });
    const stdout = JSON.stringify({ data: { [retainedConfigMap.entry]: retained } });
    cluster.intercept = (words) => (words[1] === 'configmap' ? { isOk: true, stdout, stderr: '' } : undefined);
    expect(await rename()).toMatchObject({ status: 2, stderr: expect.stringContaining('are retained') });
    expect((await rename(true)).status).toBe(0);
  });

  test('copies again if the old binding is written during the rename', async () => {
    await createOld();
    cluster.intercept = async (words) => {
      if (!words.join().includes('\\"read\\":1')) return undefined;
      cluster.intercept = () => undefined;
      await cluster.write('old', { ...values, password: 'second' });
      return undefined;
    };
    await rename();
    expect(await cluster.read('new')).toEqual({ ...values, password: 'second' });
  });

  test('does not touch another binding with the new name', async () => {
    await createOld();
    await cluster.create('new');
    expect(await rename()).toMatchObject({ status: 2, stderr: expect.stringContaining('already exists') });
    expect(cluster.bindings.get('new')!.metadata.generation).toBe(1);
  });

  test.each<{ name: string; spec: Partial<BindingSpec>; says: string }>([
    {
      name: 'a one-time secret',
      spec: { secrets: [db, { name: 'join', keys: ['token'], opens: 'Once' }] },
      says: 'join was not copied',
    },
    { name: 'deletionPolicy: Purge', spec: { deletionPolicy: 'Purge' }, says: 'are being destroyed' },
  ])('needs --force for a binding with $name', async ({ spec, says }) => {
    await createOld(spec);
    expect(await rename()).toMatchObject({ status: 2, stderr: expect.stringContaining('--force') });
    expect(cluster.bindings.has('new')).toBe(false);
    expect(await rename(true)).toMatchObject({ status: 0, stderr: expect.stringContaining(says) });
  });

  test.each([
    { annotations: { 'letterlock.dev/env-PASSWORD': 'old/db#password' }, selecting: ['old'] },
    { annotations: { 'letterlock.dev/secret-1': 'old/db' }, selecting: ['old'] },
    { annotations: { 'letterlock.dev/binding': 'other, old' }, selecting: ['old', 'new'] },
  ])('leaves the old binding while a workload has $annotations', async ({ annotations, selecting }) => {
    await createOld();
    cluster.objects['deployments'] = [deployment('orders', annotations)];
    expect(await rename()).toMatchObject({ status: 2, stderr: expect.stringContaining('deployment/orders name old') });
    expect(listSelecting()).toEqual(selecting);
    cluster.objects['deployments'] = [];
    expect([(await rename()).status, listSelecting()]).toEqual([0, ['new']]);
  });

  test('does not overwrite a value that was written to the new binding in the meantime', async () => {
    await createOld();
    cluster.objects['deployments'] = [deployment('orders', { 'letterlock.dev/binding': 'old' })];
    await rename();
    cluster.objects['deployments'] = [];
    await cluster.write('new', { ...values, password: 'newer' });
    await cluster.write('old', { ...values, password: 'other' });
    expect(await rename()).toMatchObject({ status: 2, stderr: expect.stringContaining('written in both') });
    expect(await cluster.read('new')).toMatchObject({ password: 'newer' });
  });

  test.each([
    { tool: 'Helm', metadata: { annotations: { 'meta.helm.sh/release-name': 'shop' } } },
    { tool: 'Argo CD', metadata: { managedFields: [{ manager: 'argocd-controller' }] } },
    { tool: 'Flux', metadata: { labels: { 'kustomize.toolkit.fluxcd.io/name': 'shop' } } },
  ])('only retains the values under the new name if $tool manages the binding', async ({ tool, metadata }) => {
    await createOld({}, metadata);
    expect(await rename()).toMatchObject({ status: 0, stderr: expect.stringContaining(`managed by ${tool}`) });
    expect([...cluster.bindings.keys()]).toEqual(['old']);
    await cluster.create('new');
    expect(await cluster.read('new')).toEqual(values);
  });

  test('hands over the published Secrets that the old binding owns, before it deletes that binding', async () => {
    const api = { name: 'api', keys: ['token'], asSecret: { name: 'foreign', publish: true } };
    await createOld({ secrets: [{ ...db, asSecret: { name: 'own', publish: true } }, api] });
    const published = [
      { name: 'own', uid: 'uid', reason: 'Published', message: '' },
      { name: 'foreign', reason: 'SecretExists', message: '' },
    ];
    await cluster.store({ ...cluster.bindings.get('old')!, status: { published } });
    const annotated: string[] = [];
    cluster.intercept = async (words) => {
      if (words[0] !== 'annotate') return undefined;
      annotated.push(`${words.join(' ')} (${listSelecting().join()})`);
      await cluster.store({ ...cluster.bindings.get('new')!, status: { published } });
      return { isOk: true, stdout: '', stderr: '' };
    };
    expect((await rename()).status).toBe(0);
    expect(annotated).toEqual(['annotate secret own -n shop --overwrite letterlock.dev/adopt=new (old)']);
  });

  test('leaves the old binding until a keeper serves the new name', async () => {
    const keeper = createIdentity();
    const recipients = [cluster.auditor, cluster.writer].map(({ id }) => ({ name: 'reader', thumbprint: id }));
    await cluster.create('old', { keyHeldBy: 'Pod', keepers: [{ name: 'keeper', thumbprint: keeper.id }], recipients });
    for (const identity of [keeper, cluster.auditor]) await cluster.register('old', identity);
    await cluster.write('old', values);
    expect(await rename()).toMatchObject({ status: 2, stderr: expect.stringContaining('no keeper serves new yet') });
    expect(listSelecting()).toEqual(['old']);
    using client = cluster.createClient(keeper);
    await client.keyRequests({ namespace, binding: 'new' });
    expect([(await rename()).status, listSelecting()]).toEqual([0, ['new']]);
    expect(await cluster.read('new')).toEqual(values);
  });
});
