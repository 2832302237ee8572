/** Tests which route the real CLI chooses, and that it stops kubectl. A script stands in for kubectl. @module */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from '@jest/globals';
import { KnownServersFile } from '../state/known-servers.ts';
import { useInProcessService } from '../testing/in-process-service.ts';
import { createHome, finish, runCli, startCli, type Home, type RunOptions } from '../testing/run-cli.ts';

const service = useInProcessService();
const clusterOrigin = 'https://letterlock.platform.svc:8443';

/** Creates a kubectl whose port-forward leads to the test's service, or never starts if `isStuck` is set. */
function useKubectl(home: Home, { isStuck = false, isInstalled = true } = {}): RunOptions {
  const annotations = {
    'letterlock.dev/namespace': 'platform',
    'letterlock.dev/replicas': '1',
    'letterlock.dev/fingerprint': service.server.fingerprint,
  };
  const role = `echo '${JSON.stringify({ metadata: { uid: 'uid-1', annotations } })}'`;
  const forwarding = `echo 'Forwarding from ${new URL(service.server.address).host} -> 8443'`;
  const script = `#!/bin/sh
case "$*" in
  *clusterroles*) ${isInstalled ? role : "echo '(NotFound)' >&2; exit 1"} ;;
  *'config view'*) echo shop ;;
  *port-forward*) echo $$ > pid.new; mv pid.new pid; ${isStuck ? ':' : forwarding}; exec sleep 60 ;;
  *) echo 'Error from server (Forbidden)' >&2; exit 1 ;;
esac
`;
  mkdirSync(home.path('bin'));
  writeFileSync(home.path('bin/kubectl'), script, { mode: 0o755 });
  writeFileSync(home.path('kubeconfig'), '');
  return {
    home,
    environment: { PATH: `${home.path('bin')}:${process.env['PATH']}`, KUBECONFIG: home.path('kubeconfig') },
  };
}

/** Waits up to ten seconds for the port-forward to exit, and returns whether it did. A zombie has no command line. */
async function hasForwardExited(home: Home): Promise<boolean> {
  const commandLine = `/proc/${readFileSync(home.path('pid'), 'utf8').trim()}/cmdline`;
  for (let attempt = 0; attempt < 200; attempt += 1) {
    try {
      if (readFileSync(commandLine).length === 0) return true;
    } catch {
      return true;
    }
    await sleep(50);
  }
  return false;
}

function rememberAddress(home: Home, fingerprint = service.server.fingerprint): void {
  const { address } = service.server;
  const known = new KnownServersFile(home.config);
  known.put(address, { fingerprint, instance: '', trustDomain: 'test.example', pinnedAt: 1 });
  known.remember([address], [], true);
}

test('reaches the service through kubectl without an address, and stops kubectl', async () => {
  using home = createHome();
  const { status, stdout } = await runCli(['status', '--json'], useKubectl(home));
  expect(status).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({ address: clusterOrigin, isVerified: true });
  await expect(hasForwardExited(home)).resolves.toBe(true);
});

test.each([
  { words: 'status', isInstalled: true, route: 'the remembered address' },
  { words: 'status --context prod', isInstalled: true, route: 'kubectl' },
  { words: 'status --context prod', isInstalled: false, route: 'the remembered address' },
  { words: 'kubernetes status', isInstalled: true, route: 'kubectl' },
])('"$words" uses $route if an address is remembered', async ({ words, isInstalled, route }) => {
  using home = createHome();
  rememberAddress(home);
  const { stdout } = await runCli([...words.split(' '), '--json'], useKubectl(home, { isInstalled }));
  expect(JSON.parse(stdout)).toMatchObject({ address: route === 'kubectl' ? clusterOrigin : service.server.address });
});

test('refuses the service of --context if the remembered address has another fingerprint', async () => {
  using home = createHome();
  rememberAddress(home, 'A'.repeat(43));
  const { status } = await runCli(['status', '--context', 'prod'], useKubectl(home));
  expect(status).toBe(8);
  await expect(hasForwardExited(home)).resolves.toBe(true);
});

test("uses kubectl's cluster, not a remembered address, for a binding in the context's namespace", async () => {
  using home = createHome();
  rememberAddress(home);
  await runCli(['key', 'generate'], { home });
  await runCli(['secret', 'versions', 'db', '--binding', 'orders'], useKubectl(home));
  expect(existsSync(home.path('pid'))).toBe(true);
});

test.each(['SIGTERM', 'SIGKILL'] as const)('stops kubectl when the command receives %s', async (signal) => {
  using home = createHome();
  const child = startCli(['status'], useKubectl(home, { isStuck: true }));
  const finished = finish(child);
  while (!existsSync(home.path('pid'))) await sleep(20);
  child.kill(signal);
  expect((await finished).status).toBe(signal === 'SIGKILL' ? null : 130);
  await expect(hasForwardExited(home)).resolves.toBe(true);
});
