import { describe, expect, test } from '@jest/globals';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { usePeople } from '../testing/people.ts';
import { finish, program, startProgram } from '../testing/run-cli.ts';

const people = usePeople();
let paths = 0;
/** Creates a separate path for one test, with grants for the writer and the reader. */
async function newPath(): Promise<string> {
  paths += 1;
  const path = `team-a/secret-${paths}`;
  for (const [who, verbs] of [
    ['writer', 'write,list,destroy'],
    ['reader', 'read,write'],
  ]) {
    const granted = await people.run('admin', `grant put --who ${who} --verbs ${verbs} --path ${path}`);
    expect(granted.status).toBe(0);
  }
  return path;
}
const knownSecretsPath = () => join(people.home.state, 'known-secrets.json');

describe('letterlock secret', () => {
  test('writes versions from a file and from standard input, then reads and lists them', async () => {
    const path = await newPath();
    writeFileSync(people.home.path('one.txt'), 'one');
    const first = await people.run('writer', `secret write ${path} --to reader --file one.txt -o json`);
    const second = await people.run('writer', `secret write ${path} --to reader -q`, 'two');
    const latest = await people.run('reader', `secret read ${path}`);
    const old = await people.run('reader', `secret read ${path} --ver 1`);
    const listed = await people.run('writer', `secret list ${path.split('/')[0]!}`);
    const folders = JSON.parse((await people.run('writer', 'secret list -o json')).stdout) as {
      secrets: { path: string }[];
    };
    const asShown = await people.run('writer', `secret list ${folders.secrets[0]!.path}`);
    const versions = await people.run('writer', `secret versions ${path} -o json`);

    expect(JSON.parse(first.stdout)).toMatchObject({ path, ver: 1, to: [people.service.people.reader.id] });
    expect([second.stdout, latest.stdout, old.stdout]).toEqual(['2\n', 'two', 'one']);
    expect(listed.stdout).toContain(path);
    expect(folders.secrets[0]!.path).toMatch(/\/$/);
    expect(asShown).toMatchObject({ status: 0, stdout: expect.stringContaining(folders.secrets[0]!.path) });
    expect(JSON.parse(versions.stdout)).toMatchObject({
      versions: [
        { ver: 2, state: 'STORED', writer: people.service.people.writer.id },
        { ver: 1, state: 'STORED' },
      ],
    });
  });

  test('warns on standard error that a restart erases a transient service, except with --quiet', async () => {
    const path = await newPath();
    const note = 'This service is transient: a restart erases its secrets, and you must then store this one again.\n';
    const written = await people.run('writer', `secret write ${path} --to reader -o json`, 'one');
    const quiet = await people.run('writer', `secret write ${path} --to reader -q`, 'two');
    expect(JSON.parse(written.stdout)).toMatchObject({ path, ver: 1 });
    expect([written.stderr, quiet.stderr]).toEqual([note, '']);
  });

  test('writes the output file with mode 0600, and replaces it only with --force', async () => {
    const path = await newPath();
    await people.run('writer', `secret write ${path} --to reader --type text/plain --name db.txt`, 'one');
    const first = await people.run('reader', `secret read ${path} --out ${paths}.txt -o json`);
    const again = await people.run('reader', `secret read ${path} --out ${paths}.txt`);
    const forced = await people.run('reader', `secret read ${path} --out ${paths}.txt --force`);

    const file = people.home.path(`${paths}.txt`);
    expect([first.status, again.status, forced.status]).toEqual([0, 2, 0]);
    expect(JSON.parse(first.stdout)).toEqual({
      path,
      ver: 1,
      file: `${paths}.txt`,
      from: people.service.people.writer.id,
      name: 'db.txt',
    });
    expect(readFileSync(file, 'utf8')).toBe('one');
    expect(statSync(file).mode & 0o777).toBe(0o600);
  });

  test('refuses a version number that is taken, and names the latest one', async () => {
    const path = await newPath();
    await people.run('writer', `secret write ${path} --to reader --ver 5`, 'one');
    const late = await people.run('writer', `secret write ${path} --to reader --ver 5`, 'two');
    const next = await people.run('writer', `secret write ${path} --to reader -q`, 'three');

    expect(late.status).toBe(2);
    expect(late.stderr).toMatch(/its latest version is already 5; .* run the command again without --ver$/m);
    expect(next.stdout).toBe('6\n');
  });

  test('gives distinct versions to eight concurrent writes without --ver', async () => {
    const path = await newPath();
    const runs = await Promise.all(
      Array.from({ length: 8 }, (_, index) => people.run('writer', `secret write ${path} --to reader -q`, `${index}`)),
    );

    expect(runs.map(({ stderr }) => stderr)).toEqual(runs.map(() => ''));
    expect(new Set(runs.map(({ stdout }) => stdout.trim()))).toEqual(new Set(['1', '2', '3', '4', '5', '6', '7', '8']));
  });

  test('reports the same error for a secret that the caller cannot read as for one that does not exist', async () => {
    const path = await newPath();
    await people.run('writer', `secret write ${path} --to reader`, 'one');
    const byWriter = await people.run('writer', `secret read ${path}`);
    const nothing = await people.run('reader', `secret read ${path}/none`);

    expect([byWriter.status, nothing.status]).toEqual([4, 4]);
    expect(byWriter.stderr.replaceAll(path, 'PATH')).toBe(nothing.stderr.replaceAll(`${path}/none`, 'PATH'));
  });

  test('refuses a secret whose writer differs from --from', async () => {
    const path = await newPath();
    await people.run('writer', `secret write ${path} --to reader`, 'one');
    const read = await people.run('reader', `secret read ${path} --from second`);
    expect([read.status, read.stdout]).toEqual([8, '']);
    expect(read.stderr).toMatch(/it is from writer \(.*\), not from second \(/);
  });

  test('shares a secret with a new reader, who can then read it', async () => {
    const path = await newPath();
    await people.run('writer', `secret write ${path} --to reader`, 'one');
    const shared = await people.run('reader', `secret share ${path} --with writer -o json`);
    await people.run('admin', `grant put --who writer --verbs read --path ${path}`);
    const read = await people.run('writer', `secret read ${path}`);

    const { reader, writer } = people.service.people;
    expect(JSON.parse(shared.stdout)).toMatchObject({ ver: 2, to: [reader.id, writer.id] });
    expect(read.stdout).toBe('one');
  });

  test('destroys one version, and proves that with a receipt when it is read', async () => {
    const path = await newPath();
    await people.run('writer', `secret write ${path} --to reader`, 'one');
    const without = await people.run('writer', `secret destroy ${path}`);
    const denied = await people.run('reader', `secret destroy ${path} --ver 1`);
    const destroyed = await people.run('writer', `secret destroy ${path} --ver 1 -o json`);
    const read = await people.run('reader', `secret read ${path}`);

    expect([without.status, denied.status, destroyed.status, read.status]).toEqual([2, 4, 0, 5]);
    expect(JSON.parse(destroyed.stdout)).toMatchObject({ path, ver: 1, state: 'DESTROYED' });
    expect(read.stderr).toContain('proved by a receipt');
  });

  test('names the version that is still available when the latest was destroyed', async () => {
    const path = await newPath();
    for (const content of ['one', 'two']) await people.run('writer', `secret write ${path} --to reader`, content);
    await people.run('writer', `secret destroy ${path} --ver 2`);
    const { stderr } = await people.run('reader', `secret read ${path}`);
    const [, advice = ''] = /version 1 is still available: letterlock (.+)\n$/.exec(stderr) ?? [];

    expect(await people.run('reader', advice)).toMatchObject({ status: 0, stdout: 'one' });
  });

  test('succeeds when the reader of its output closes the pipe early', async () => {
    const path = await newPath();
    await people.run('writer', `secret write ${path} --to reader`, 'x'.repeat(400_000));
    const command = '"$0" secret read "$1" | head -c 2; exit "${PIPESTATUS[0]}"';
    const result = await finish(startProgram('bash', ['-c', command, program, path], people.as('reader')));

    expect(result).toMatchObject({ status: 0, stdout: 'xx', stderr: '' });
  });

  test('remembers the highest version that it has seen, and refuses a lower one as the latest', async () => {
    const path = await newPath();
    await people.run('writer', `secret write ${path} --to reader`, 'one');
    await people.run('reader', `secret read ${path}`);
    const { fingerprint } = people.service;
    const stored = JSON.parse(readFileSync(knownSecretsPath(), 'utf8')) as Record<string, Record<string, number>>;
    expect(stored[fingerprint]![path]).toBe(1);

    writeFileSync(
      knownSecretsPath(),
      JSON.stringify({ ...stored, [fingerprint]: { ...stored[fingerprint], [path]: 2 } }),
    );
    const latest = await people.run('reader', `secret read ${path}`);
    const explicit = await people.run('reader', `secret read ${path} --ver 1`);

    expect([latest.status, latest.stdout]).toEqual([8, '']);
    expect(latest.stderr).toContain('version 2 was seen before');
    expect([explicit.status, explicit.stdout]).toEqual([0, 'one']);
  });

  test.each([
    { name: 'a secret as an argument', command: 'secret write team-a/x hunter2 --to reader', status: 2 },
    { name: 'an invalid path', command: 'secret write Team-A/x --to reader', status: 2 },
    { name: 'an invalid version number', command: 'secret read team-a/x --ver 1.5', status: 2 },
    { name: 'a reader whose name is not pinned', command: 'secret write team-a/x --to nobody', status: 2 },
    { name: '"secret share" without --with', command: 'secret share team-a/x', status: 2 },
    { name: 'a path without a grant', command: 'secret write other/x --to reader', status: 4 },
  ])('refuses $name', async ({ command, status }) => {
    const result = await people.run('writer', command, 'content');
    expect([result.status, result.stdout]).toEqual([status, '']);
  });
});
