import { beforeEach, describe, expect, test } from '@jest/globals';
import { importSealingKey } from '@letterlock/crypto';
import { storedAudit } from '../audit/testing/stored-audit.ts';
import type { CallerWorkload } from '../proof/proven.ts';
import { BindingWorld, createPodParty, readerPod, secretPath } from '../workloads/testing/binding-world.ts';
import type { AsSecret, PublisherScope } from './live-binding.ts';
import { liveBinding } from './testing/fake-bindings.ts';

const scope: PublisherScope = { namespace: 'letterlock-system', serviceAccount: 'publisher', namespaces: [] };
const workload = { ns: scope.namespace, sa: scope.serviceAccount, by: 'token' } as const;
const publisher = createPodParty(workload);
let world: BindingWorld;

/** Gives the binding the secret `db`, next to a secret that is always published. */
function setSecret(asSecret: AsSecret | undefined): void {
  const other = { name: 'other', opens: 'Unlimited', asSecret: { name: 'other', isPublished: true } } as const;
  world.bindings.put(
    liveBinding({ secrets: [{ name: 'db', opens: 'Unlimited', ...(asSecret && { asSecret }) }, other] }),
  );
}

const permitRead = (change: Partial<CallerWorkload> = {}) =>
  world.permit<'secret.read'>(
    { act: 'secret.read', path: secretPath },
    { ...publisher, workload: { ...publisher.workload, ...change } },
    { factor: 'token' },
  );

async function consumeWrites(): Promise<readonly string[]> {
  const paths: string[] = [];
  await world.secrets.consumePublishedWrites((path) => paths.push(path));
  return paths;
}

beforeEach(() => {
  world = new BindingWorld();
  world.bindings.publisher = scope;
  setSecret({ name: 'db', isPublished: true });
});

describe('the publisher', () => {
  test.each([[[]], [['bank', 'shop']]])('may read a published secret if its namespaces are %j', (namespaces) => {
    world.bindings.publisher = { ...scope, namespaces };
    expect(permitRead().isPublisher).toBe(true);
  });

  test.each(
    (
      [
        ['the secret has no asSecret', () => setSecret(undefined)],
        ['asSecret does not say publish', () => setSecret({ name: 'db', isPublished: false })],
        ['the binding is gone', () => world.bindings.clear()],
        ['the publisher is turned off', () => (world.bindings.publisher = undefined)],
        ['the namespace is not listed', () => (world.bindings.publisher = { ...scope, namespaces: ['bank'] })],
        [
          "the binding is in the publisher's namespace",
          () => (world.bindings.publisher = { ...scope, namespace: 'shop' }),
          { ns: 'shop' },
        ],
        ['the caller is in another namespace', () => undefined, { ns: 'bank' }],
        ['the caller has another ServiceAccount', () => undefined, { sa: 'other' }],
        ['the caller is an agent', () => undefined, { by: 'svid' }],
      ] as readonly (readonly [string, () => unknown, Partial<CallerWorkload>?])[]
    ).map(([name, change, caller = {}]) => ({ name, change, caller })),
  )('may not read if $name', ({ change, caller }) => {
    change();
    expect(() => permitRead(caller)).toThrow(expect.objectContaining({ code: 'not_found' }));
  });

  test('does not receive a value that was encrypted to keepers before the binding was recreated', async () => {
    world.bindings.put(liveBinding({ keyHeldBy: 'Pod', holders: [{ name: 'keeper', thumbprint: readerPod.id }] }));
    await world.write(
      await world.make({ mode: 'e2e', rcp: [`k:${readerPod.id}`], to: [importSealingKey(readerPod.enc.jwk)] }),
    );
    setSecret({ name: 'db', isPublished: true });
    await expect(world.secrets.read(permitRead(), { path: secretPath })).rejects.toMatchObject({
      reason: 'not_a_recipient',
    });
  });

  test('may not write a published secret', async () => {
    await expect(world.write(await world.make({ by: publisher }), publisher)).rejects.toMatchObject({ code: 'denied' });
  });

  test('receives the latest version, which is audited, but no version by number', async () => {
    for (const ver of [1, 2]) await world.write(await world.make({ ver }));
    await world.secrets.read(permitRead(), { path: secretPath });
    await expect(world.secrets.read(permitRead(), { path: secretPath, ver: 1 })).rejects.toMatchObject({
      code: 'not_found',
    });
    const records = (await storedAudit(world)).filter(({ who }) => who === publisher.id);
    expect(records).toMatchObject([
      { act: 'secret.read', factor: 'token', obj: `secret/${secretPath}#2`, outcome: 'ok' },
      { act: 'secret.read', outcome: 'refused', reason: 'not_published' },
    ]);
  });
});

describe('a write', () => {
  test('of a published secret notifies the controller once', async () => {
    for (const ver of [1, 2]) await world.write(await world.make({ ver }));
    expect([await consumeWrites(), await consumeWrites()]).toEqual([[secretPath], []]);
  });

  test('of another secret does not notify the controller', async () => {
    setSecret(undefined);
    await world.write(await world.make());
    expect(await consumeWrites()).toEqual([]);
  });
});
