import { expect, test } from '@jest/globals';
import { liveBinding } from '../policy/testing/fake-bindings.ts';
import { announceWrites } from '../store/index.ts';
import { BindingWorld, secretPath } from './testing/binding-world.ts';
import { WatchedRecords } from './watched-records.ts';

function createWorld() {
  const first = new BindingWorld();
  const { store, changes } = announceWrites(first.store);
  const records = new WatchedRecords({ barrier: first.barrier, changes });
  const keys: string[] = [];
  records.subscribe({ changed: ({ key }) => void keys.push(key), missed: () => undefined });
  return { world: new BindingWorld({ of: first, through: store }), records, keys };
}

test('reports the keys that it names for a secret when a version is written', async () => {
  const { world, records, keys } = createWorld();
  await world.write(await world.make());
  expect(keys).toContain(records.getLatestKey(secretPath, false));
  const prefixes = records.listKeeperPrefixes('pod', secretPath);
  expect(keys.filter((key) => prefixes.some((prefix) => key.startsWith(prefix)))).toHaveLength(1);
});

test('reports only the key that it names for a one-time secret when one is stored', async () => {
  const { world, records, keys } = createWorld();
  world.bindings.put(liveBinding({ secrets: [{ name: 'db', opens: 'Once' }] }));
  await world.storeOnce(await world.makeOnce());
  expect(keys).toEqual([records.getLatestKey(secretPath, true)]);
});
