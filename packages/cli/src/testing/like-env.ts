/**
 * Tests that compare `letterlock run` with `env`. They run against the checkout, the npm package and the executable.
 * @module
 */
import { expect, test } from '@jest/globals';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { rootCertificates } from 'node:tls';
import { finish } from './run-cli.ts';

/**
 * The `letterlock` command under test. Its environment selects a reader of team-a/greeting, which holds `greetingFile`.
 */
export interface Subject {
  readonly command: string;
  readonly folder: string;
  readonly environment: Readonly<Record<string, string>>;
}

export const greetingFile = 'GREETING="hello there"\nREPLACED=new\n';

const asProcessOne = 'unshare --user --map-root-user --pid --fork --mount-proc';
/** Perl sets up and reports process state, because Node and shells change theirs when they start. */
const perl = (script: string): string => `perl -MPOSIX -MFcntl -e '${script}; exec @ARGV or die' --`;
const showSignals = `grep -E '^Sig(Blk|Ign|Pnd)' /proc/self/status`;
const showDescriptors = `perl -e 'for $n (0..300) { readlink "/proc/$$/fd/$n" or next; push @open, $n }
  for $n (@open) { open F, "/proc/$$/fdinfo/$n"; push @seen, "$n " . join "", grep /^(pos|flags)/, <F>; close F }
  open OUT, ">", "seen"; print OUT @seen'`;

/**
 * Each script runs twice in bash, once with `env …` and once with `letterlock run … --` as its arguments. Both runs
 * must print the same output, which must match `shows`.
 */
const comparisons: readonly { readonly name: string; readonly script: string; readonly shows: RegExp }[] = [
  {
    name: 'the arguments, including options of Letterlock and Node and bytes that are not UTF-8',
    script: `"$@" printf '[%s]' -q --json --key k --help -V '' -- 'a b' server run -AAAAAAAAAAAAAAAAAAAAA $'\\xff\\n' \\
      --env-file=absent --node-options=--version --experimental-config-file=absent --experimental-default-config-file`,
    shows: /^\[-q\].*\[\]\[--\].*\n\].*\[--experimental-default-config-file\]$/,
  },
  {
    name: 'the program name as the first argument',
    script: `"$@" cat /proc/self/cmdline --show-ends`,
    shows: /^cat\0\/proc/,
  },
  {
    name: 'the environment in order, including unusual names and bytes and the variables of Node and the launcher',
    script: `env -u PWD -u SHLVL -u _ REPLACED=old a.b=1 my-name=2 'a b=3' $'\\xfe=\\xff' $'LINES=a\\nb' EMPTY= IFS=x OPTIND=7 \\
      node=1 here=2 options=3 program=4 version=5 NODE_OPTIONS=--no-such-option NODE_DEBUG=net,esm2 \\
      NODE_V8_COVERAGE="$PWD/coverage" LARGE="$(printf '%0120000d' 0)" "$@" cat /proc/self/environ; ls coverage/* 2>&1`,
    shows: /\0REPLACED=new\0.*\0my-name=2\0.*\0NODE_OPTIONS=--no-such-option\0.*\0GREETING=hello there\0ls: /s,
  },
  {
    name: 'descriptors above 2, with their positions and flags',
    script: `echo text > input; { read -n 2 <&3; "$@" ${showDescriptors}; } 3<input 9>>output 10<>input 17<input 255<input 2>&1 | cat; cat seen`,
    shows: /^3 pos:\t2$.*^9 .*^10 .*^17 .*^255 /ms,
  },
  {
    name: 'closed standard streams',
    script: `"$@" perl -e 'exit 0' <&- >&- 2>&-; echo $?
      "$@" sh -c 'for n in 0 1 2; do test -e /proc/self/fd/$n || closed=$closed$n; done; echo $closed >&5' 5>&1 <&- >&- 2>&-`,
    shows: /^0\n012\n$/,
  },
  {
    name: 'the unread input and the blocking mode of pipes',
    script: `echo input | ${perl('fcntl STDERR, F_SETFL, O_NONBLOCK')} "$@" sh -c 'cat; grep -h flags /proc/$$/fdinfo/[012]' 2> >(cat) | cat`,
    shows: /^input\nflags:\t00\nflags:\t01\nflags:\t0\d*4001\n$/,
  },
  {
    name: 'signals that are neither ignored nor blocked',
    script: `"$@" ${showSignals}`,
    // Under make, signal 32 is already ignored. It belongs to the C library, so a test cannot reset it.
    shows: /SigBlk:\t0+\nSigIgn:\t0{8}[08]0{7}\n/,
  },
  {
    name: 'ignored and blocked signals',
    script: `${perl('$SIG{$_} = "IGNORE" for qw(INT QUIT PIPE USR1 TERM XFSZ TSTP RTMAX); sigprocmask SIG_BLOCK, POSIX::SigSet->new(SIGUSR2, SIGALRM)')} "$@" ${showSignals}`,
    shows: /SigBlk:\t0+2800\nSigIgn:\t80000000[08]1085206\n/,
  },
  {
    name: 'immunity to a hangup under nohup',
    script: `nohup "$@" sh -c 'kill -HUP $$; echo survived'`,
    shows: /^survived\n$/,
  },
  {
    name: 'resource limits, umask, priority and working folder',
    script: `ulimit -Sn 200; ulimit -Sc 0; umask 027; nice -n 1 "$@" sh -c 'cat /proc/self/limits; umask; nice; pwd'`,
    shows: /Max open files +200 .*^0027$/ms,
  },
  {
    name: 'the same process id and parent, and no children',
    script: `"$@" perl -e 'print $$, " ", getppid, " ", wait' > ids & wait $!; sed "s/^$! $$ /same /" ids`,
    shows: /^same -1$/,
  },
  {
    name: 'control of the exit status, including death by a signal',
    script: `for end in 'exit 23' 'kill -TERM $$'; do perl -e 'system @ARGV; print "$?\\n"' -- "$@" sh -c "$end"; done`,
    shows: /^5888\n15\n$/,
  },
  {
    name: 'the terminal with its settings, and a single SIGINT for Ctrl-C',
    script: `python3 '${join(import.meta.dirname, 'pseudo-terminal.py')}' '[["ready", "\\u0003"]]' "$@" perl -MPOSIX -e '
      $| = 1; system "stty -g; grep -h flags /proc/$$/fdinfo/[012]"; print tcgetpgrp(0) == $$ ? "foreground" : "background";
      $SIG{INT} = sub { $count++ }; print " ready"; select undef, undef, undef, 0.05 until $count; print " got $count"' |
      sed 's/\\^C//'`,
    shows: /foreground ready got 1/,
  },
  {
    name: 'the role of PID 1',
    script: `${asProcessOne} "$@" perl -e 'print $$, " ", wait'`,
    shows: /^1 -1$/,
  },
  {
    name: 'the orphaned processes and an external SIGTERM when it is PID 1',
    script: `rm -f ready; mkfifo ready
      ${asProcessOne} "$@" perl -e '$SIG{TERM} = sub { print "stopped\\n"; exit 3 };
        system "true &" for 1..20; $orphans++ while wait > 0; print "reaped $orphans\\n";
        open F, ">", "ready"; close F; select undef, undef, undef, 0.05 while 1' &
      cat ready; kill -TERM $(grep -ls "^PPid:.$!$" /proc/[0-9]*/status | cut -d / -f 3); wait $!; echo $?`,
    shows: /^reaped 20\nstopped\n3\n$/,
  },
  {
    name: 'a PATH lookup that skips files that are not executable, and sh for a script without #!',
    script: `mkdir -p first second; echo 'echo wrong' > first/tool; echo 'echo "$0 $1 $GREETING"' > second/tool; chmod +x second/tool
      PATH=first:second:$PATH "$@" tool word`,
    shows: /^second\/tool word hello there\n$/,
  },
];

/** Registers the tests. `getSubject` is called inside each test. */
export function testLikeEnv(getSubject: () => Subject): void {
  const start = (script: string, words: readonly string[]): ChildProcess => {
    const { folder, environment } = getSubject();
    return spawn('bash', ['--norc', '-c', script, 'bash', ...words], { cwd: folder, env: environment, detached: true });
  };
  const withFile = (): string[] => [getSubject().command, 'run', '--file', 'KEY=team-a/greeting', '--'];

  test.each(comparisons)('gives the program $name, as env does', async ({ script, shows }) => {
    const observe = async (words: readonly string[]) => {
      const { status, bytes, stderr } = await finish(start(script, words));
      return { status, stdout: bytes.toString('latin1'), stderr };
    };
    const expected = await observe(['env', 'GREETING=hello there', 'REPLACED=new']);
    expect(expected.stdout).toMatch(shows);
    expect(await observe([getSubject().command, 'run', '--quiet', '--secret', 'team-a/greeting', '--'])).toEqual(
      expected,
    );
  });

  test.each([
    'NODE_EXTRA_CA_CERTS=many.pem',
    'NODE_EXTRA_CA_CERTS= NODE_USE_SYSTEM_CA=1 SSL_CERT_DIR=absent SSL_CERT_FILE=many.pem',
  ])('does not give the program the CA file that Node reads in the background with %s', async (variables) => {
    const { command, folder } = getSubject();
    // The file is so large that Node is still reading it when Letterlock has received the secret.
    writeFileSync(join(folder, 'many.pem'), `${rootCertificates.join('\n')}\n`.repeat(100));
    const script = `${variables} "$@" sh -c 'ls -l /proc/$$/fd; true'`;
    const { stdout } = await finish(start(script, [command, 'run', '--secret', 'team-a/greeting', '--']));
    expect(stdout).toContain(' 1 -> ');
    expect(stdout).not.toContain('many.pem');
  });

  test('does not load the code that NODE_OPTIONS or an argument of the program names', async () => {
    const script = `echo 'console.log("loaded")' > preload.cjs; echo '{"nodeOptions":{"require":"./preload.cjs"}}' > options.json
      NODE_OPTIONS='--require ./preload.cjs' "$@" true --node-options=--require=./preload.cjs --experimental-config-file=options.json`;
    expect(await finish(start(script, withFile()))).toMatchObject({ status: 0, stdout: '', stderr: '' });
  });

  test('delivers each signal once, and removes the --file secret after the process group is killed', async () => {
    const names = ['HUP', 'INT', 'QUIT', 'USR1', 'USR2', 'ALRM', 'TERM', 'WINCH'] as const;
    const program = `$| = 1; $SIG{$_} = sub { print "$_[0]\\n" } for qw(${names.join(' ')});
      print "$ENV{KEY}\\n", wait, "\\n"; select undef, undef, undef, 0.05 while 1`;
    const child = start('exec "$@"', [...withFile(), 'perl', '-e', program]);
    const exited = once(child, 'exit');
    const lines = createInterface(child.stdout!)[Symbol.asyncIterator]();
    const nextLine = async (): Promise<string> => String((await lines.next()).value);
    const path = await nextLine();
    try {
      expect(await nextLine()).toBe('-1');
      for (const [index, name] of names.entries()) {
        process.kill(index % 2 === 0 ? child.pid! : -child.pid!, `SIG${name}`);
        expect(await nextLine()).toBe(name);
      }
      expect(readFileSync(path, 'utf8')).toBe(greetingFile);
    } finally {
      process.kill(-child.pid!, 'SIGKILL');
    }
    expect(await exited).toEqual([null, 'SIGKILL']);
    await waitUntilGone(dirname(path));
  });

  test('provides --file as a private in-memory file that needs no inherited descriptor', async () => {
    const program = `ls /proc/$$/fd; perl -MPOSIX -e 'POSIX::close $_ for 3..999; exec "cat", $ENV{KEY}'
      stat -c %a "$KEY" "\${KEY%/*}"; stat -f -c %T "$KEY"; echo "$KEY" >&2`;
    const { stdout, stderr } = await finish(start('umask 0; exec "$@"', [...withFile(), 'sh', '-c', program]));
    const { stdout: descriptors } = await finish(start('exec "$@"', ['env', 'sh', '-c', 'ls /proc/$$/fd; true']));
    expect(stdout).toBe(`${descriptors}${greetingFile}600\n700\ntmpfs\n`);
    await waitUntilGone(dirname(stderr.trim()));
  });

  test('provides --file to PID 1 and its children without a watcher process or a leftover file', async () => {
    const runtime = mkdtempSync('/dev/shm/runtime-');
    try {
      const program = `print wait, "\\n"; system q(cat "$KEY"; stat -L -c %a "$KEY"; ls -A "$XDG_RUNTIME_DIR")`;
      const script = `XDG_RUNTIME_DIR=${runtime} ${asProcessOne} "$@"`;
      const { stdout, stderr } = await finish(start(script, [...withFile(), 'perl', '-e', program]));
      expect({ stdout, stderr }).toEqual({ stdout: `-1\n${greetingFile}600\n`, stderr: '' });
    } finally {
      rmSync(runtime, { recursive: true });
    }
  });

  test('exits with 2 and removes the file when the program cannot be started', async () => {
    const runtime = mkdtempSync('/dev/shm/runtime-');
    try {
      mkdirSync(join(getSubject().folder, 'broken'), { recursive: true });
      writeFileSync(join(getSubject().folder, 'broken/tool'), '#!/bin/sh\r\n', { mode: 0o755 });
      const script = `XDG_RUNTIME_DIR=${runtime} "$@" broken/tool; echo $?; ls -A ${runtime}`;
      const { stdout, stderr } = await finish(start(script, withFile()));
      expect({ stdout, stderr }).toEqual({ stdout: '2\n', stderr: expect.stringContaining('interpreter is missing') });
    } finally {
      rmSync(runtime, { recursive: true });
    }
  });
}

/** Waits until the watcher process has removed the folder, which it does just after the program exits. */
export async function waitUntilGone(path: string): Promise<void> {
  expect(path).toMatch(/\/letterlock-\w+$/);
  for (let attempt = 0; attempt < 1000 && existsSync(path); attempt += 1) await sleep(10);
  expect(existsSync(path)).toBe(false);
}
