import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { writeFileSync } from 'node:fs';
import { injectionSettings, liveBinding, buildLivePod, reviewedPod } from '@letterlock/core/testing';
import { createIdentity, type Identity } from '@letterlock/client';
import { startBindingService, type BindingService } from '@letterlock/server/testing/workloads';
import { writeKeyFile } from '../files/key-file.ts';
import { createHome, runCli, splitCommandLine, type Home, type CliResult } from '../testing/run-cli.ts';
import { runAtTerminal } from '../testing/terminal.ts';

jest.setTimeout(180_000);

type IdentityWriter = ReturnType<typeof liveBinding>['writers']['identities'][number];

const { trustDomain } = injectionSettings;
const writerToken = 'the token of the application';
let service: BindingService;
let home: Home;
let writer: Identity;

beforeAll(async () => {
  service = await startBindingService();
  const { witness } = service;
  witness.tokens.set(writerToken, { facts: reviewedPod, audience: `letterlock-write:${trustDomain}` });
  witness.pods.set(`${reviewedPod.namespace}/${reviewedPod.podName}`, buildLivePod());
});
afterAll(() => service.server.close());
beforeEach(() => {
  home = createHome();
  writer = createIdentity();
  writeKeyFile(home.path('writer.key'), writer, false);
});
afterEach(() => home[Symbol.dispose]());

function putBinding(
  change: Partial<IdentityWriter> = {},
  factor: 'Sidecar' | 'Token' = 'Sidecar',
  secret: Partial<ReturnType<typeof liveBinding>['secrets'][number]> = {},
): void {
  const { namespace, serviceAccount: name } = reviewedPod;
  service.bindings.put(
    liveBinding({
      namespace: 'shop',
      name: 'orders-db',
      secrets: [{ name: 'db', opens: 'Unlimited', ...secret }],
      writers: {
        serviceAccounts: [{ namespace, name, secrets: ['db'], factor }],
        identities: [{ thumbprint: writer.id, secrets: ['db'], ...change }],
      },
    }),
  );
}

const run = (line: string, input = ''): Promise<CliResult> => runLine(`secret write ${line}`, input);

function runLine(line: string, input = ''): Promise<CliResult> {
  return runCli(splitCommandLine(line), { home, input, environment: service.environment });
}

/** The note that is printed once on standard error, and never as part of the result. */
const transientNote =
  'This service is transient: a restart erases its secrets, and you must then store this one again.\n';

describe('letterlock secret write --binding', () => {
  const place = 'db --binding shop/orders-db';

  test('registers a key that the binding lists, and writes consecutive versions', async () => {
    putBinding();
    const first = await run(`${place} --generate password:32 --key writer.key -o json`);
    expect(first.stderr).toBe(transientNote);
    const { path, ver, keys, recipients } = JSON.parse(first.stdout) as Record<string, unknown>;
    expect({ path, keys, recipients }).toEqual({
      path: 'k8s/shop/orders-db/db',
      keys: ['password'],
      recipients: [`spiffe://${trustDomain}/ns/shop/sa/${reviewedPod.serviceAccount}`],
    });
    writeFileSync(home.path('db.env'), '# as kubectl reads it\n\nusername=orders\r\nurl=a=b "c"\n');
    const second = await run(`${place} --from-env-file db.env --from-file password=- --key writer.key -o json`, 'pw');
    expect(JSON.parse(second.stdout)).toMatchObject({ ver: Number(ver) + 1, keys: ['password', 'username', 'url'] });
  });

  test('prompts for a long value without echoing it, and refuses to read an env file from a terminal', async () => {
    putBinding();
    const { environment } = service;
    const line = (from: string) => splitCommandLine(`secret write ${place} ${from} --key writer.key`);
    const typing = [['Value of password', `${'canary'.repeat(1000)}\r`]] as const;
    const prompted = await runAtTerminal(line('--from-file password=-'), typing, { home, environment });
    const refused = await runAtTerminal(line('--from-env-file -'), [], { home, environment });

    expect(prompted).toMatchObject({ status: 0, output: expect.stringContaining('keys     password') });
    expect(prompted.output).not.toContain('canary');
    expect(refused).toMatchObject({ status: 2, output: expect.stringContaining('standard input is a terminal') });
  });

  test('warns about a value that cannot be a variable only if the secret has asSecret without publish', async () => {
    const write = (isPublished: boolean): Promise<CliResult> => {
      putBinding({}, 'Sidecar', { keys: ['password', 'user'], asSecret: { name: 'pg-auth', isPublished } });
      return run(`${place} --from-file password=- --generate user:16 --key writer.key`, "canary's");
    };
    const { status, stdout, stderr } = await write(false);
    expect(status).toBe(0);
    expect(stderr.match(/The value of [^,]*/g)).toEqual(['The value of password has an apostrophe']);
    expect(`${stdout}${stderr}`).not.toContain('canary');
    expect((await write(true)).stderr).not.toContain('The value of');
  });

  test('never prints a generated value', async () => {
    putBinding();
    const { stdout, stderr } = await run(`${place} --generate password:200 --key writer.key`);
    expect(`${stdout}${stderr}`).toContain('keys     password');
    expect(`${stdout}${stderr}`).not.toMatch(/[A-Za-z0-9]{100}/);
  });

  test('shows the entry to add to the binding when the key is not listed', async () => {
    putBinding({ thumbprint: createIdentity().id });
    const { status, stderr } = await run(`${place} --generate password:32 --key writer.key`);
    expect(stderr).toContain(`thumbprint: ${writer.id}, secrets: [db]`);
    expect(status).toBe(4);
  });

  test('writes with a pod’s token only if the binding lists the pod with factor Token', async () => {
    writeFileSync(home.path('token'), `${writerToken}\n`);
    const line = `${place} --generate password:32 --writer-token token`;
    putBinding({}, 'Sidecar');
    const refused = await run(line);
    expect(refused.stderr).toContain('factor: Token');
    expect(refused.status).toBe(4);
    putBinding({}, 'Token');
    const { status, stdout } = await run(`${line} -o json`);
    expect({ status, keys: (JSON.parse(stdout) as { readonly keys: unknown }).keys }).toEqual({
      status: 0,
      keys: ['password'],
    });
  });

  describe('for a secret that opens once', () => {
    const once = { opens: 'Once', ttlSeconds: 5400, keys: ['password'] } as const;
    const stored = { status: 0, state: 'STORED' };
    /** Returns the exit status of "lookup" and the state that it reports to the writer. */
    const lookUp = async (id: string, key: string): Promise<object> => {
      const { status, stdout } = await runLine(`lookup ${id} --key ${key} -o json`);
      return { status, state: (JSON.parse(stdout) as { readonly state: string }).state };
    };

    test('stores the secret for one pod, and prints its expiry', async () => {
      putBinding({}, 'Sidecar', once);
      const { stdout, stderr } = await run(`${place} --generate password:32 --key writer.key`);
      expect(stderr).toBe(transientNote);
      expect(stdout).toMatch(/^secret +db, a one-time secret for one pod$/m);
      expect(stdout).toMatch(/^expires +\d{4}-.* UTC \(in 90 min\)$/m);
      const [, id = ''] = /^id +([A-Za-z0-9_-]{22})$/m.exec(stdout) ?? [];
      expect(await lookUp(id, 'writer.key')).toEqual(stored);
    });

    test('writes with a pod’s token only if the binding lists the pod with factor Token', async () => {
      writeFileSync(home.path('token'), writerToken);
      const line = `${place} --generate password:32 --writer-token token --quiet`;
      putBinding({}, 'Sidecar', once);
      expect((await run(line)).status).toBe(4);
      putBinding({}, 'Token', once);
      const { status, stdout } = await run(line);
      expect(status).toBe(0);
      expect(stdout).toMatch(/^[A-Za-z0-9_-]{22}\n$/);
    });

    test('refuses --ver, because the secret has no versions', async () => {
      putBinding({}, 'Sidecar', once);
      const { status, stderr } = await run(`${place} --generate password:32 --ver 3 --key writer.key`);
      expect(stderr).toContain('db is a one-time secret, which has no versions');
      expect(status).toBe(2);
    });
  });

  test('refuses keys that differ from those that the binding requires, and does not echo the unexpected ones', async () => {
    putBinding({}, 'Sidecar', { keys: ['password', 'username'] });
    const { status, stderr } = await run(`${place} --generate password:32 hunter2:16 --key writer.key`);
    expect(stderr).toContain('Cannot write db: its binding demands exactly the keys password, username, ');
    expect(stderr).toContain('got no username and 1 that it does not list; give a value for each key with --generate');
    expect(stderr).not.toContain('hunter2');
    expect(status).toBe(2);
  });

  test('reports that the writer is not listed when the binding does not exist', async () => {
    putBinding();
    const { status, stderr } = await run('db --binding shop/other --generate password:32 --key writer.key');
    expect(stderr).toContain('Cannot write: shop/other does not list this writer for db');
    expect(status).toBe(4);
  });

  test.each([
    { line: 'db --binding shop/orders/db --generate a:32', message: 'expected NAMESPACE/NAME' },
    { line: 'team/db --binding shop/orders-db --generate a:32', message: 'expected the name of a secret' },
    { line: place, message: 'no value is given' },
    { line: `${place} --generate password:8`, message: 'expected KEY:LENGTH, with a length from 16 to 4096' },
    { line: `${place} --generate password`, message: 'expected KEY:LENGTH' },
    { line: `${place} --generate a:32 a:32`, message: 'a is given twice' },
    { line: `${place} --generate a/b:32`, message: 'a key may contain only letters' },
    { line: `${place} --from-file password=`, message: 'expected KEY=FILE' },
    { line: `${place} --from-env-file -`, message: 'line 2 is not KEY=VALUE', input: 'a=b\nnothing\n' },
    { line: `${place} --generate a:32 --to bob`, message: 'no identity is pinned under this name' },
    { line: `${place} --generate a:32 --expires 3d`, message: '--expires cannot be used with --binding' },
    { line: `${place} --generate a:32 --key-held-by Keeper`, message: 'expected one of Service, Pod, Reader' },
    { line: `${place} --generate a:32 --key-held-by Service --to bob`, message: '--to cannot be combined with' },
    { line: 'team/db --key-held-by Pod', message: '--key-held-by cannot be used with a path' },
    { line: `${place} --generate a:32 --without-template`, message: '--without-template needs --wait-for-pods' },
  ])('refuses $line', async ({ line, message, input = '' }) => {
    const { status, stderr } = await run(`${line} --key writer.key`, input);
    expect(stderr).toContain(message);
    expect(status).toBe(2);
  });
});
