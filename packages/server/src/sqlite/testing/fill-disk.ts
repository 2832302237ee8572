/** A program that fills the small disk named by its argument with a store, and prints what it saw as JSON. @module */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ProblemError } from '@letterlock/protocol';
import { SqliteStore } from '../sqlite-store.ts';

const [folder = ''] = process.argv.slice(2);
const [file, filler] = [join(folder, 'store.db'), join(folder, 'filler')];
writeFileSync(filler, Buffer.alloc(1_048_576));
const logged: string[] = [];
let store = new SqliteStore({ file, role: 'owner', onProblem: ({ problem }) => logged.push(problem) });
let acknowledged = 0;
const write = async (): Promise<string | undefined> => {
  try {
    await store.transact({
      compare: [],
      then: [{ do: 'put', key: `${acknowledged}`, value: Buffer.alloc(20_000, 1) }],
    });
    acknowledged += 1;
    return undefined;
  } catch (error) {
    return (error as ProblemError).reason;
  }
};
const countLost = async (): Promise<number> =>
  acknowledged - (await store.range({ prefix: '', limit: 999 })).entries.length;

while ((await write()) === undefined);
const full = { reason: await write(), isFull: store.isFull, lost: await countLost(), hasData: acknowledged > 0 };
rmSync(filler);
const freed = { reason: await write(), isFull: store.isFull };
store.close();
store = new SqliteStore({ file, role: 'owner' });
process.stdout.write(JSON.stringify({ full, freed, logged, lostAfterRestart: await countLost() }));
