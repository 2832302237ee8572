import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { startForwardProxy } from '@letterlock/client/testing/forward-proxy';
import { startGateway } from '@letterlock/client/testing/gateway';
import type { ReadApi } from '../read-api.ts';
import { startHttpsApiServer, type HttpsApiServer } from '../testing/https-api-server.ts';
import { findClusterAccess, openClusterApi, openClusterWriter, type ClusterChoice } from './cluster-access.ts';
import type { Environment, ReadOptions } from './access-options.ts';

const path = '/api/v1/namespaces/shop/pods/orders-1';
const logPath = `${path}/log?container=letterlock-agent&tailLines=10000`;
const pod = '{"kind":"Pod"}';
const texts = new Map([
  [path, pod],
  [logPath, 'one\ntwo\n'],
]);
let api: HttpsApiServer;
let folder: string;
let kubeconfig: string;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'letterlock-api-'));
  kubeconfig = join(folder, 'kubeconfig');
  api = await startHttpsApiServer(texts);
  api.writeKubeconfig(kubeconfig);
  writeFileSync(join(folder, 'ca.crt'), api.certificate);
  writeFileSync(join(folder, 'token'), `${api.token}\n`);
});
afterEach(() => {
  api[Symbol.dispose]();
  rmSync(folder, { recursive: true });
});

function open(choice: ClusterChoice, environment: Environment = {}, options: ReadOptions = {}): ReadApi {
  return openClusterApi(findClusterAccess(choice, environment, folder)!, options);
}

const podEnvironment = (port: number = api.port): Environment => ({
  KUBERNETES_SERVICE_HOST: 'localhost',
  KUBERNETES_SERVICE_PORT: String(port),
});

describe.each([
  { name: 'in a pod', create: (options?: ReadOptions) => open({}, podEnvironment(), options) },
  { name: 'with a kubeconfig', create: (options?: ReadOptions) => open({ kubeconfig }, {}, options) },
])('reading the API server $name', ({ create }) => {
  test('returns objects and logs unchanged, and undefined for what does not exist yet', async () => {
    const read = create();
    api.handlers.set('/not-started', (response) => response.writeHead(400).end());
    const found = await Promise.all([path, logPath, '/missing', '/not-started'].map(read));
    expect(found).toEqual([pod, 'one\ntwo\n', undefined, undefined]);
  });

  test.each([
    { status: 403, kind: 'denied' },
    { status: 429, kind: 'unavailable' },
    { status: 500, kind: 'unavailable' },
  ])('reports status $status as $kind, with the reason that the server gives', async ({ status, kind }) => {
    api.handlers.set(path, (response) => response.writeHead(status).end('{"message":"the reason"}'));
    await expect(create()(path)).rejects.toMatchObject({
      kind,
      message: expect.stringContaining(`${status} (the reason)`),
    });
  });

  test('uses a rotated token as soon as the old one is rejected', async () => {
    const read = create();
    await read(path);
    api.token = 'second-token';
    writeFileSync(join(folder, 'token'), api.token);
    api.writeKubeconfig(kubeconfig);
    expect(await read(path)).toBe(pod);
  });

  test('refuses a server whose certificate is from another CA', async () => {
    using other = await startHttpsApiServer(texts);
    writeFileSync(join(folder, 'ca.crt'), other.certificate);
    api.writeKubeconfig(kubeconfig, { cluster: { 'certificate-authority-data': btoa(other.certificate) } });
    await expect(create()(path)).rejects.toMatchObject({
      kind: 'unavailable',
      message: expect.stringContaining('certificate'),
    });
  });

  test('reads other paths while many logs hang, and cancels those on request', async () => {
    api.handlers.set(logPath, () => undefined);
    const stop = new AbortController();
    const read = create({ signal: stop.signal });
    const hanging = Promise.allSettled(Array.from({ length: 12 }, () => read(logPath)));
    expect(await read(path)).toBe(pod);
    stop.abort();
    for (const result of await hanging) expect(result).toMatchObject({ reason: { name: 'AbortError' } });
  });

  test('gives up on a response that never finishes', async () => {
    api.handlers.set(logPath, (response) => response.write('one\n'));
    await expect(create({ timeoutMilliseconds: 100 })(logPath)).rejects.toMatchObject({
      kind: 'unavailable',
      message: expect.stringContaining('no response within 0.1 s'),
    });
  });
});

test('refuses a response that is too large', async () => {
  api.handlers.set(logPath, (response) => response.end(Buffer.alloc(16 * 1024 * 1024 + 1)));
  await expect(open({ kubeconfig })(logPath)).rejects.toThrow('larger than');
});

test('reads from the API server after a load balancer has dropped the idle connections', async () => {
  using gateway = await startGateway(api.port);
  const read = open({}, podEnvironment(gateway.port));
  while (gateway.connections < 3) await Promise.all(Array.from({ length: 8 }, () => read(path)));
  gateway.drop('reset');
  expect(await read(path)).toBe(pod);
});

describe('a kubeconfig', () => {
  const writeContexts = (file: string, current: string, contexts: Readonly<Record<string, string>>): void =>
    writeFileSync(
      file,
      JSON.stringify({
        'current-context': current,
        contexts: Object.entries(contexts).map(([name, cluster]) => ({ name, context: { cluster, user: 'test' } })),
      }),
    );

  test('can consist of several files, of which the first to define a name wins', async () => {
    const [first, last] = [join(folder, 'first'), join(folder, 'last')];
    writeContexts(first, 'mine', { mine: 'test' });
    writeContexts(last, 'other', { mine: 'undefined', other: 'undefined' });
    const KUBECONFIG = [join(folder, 'missing'), first, kubeconfig, last].join(delimiter);
    expect(await open({}, { KUBECONFIG })(path)).toBe(pod);
    await expect(open({ context: 'other' }, { KUBECONFIG })(path)).rejects.toThrow('does not define the cluster');
    await expect(open({ context: 'none' }, { KUBECONFIG })(path)).rejects.toThrow('no context of that name');
  });

  test('stays with its first context when the user switches to another', async () => {
    const first = join(folder, 'first');
    writeContexts(first, 'test', {});
    const read = open({}, { KUBECONFIG: [first, kubeconfig].join(delimiter) });
    await read(path);
    writeContexts(first, 'other', { other: 'undefined' });
    api.token = 'second-token';
    api.writeKubeconfig(kubeconfig);
    expect(await read(path)).toBe(pod);
  });

  test('can name its token and CA by relative paths', async () => {
    const cluster = { 'certificate-authority-data': undefined, 'certificate-authority': 'ca.crt' };
    api.writeKubeconfig(kubeconfig, { cluster, user: { tokenFile: 'token' } });
    expect(await open({ kubeconfig })(path)).toBe(pod);
  });

  test.each(['proxy-url', 'HTTPS_PROXY'])('connects through the proxy of %s', async (source) => {
    await using proxy = await startForwardProxy({ port: api.port });
    const setting = { [source]: `http://${proxy.authority}` };
    api.writeKubeconfig(kubeconfig, { cluster: { server: 'https://api.test:6443', ...setting } });
    expect(await open({ kubeconfig }, setting)(path)).toBe(pod);
    expect(proxy.requests).toMatchObject([{ target: 'api.test:6443' }]);
  });

  test.each([
    { name: 'invalid YAML', write: () => writeFileSync(kubeconfig, 'token: [hunter2\n  x: :'), says: 'not valid YAML' },
    { name: 'a missing file', write: () => rmSync(kubeconfig), says: 'ENOENT' },
    { name: 'an empty file', write: () => writeFileSync(kubeconfig, ''), says: 'no current context' },
    {
      name: 'a rejected token',
      write: () => api.writeKubeconfig(kubeconfig, { user: { token: 'hunter2' } }),
      says: '401',
    },
    {
      name: 'a token that is not a valid header',
      write: () => api.writeKubeconfig(kubeconfig, { user: { token: 'hunter2\nx' } }),
      says: 'could not be sent',
    },
  ])('reports $name without quoting credentials', async ({ write, says }) => {
    write();
    const failure: unknown = await open({ kubeconfig })(path).catch((error: unknown) => error);
    expect(failure).toMatchObject({ kind: 'unavailable', message: expect.stringContaining(says) });
    expect(String(failure)).not.toContain('hunter2');
  });
});

describe('a credential plugin', () => {
  const apiVersion = 'client.authentication.k8s.io/v1';

  function writePlugin(script: string): void {
    writeFileSync(join(folder, 'plugin'), `#!/bin/sh\ncd "$(dirname "$0")"\n${script}\n`, { mode: 0o755 });
    api.writeKubeconfig(kubeconfig, { user: { exec: { apiVersion, command: './plugin', args: null, env: null } } });
  }

  test('runs once for concurrent requests, and again when its token is rejected', async () => {
    writePlugin(`echo "$KUBERNETES_EXEC_INFO" >> runs; printf '{"status":{"token":"%s"}}' "$(cat token)"`);
    const runs = (): unknown[] =>
      readFileSync(join(folder, 'runs'), 'utf8')
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line) as unknown);
    const read = open({ kubeconfig });
    expect(await Promise.all([read(path), read(path), read(path)])).toEqual([pod, pod, pod]);
    expect(runs()).toEqual([{ apiVersion, kind: 'ExecCredential', spec: { interactive: false } }]);
    api.token = 'second-token';
    writeFileSync(join(folder, 'token'), api.token);
    expect(await read(path)).toBe(pod);
    expect(runs()).toHaveLength(2);
  });

  test.each([
    { name: 'prompts', script: 'read -r password || { echo "not logged in" >&2; exit 1; }', says: 'not logged in' },
    { name: 'prints a bare token', script: 'echo hunter2', says: 'the credential plugin did not print valid JSON' },
  ])('is reported when it $name', async ({ script, says }) => {
    writePlugin(script);
    await expect(open({ kubeconfig })(path)).rejects.toMatchObject({
      message: `Cannot get credentials for the cluster: ${says}`,
    });
  });

  test('is stopped when it hangs', async () => {
    writePlugin('exec sleep 600');
    await expect(open({ kubeconfig }, {}, { timeoutMilliseconds: 100 })(path)).rejects.toThrow('timed out');
  });
});

test('findClusterAccess() prefers a named cluster, then the pod, then the kubeconfig in the home folder', () => {
  const sourceOf = (choice: ClusterChoice, environment: Environment): string | undefined =>
    findClusterAccess(choice, { HOME: folder, ...environment }, folder)?.from;
  expect(sourceOf({}, {})).toBeUndefined();
  mkdirSync(join(folder, '.kube'));
  api.writeKubeconfig(join(folder, '.kube/config'));
  expect(sourceOf({}, {})).toBe('kubeconfig');
  expect(sourceOf({}, podEnvironment())).toBe('pod');
  expect(sourceOf({ context: 'test' }, podEnvironment())).toBe('kubeconfig');
  expect(sourceOf({}, { ...podEnvironment(), KUBECONFIG: kubeconfig })).toBe('kubeconfig');
});

describe('replacing an object', () => {
  test('reports success and a conflict, and throws with the given advice if it is denied', async () => {
    const replace = openClusterWriter(findClusterAccess({}, podEnvironment(), folder)!, { podAdvice: 'grant it' });
    for (const status of [200, 409, 403]) {
      api.handlers.set(`/${status}`, (response) =>
        response.writeHead(response.req.method === 'PUT' ? status : 405).end(),
      );
    }
    expect([await replace('/200', {}), await replace('/409', {})]).toEqual([true, false]);
    await expect(replace('/403', {})).rejects.toMatchObject({ kind: 'denied', next: 'grant it' });
  });
});
