/**
 * Measures how the time of `letterlock secret import` grows with the number of secrets. Each run starts the real
 * command with an empty home folder, against a new in-memory service in this process, and then repeats the import.
 * The arguments are the two numbers of secrets. Default: 1000 and 10000.
 * @module
 */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { formatKeyFile } from '@letterlock/client';
import { startTestServer } from '@letterlock/client/testing';

interface Timing {
  readonly seconds: number;
  /** The CPU time of the command and the service together. */
  readonly cpuSeconds: number;
}

const letterlock = join(import.meta.dirname, '../packages/cli/bin/letterlock');
const [small = 1000, large = 10_000] = process.argv.slice(2).map(Number);
if (![small, large].every((count) => Number.isInteger(count) && count > 0))
  throw new Error('usage: import.ts [SMALL LARGE]');

/** Imports `count` secrets of two keys into one folder, and then imports the same file again. */
async function measure(count: number): Promise<readonly [first: Timing, repeated: Timing]> {
  await using server = await startTestServer();
  using home = mkdtempDisposableSync(join(tmpdir(), 'letterlock-bench-'));
  const identity = await server.createIdentity('importer', [{ path: 'team', verbs: ['read', 'write'] }]);
  const [key, file] = [join(home.path, 'importer.key'), join(home.path, 'secrets.json')];
  writeFileSync(key, formatKeyFile(identity).expose(), { mode: 0o600 });
  const secrets = Array.from({ length: count }, (_, n) => [
    `app-${n}`,
    { user: `user-${n}`, password: randomBytes(16).toString('hex') },
  ]);
  writeFileSync(file, JSON.stringify(Object.fromEntries(secrets)));
  const env = {
    PATH: process.env['PATH'],
    HOME: home.path,
    LETTERLOCK_ADDRESS: server.address,
    LETTERLOCK_TRUST: server.fingerprint,
    LETTERLOCK_KEY: key,
  };
  const runImport = async (expected: string): Promise<Timing> => {
    const [start, cpuBefore] = [performance.now(), process.cpuUsage()];
    // The last line of the shell's `times` has the user and system time of the command.
    const words = ['-c', '"$@" > /dev/null && times', 'sh', letterlock, 'secret', 'import', file, '--path', 'team'];
    const { stdout, stderr } = await promisify(execFile)('sh', words, { env });
    if (!stderr.includes(`: ${count} ${expected}.`)) throw new Error(`Expected ${count} ${expected}: ${stderr}`);
    const { user, system } = process.cpuUsage(cpuBefore);
    const times = [...stdout.matchAll(/(\d+)m([\d.]+)s/g)].slice(-2);
    const commandSeconds = times.reduce((sum, [, minutes, seconds]) => sum + Number(minutes) * 60 + Number(seconds), 0);
    return { seconds: (performance.now() - start) / 1000, cpuSeconds: commandSeconds + (user + system) / 1e6 };
  };
  return [await runImport('created'), await runImport('unchanged')];
}

// Warm up the service's code, whose compilation would otherwise make the small import look slower.
await measure(Math.ceil(small / 2));
const [few, many] = [await measure(small), await measure(large)];
for (const [index, name] of ['first import', 'repeated import'].entries()) {
  for (const [field, label] of [
    ['seconds', 'elapsed'],
    ['cpuSeconds', 'CPU'],
  ] as const) {
    const [one, other] = [few[index]![field], many[index]![field]];
    console.log(
      `${`${name}, ${label}`.padEnd(26)}${small}: ${one.toFixed(1)} s   ${large}: ${other.toFixed(1)} s   ratio ${(other / one).toFixed(1)} (linear: ${large / small})`,
    );
  }
}
