/**
 * A program that writes to the store named by its argument with several concurrent writers. It prints the key and the
 * revision of each acknowledged write, and runs until it is killed or has made the given number of writes.
 * @module
 */
import { writeSync } from 'node:fs';
import { SqliteStore } from '../sqlite-store.ts';

const [file = '', writers = '1', writesEach = 'Infinity'] = process.argv.slice(2);
const store = new SqliteStore({ file, role: 'owner' });
setInterval(() => store.maintain(), 20).unref();

async function write(writer: number): Promise<void> {
  for (let index = 0; index < Number(writesEach); index += 1) {
    const key = `${process.pid}/${writer}/${index}`;
    const value = Buffer.alloc(1024, key);
    const { revision } = await store.transact({
      compare: [],
      then: [
        { do: 'put', key: `first/${key}`, value },
        { do: 'put', key: `second/${key}`, value },
      ],
    });
    writeSync(1, `${key} ${revision}\n`);
  }
}

await Promise.all(Array.from({ length: Number(writers) }, (_, writer) => write(writer)));
