/** Tests that a key that is added to a binding does not change the files of an unchanged application. @module */
import { describe, expect, test } from '@jest/globals';
import type { BindingDelivery, PodDelivery } from '@letterlock/protocol';
import { createValues } from '../testing/values.ts';
import { WrittenSet, type DeliveredSecret, type WriteFiles, type WrittenSetOptions } from './written-set.ts';

const secret = { binding: 'orders', secret: 'db' };

interface Way {
  readonly name: string;
  readonly pod?: Partial<PodDelivery>;
  readonly delivery?: BindingDelivery;
  readonly path: string;
  readonly content: string;
}

/** Writes the files of a new pod whose binding lists `password` and `tls.crt`. */
function start({ pod, delivery = {} }: Way, values: Readonly<Record<string, string>>) {
  const [files, warnings] = [new Map<string, string>(), [] as string[]];
  const set = new WrittenSet({
    pod: { files: [], ...pod },
    write: (...groups: Parameters<WriteFiles>) => {
      for (const { path, content } of groups.flat()) files.set(path, Buffer.from(content).toString());
    },
    log: { info: () => undefined, warn: (text: string) => warnings.push(text) },
    metrics: { count: () => undefined },
  } as unknown as WrittenSetOptions);
  const origin = { envelopeId: 'first' };
  const delivered = {
    ...secret,
    instance: 'old',
    origin,
    delivery,
    keys: ['password', 'tls.crt'],
    values: createValues(values),
  };
  const replace = (change: object) =>
    set.replace([{ ...delivered, ...change } as unknown as DeliveredSecret], new Set());
  replace({});
  return { files, warnings, replace };
}

const buildPlan = (change: object): Partial<PodDelivery> => ({
  as_secret: { shared: [], secrets: [{ ...secret, name: 'pg' }], variables: [], volumes: [], ...change },
});
const dotenv: Way = {
  name: 'a dotenv file',
  delivery: { files: [{ secret: 'db', path: 'env', format: 'dotenv' }] },
  path: 'env',
  content: "password='pw'\n",
};
const ways: readonly Way[] = [
  { name: 'the default files', path: 'db/password', content: 'pw' },
  {
    name: 'a json file',
    delivery: { files: [{ secret: 'db', path: 'json', format: 'json' }] },
    path: 'json',
    content: '"password":"pw"',
  },
  dotenv,
  { name: 'a file annotation', pod: { files: [{ ...secret, key: 'password', path: 'a' }] }, path: 'a', content: 'pw' },
  {
    name: 'a volume with asSecret',
    pod: buildPlan({ volumes: [{ mount_points: [], sources: [{ name: 'pg', mode: 0o644 }] }] }),
    path: 'volumes/0/0/password',
    content: 'pw',
  },
  {
    name: 'envFrom with asSecret',
    pod: buildPlan({ variables: ['password', 'tls.crt'].map((key) => ({ name: 'pg', key, optional: true })) }),
    path: 'variables/pg/password',
    content: "value='pw'\n",
  },
];

describe('after a key is added to a binding', () => {
  test.each(ways)('a new pod receives $name before the key is written', (way) => {
    expect(start(way, { password: 'pw' }).files.get(way.path)).toContain(way.content);
  });

  test.each(ways)('a new pod receives $name after the key is written', (way) => {
    expect(start(way, { password: 'pw', 'tls.crt': 'crt' }).files.get(way.path)).toContain(way.content);
  });

  test('a dotenv file omits a key that is not a variable name, with a warning', () => {
    const { files, warnings } = start(dotenv, { password: 'pw', 'tls.crt': 'crt' });

    expect([files.get('env'), warnings]).toEqual([dotenv.content, [expect.stringContaining('omits keys')]]);
  });
});

test('a new instance key causes a new set of files only if the envelope differs too', () => {
  const { replace } = start(dotenv, { password: 'pw' });

  expect(replace({ instance: 'new' })).toBe(false);
  expect(replace({ instance: 'new', origin: { envelopeId: 'second' } })).toBe(true);
});
