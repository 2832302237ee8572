import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { reservePort } from '@letterlock/server/testing/ports';
import {
  finish,
  createHome,
  program,
  runCli,
  startCli,
  startProgram,
  splitCommandLine,
  type Home,
} from '../../testing/run-cli.ts';
import { parseFlags } from './server.ts';

jest.setTimeout(180_000);
let home: Home;

beforeAll(async () => {
  home = createHome();
  for (const name of ['a', 'b']) await runCli(splitCommandLine(`init admin --name ${name}`), { home });
});
afterAll(() => home[Symbol.dispose]());

const booleans = new Set(['--accept-single-holder']);
const serve = (port: number): string =>
  `server --trust-domain test.example --store memory --init-certificates a.crt,b.crt --listen-direct 127.0.0.1:${port} --listen-health none`;

describe('letterlock server', () => {
  test('prints its address and fingerprints, and exits with 0 after SIGTERM', async () => {
    const port = await reservePort();
    const child = startCli(splitCommandLine(serve(port)), { home });
    const exited = finish(child);
    await new Promise((resolve) => child.stderr?.once('data', resolve));
    const { stdout: shown } = await runCli(splitCommandLine(`status --address https://localhost:${port} -o json`), {
      home,
    });
    child.kill('SIGTERM');
    const { status, stderr, stdout } = await exited;

    const { fingerprint } = JSON.parse(shown) as { readonly fingerprint: string };
    expect(status).toBe(0);
    expect(stderr).toContain(`address       https://localhost:${port}`);
    expect(stderr).toMatch(new RegExp(`^fingerprint +${fingerprint}$`, 'm'));
    expect(stderr).toMatch(/^boot +[\w-]{43}$/m);
    expect(stdout).toContain('"msg":"Stopped"');
    expect(stdout + stderr).not.toContain('PRIVATE');
  });

  test('exits after SIGTERM even if nothing reads its log and audit lines', async () => {
    // The pipe is full before the server starts, and its reader only sleeps.
    const script = `{ head -c 65536 /dev/zero; "$@" & echo "server $!" >&2; wait $!; echo "status $?" >&2; } |
      { sleep 600 & echo "reader $!" >&2; wait; }`;
    const command = [...splitCommandLine(serve(await reservePort())), '--audit-sinks', 'stdout'];
    const shell = startProgram('bash', ['-c', script, 'bash', program, ...command], { home });
    let stderr = '';
    shell.stderr?.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
    const find = async (form: RegExp): Promise<string> => {
      while (!form.test(stderr)) await once(shell.stderr!, 'data');
      return form.exec(stderr)![1]!;
    };
    const [server, reader] = [Number(await find(/^server (\d+)$/m)), Number(await find(/^reader (\d+)$/m))];
    try {
      await find(/^boot +(\S+)$/m);
      process.kill(server, 'SIGTERM');
      expect(await find(/^status (\d+)$/m)).toBe('0');
    } finally {
      if (!stderr.includes('status')) process.kill(server, 'SIGKILL');
      process.kill(reader);
    }
  });

  test('exits after SIGTERM even if its audit sink is unreachable', async () => {
    const command = `${serve(await reservePort())} --audit-sinks http://127.0.0.1:${await reservePort()}/`;
    const child = startCli(splitCommandLine(command), { home });
    const exited = finish(child);
    await once(child.stderr!, 'data');
    child.kill('SIGTERM');
    const { status, stdout } = await exited;

    expect(status).toBe(0);
    expect(stdout).toContain('Stopped before an audit sink received all lines');
  });

  test('exits after SIGTERM even if the disk of its log is full', async () => {
    const command = splitCommandLine(serve(await reservePort()));
    const child = startProgram('bash', ['-c', 'exec "$@" > /dev/full', 'bash', program, ...command], { home });
    const exited = finish(child);
    await once(child.stderr!, 'data');
    child.kill('SIGTERM');
    expect(await exited).toMatchObject({ status: 0 });
  });

  test.each([
    { name: 'direct', command: (taken: number) => serve(taken) },
    { name: 'health', command: (taken: number) => serve(0).replace('none', `127.0.0.1:${taken}`) },
    {
      name: 'grpc',
      command: (taken: number) =>
        `${serve(0)} --listen-grpc 127.0.0.1:${taken} --attest-static-key-file replica.key --attest-static-fingerprints ${'A'.repeat(43)}`,
    },
  ])('exits with 7 and names the setting if the port of listen.$name is in use', async ({ name, command }) => {
    await runCli(splitCommandLine('key generate --out replica.key --single'), { home });
    const other = createServer();
    await new Promise<void>((resolve) => {
      other.listen(0, '127.0.0.1', resolve);
    });
    const { status, stderr } = await runCli(splitCommandLine(command((other.address() as AddressInfo).port)), { home });
    other.close();

    expect(status).toBe(7);
    expect(stderr).toContain(`of listen.${name}: the address is in use; `);
    expect(stderr).toContain(`--listen-${name}, LETTERLOCK_LISTEN_${name.toUpperCase()} or listen.${name} in the file`);
  });

  test.each([
    {
      name: 'a single admin certificate',
      command: serve(1).replace('a.crt,b.crt', 'a.crt'),
      message: /acceptSingleHolder|accept-single-holder/,
    },
    { name: 'a missing configuration file', command: 'server --config nothing.yaml', message: /file: cannot be read/ },
    { name: 'a positional argument', command: 'server letterlock.yaml', message: /a flag was expected/ },
  ])('refuses $name', async ({ command, message }) => {
    const { status, stderr } = await runCli(splitCommandLine(command), { home });

    expect(status).toBe(2);
    expect(stderr).toMatch(message);
    expect(stderr.trim().split('\n')).toHaveLength(1);
  });

  test('lists every setting in its help', async () => {
    const { stdout } = await runCli(splitCommandLine('server --help'), { home });

    expect(stdout).toContain('--trust-domain <text> (required)');
    expect(stdout).toContain('LETTERLOCK_LISTEN_DIRECT');
    expect(stdout).toContain('Examples:');
  });
});

describe('parseFlags()', () => {
  test.each([
    { name: 'a value after a space', words: ['--a', '1'], flags: { a: '1' } },
    { name: 'a value with =', words: ['--a=1=2'], flags: { a: '1=2' } },
    {
      name: 'a boolean without a value',
      words: ['--accept-single-holder', '--a', '1'],
      flags: { 'accept-single-holder': true, a: '1' },
    },
    {
      name: 'a boolean followed by false',
      words: ['--accept-single-holder', 'false'],
      flags: { 'accept-single-holder': 'false' },
    },
    { name: 'a repeated flag', words: ['--a', '1', '--a', '2', '--a=3'], flags: { a: ['1', '2', '3'] } },
    { name: 'a flag without its value', words: ['--a', '--b', '1'], flags: { a: true, b: '1' } },
  ])('reads $name', ({ words: args, flags }) => {
    expect(parseFlags(args, booleans)).toEqual(flags);
  });

  test('joins the repeated, space-separated and comma-separated values of a list', () => {
    const args = ['--list', 'a,b', 'c', '--other', '1', '--list=d'];

    expect(parseFlags(args, booleans, new Set(['--list']))).toEqual({ list: 'a,b,c,d', other: '1' });
  });

  test.each([{ args: ['a'] }, { args: ['--accept-single-holder', 'x'] }, { args: ['--'] }])(
    'refuses $given',
    ({ args }) => {
      expect(() => parseFlags(args, booleans)).toThrow('a flag was expected');
    },
  );
});
