import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { EventEmitter, once } from 'node:events';
import { existsSync, renameSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { reservePort } from '@letterlock/server/testing/ports';
import { Signals } from './signals.ts';
import {
  finish,
  createHome,
  program,
  runCli,
  startCli,
  startProgram,
  splitCommandLine,
  type Home,
} from '../testing/run-cli.ts';

jest.setTimeout(180_000);

class FakeProcess extends EventEmitter {
  readonly exits: number[] = [];

  exit(status: number): void {
    this.exits.push(status);
  }
}

function createSignals(isAtTerminal: boolean) {
  const source = new FakeProcess();
  const clock = { now: 0 };
  return { source, clock, signals: new Signals({ source, isAtTerminal, now: () => clock.now }) };
}

describe('Signals', () => {
  test.each(['SIGINT', 'SIGTERM', 'SIGQUIT', 'SIGALRM', 'SIGPWR', 'SIGXCPU'])(
    '%s aborts the command without forcing an exit',
    (name) => {
      const { source, signals } = createSignals(false);
      source.emit(name);
      expect(signals.interrupted.aborted).toBe(true);
      expect(source.exits).toEqual([]);
    },
  );

  test.each([
    { name: 'is ignored if it follows the first at once', later: 5, isService: false, exits: [] },
    { name: 'forces an exit after one second', later: 1000, isService: false, exits: [130] },
    { name: 'never forces a server to exit', later: 60_000, isService: true, exits: [] },
  ])('a second signal $name', ({ later, isService, exits }) => {
    const { source, signals, clock } = createSignals(true);
    if (isService) signals.serve(() => undefined);
    source.emit('SIGTERM');
    clock.now = later;
    source.emit('SIGINT');
    expect(source.exits).toEqual(exits);
  });

  test.each([
    { name: 'a command at a terminal stops', isAtTerminal: true, isService: false, isInterrupted: true, reopened: 0 },
    {
      name: 'a command without a terminal continues, as under nohup',
      isAtTerminal: false,
      isService: false,
      isInterrupted: false,
      reopened: 0,
    },
    {
      name: 'a server at a terminal reopens its files',
      isAtTerminal: true,
      isService: true,
      isInterrupted: false,
      reopened: 2,
    },
    {
      name: 'a server without a terminal reopens its files',
      isAtTerminal: false,
      isService: true,
      isInterrupted: false,
      reopened: 2,
    },
  ])('after two hangups $name', ({ isAtTerminal, isService, isInterrupted, reopened }) => {
    const { source, signals, clock } = createSignals(isAtTerminal);
    let count = 0;
    if (isService) signals.serve(() => (count += 1));
    source.emit('SIGHUP');
    clock.now = 5000;
    source.emit('SIGHUP');
    expect({ isInterrupted: signals.interrupted.aborted, reopened: count }).toEqual({ isInterrupted, reopened });
    expect(source.exits).toEqual([]);
  });

  test('listens for SIGUSR2, and removes all listeners when it is stopped', () => {
    const { source, signals } = createSignals(true);
    expect(source.listenerCount('SIGUSR2')).toBe(1);
    signals.stop();
    expect(source.eventNames()).toEqual([]);
  });
});

describe('letterlock server', () => {
  let home: Home;
  beforeAll(async () => {
    home = createHome();
    for (const name of ['a', 'b']) await runCli(splitCommandLine(`init admin --name ${name}`), { home });
  });
  afterAll(() => home[Symbol.dispose]());

  const serve = (port: number): readonly string[] =>
    splitCommandLine(
      `server --trust-domain test.example --store memory --init-certificates a.crt,b.crt --listen-direct 127.0.0.1:${port} --listen-health none`,
    );
  const fetchFingerprint = async (port: number): Promise<unknown> => {
    const { stdout } = await runCli(splitCommandLine(`status --address https://localhost:${port} -o json`), { home });
    return (JSON.parse(stdout) as { readonly fingerprint: string }).fingerprint;
  };

  test('survives signals that do not ask it to stop, and reopens a rotated audit file on SIGHUP', async () => {
    const port = await reservePort();
    const file = join(home.folder, 'audit.jsonl');
    const child = startCli([...serve(port), '--audit-sinks', `file:${file}`], { home });
    const exited = finish(child);
    const opened = waitForLog(child.stdout!, 'Reopened the audit and certificate files');
    await once(child.stderr!, 'data');
    const before = await fetchFingerprint(port);
    renameSync(file, `${file}.1`);
    for (const name of ['SIGUSR1', 'SIGUSR2', 'SIGPIPE', 'SIGWINCH', 'SIGTSTP', 'SIGCONT', 'SIGHUP'] as const) {
      child.kill(name);
    }
    await opened;
    expect(existsSync(file)).toBe(true);
    expect(await fetchFingerprint(port)).toBe(before);
    child.kill('SIGQUIT');
    child.kill('SIGINT');
    const { status, stdout } = await exited;
    expect(status).toBe(0);
    expect(stdout).toContain('"msg":"Stopped"');
  });

  test('continues when its terminal closes, and exits with 0 after a later SIGTERM', async () => {
    const port = await reservePort();
    const helper = join(import.meta.dirname, '../testing/closing-terminal.py');
    const shell = startProgram('python3', [helper, 'boot  ', program, ...serve(port)], { home });
    const lines = createInterface({ input: shell.stdout! })[Symbol.asyncIterator]();
    const server = Number((await lines.next()).value);
    expect(server).toBeGreaterThan(1);
    // A response shows that the server survived the hangup and its later writes to the closed terminal.
    expect(await fetchFingerprint(port)).toMatch(/^[\w-]{43}$/);
    process.kill(server, 'SIGTERM');
    expect((await lines.next()).value).toBe('0');
  });

  test('exits with 0 after SIGTERM while it waits for etcd', async () => {
    // This fake etcd accepts connections and never responds.
    const silent = createServer();
    await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
    const { port } = silent.address() as AddressInfo;
    const etcd = `--store etcd --etcd-endpoints https://localhost:${port} --etcd-ca-file a.crt --etcd-cert-file a.crt --etcd-key-file a.key`;
    const command = serve(await reservePort())
      .join(' ')
      .replace('--store memory', etcd);
    const child = startCli(splitCommandLine(command), { home });
    const exited = finish(child);
    await waitForLog(child.stdout!, 'Got no answer from etcd; retrying');
    child.kill('SIGTERM');
    expect(await exited).toMatchObject({ status: 0, stderr: '' });
    silent.close();
  });
});

async function waitForLog(stream: NodeJS.ReadableStream, sentence: string): Promise<void> {
  let text = '';
  while (!text.includes(sentence)) text += String((await once(stream, 'data'))[0]);
}
