/**
 * The process that serves a fake Kubernetes API over HTTPS. It also creates pods with the agent, and issues and reviews
 * their ServiceAccount tokens.
 * @module
 */
import { generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { decideInjection, inject, readBinding, type InjectionSettings } from '@letterlock/core';
import { createCertificate, FakeApi } from '@letterlock/server/testing';
import { serveParent } from './child.ts';
import { locateBinding, trustDomain } from './layout.ts';

/** The inputs that the kubelet gives to one agent. */
export interface CreatedPod {
  readonly number: number;
  readonly binding: number;
  readonly token: string;
  readonly environment: Readonly<Record<string, string>>;
}

export type ApiFunctions = typeof functions;
type ApiRequest = Parameters<FakeApi['send']>[0];

interface Named {
  readonly metadata: { readonly name: string; readonly uid: string; readonly resourceVersion: string };
}

const api = new FakeApi();
const tokenKey = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const audience = `letterlock-enrol:${trustDomain}`;
/** The TokenReview status of each issued token. */
const reviews = new Map<string, object>();
/** For each pod that is not ready yet, the function that reports it as ready. */
const starting = new Map<number, () => Promise<unknown>>();
/** The number of requests over HTTPS, by verb and resource. */
const counts = new Map<string, number>();

api.responses.set('/openid/v1/jwks', () => ({ keys: [{ ...tokenKey.publicKey.export({ format: 'jwk' }), kid: '1' }] }));
api.responses.set('/apis/authentication.k8s.io/v1/tokenreviews', (body) => ({
  status: reviews.get((body as { readonly spec: { readonly token: string } }).spec.token) ?? { authenticated: false },
}));

const functions = {
  /** Starts the HTTPS server, and returns a kubeconfig for it. */
  async listen(): Promise<string> {
    const { certificate, key } = createCertificate(['127.0.0.1']);
    const server = createServer({ cert: certificate, key, keepAliveTimeout: 90_000 }, (request, response) => {
      serve(request, response).catch((error: { readonly status?: number; readonly reason?: string }) => {
        if (response.headersSent) response.end();
        else response.writeHead(error.status ?? 500).end(JSON.stringify({ kind: 'Status', reason: error.reason }));
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const cluster = {
      server: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
      'certificate-authority-data': Buffer.from(certificate).toString('base64'),
    };
    return JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'fleet', cluster }],
      users: [{ name: 'fleet', user: { token: 'fleet' } }],
      contexts: [{ name: 'fleet', context: { cluster: 'fleet', user: 'fleet' } }],
      'current-context': 'fleet',
    });
  },
  /** Performs a request that is not counted. */
  send: (request: ApiRequest): Promise<unknown> => api.send(request),
  createPods(options: {
    readonly pods: readonly Pick<CreatedPod, 'number' | 'binding'>[];
    readonly settings: InjectionSettings;
  }): Promise<readonly CreatedPod[]> {
    return Promise.all(options.pods.map((pod) => createPod(pod, options.settings)));
  },
  /** Reports that the pods' agents have passed their startup probes, as the kubelet would. */
  async markReady(numbers: readonly number[]): Promise<void> {
    for (const number of numbers) {
      await starting.get(number)!();
      starting.delete(number);
    }
  },
  /** Returns the number of requests since the last call, by verb and resource. */
  takeCounts(): ReadonlyMap<string, number> {
    const taken = new Map(counts);
    counts.clear();
    return taken;
  },
} as const;
serveParent(functions);

async function serve(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
  const { pathname: path, searchParams } = new URL(incoming.url!, 'https://api.test');
  const query = Object.fromEntries(searchParams);
  const body = await text(incoming);
  const request = {
    method: incoming.method,
    path,
    query,
    ...(body === '' ? {} : { body: JSON.parse(body) as object, contentType: incoming.headers['content-type'] }),
  } as ApiRequest;
  const isWatch = query['watch'] !== undefined;
  const kind = `${isWatch ? 'WATCH' : incoming.method} ${nameResource(path)}`;
  counts.set(kind, (counts.get(kind) ?? 0) + 1);
  // The fake records every request for tests, which would fill this process's memory.
  api.requests.length = 0;
  if (isWatch) return watch(request, response);
  const result = (await api.send(request)) as { readonly items?: readonly Named[] };
  const items = result.items?.filter((item) => isSelected(item, query));
  response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify({ ...result, items }));
}

async function watch(request: ApiRequest, response: ServerResponse): Promise<void> {
  const stop = new AbortController();
  const timer = setTimeout(() => stop.abort(), Number(request.query!['timeoutSeconds']) * 1000);
  response.once('close', () => {
    clearTimeout(timer);
    stop.abort();
  });
  response.writeHead(200, { 'content-type': 'application/json' }).flushHeaders();
  let { resourceVersion } = request.query!;
  const send = (event: unknown): void => void response.write(`${JSON.stringify(event)}\n`);
  try {
    for await (const event of api.watch({ ...request, signal: stop.signal })) {
      const { object } = event as { readonly object: Named };
      ({ resourceVersion } = object.metadata);
      if (isSelected(object, request.query!)) send(event);
    }
  } finally {
    // Like a real API server, send a bookmark before the watch times out. Without it, an idle watch counts as stale.
    send({ type: 'BOOKMARK', object: { metadata: { resourceVersion } } });
  }
}

/** Applies the only field selector that the server uses, `metadata.name=…`. */
function isSelected({ metadata }: Named, { fieldSelector }: Readonly<Record<string, string>>): boolean {
  return fieldSelector === undefined || fieldSelector === `metadata.name=${metadata.name}`;
}

function nameResource(path: string): string {
  const [resource, , subresource] = path
    .replace(/^\/(?:api|apis\/[^/]+|openid)\/[^/]+\/(?:namespaces\/[^/]+\/)?/, '')
    .split('/');
  return subresource === undefined ? resource! : `${resource}/${subresource}`;
}

async function createPod(
  { number, binding }: Pick<CreatedPod, 'number' | 'binding'>,
  settings: InjectionSettings,
): Promise<CreatedPod> {
  const { namespace, name: serviceAccount } = locateBinding(binding);
  const name = `${serviceAccount}-${number}`;
  const object = {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { namespace, name, annotations: { 'letterlock.dev/inject': 'true' } },
    spec: { serviceAccountName: serviceAccount, nodeName: 'node-1', containers: [{ name: 'app', image: 'app:1' }] },
  };
  const bindingPath = `/apis/letterlock.dev/v1alpha1/namespaces/${namespace}/secretbindings/${serviceAccount}`;
  const selecting = readBinding(await api.send({ method: 'GET', path: bindingPath }));
  if ('fault' in selecting) throw new Error(`Cannot create a pod: its binding is invalid (${selecting.fault})`);
  const decision = decideInjection(
    { uid: name, kind: '/v1/Pod', subResource: '', operation: 'CREATE', namespace, isDryRun: false, object },
    { settings, isNamespaceAsking: false, isInitialised: true, bindingsFor: () => [selecting] },
  );
  if (decision.do !== 'inject') throw new Error(`Cannot create a pod: the agent was not injected (${decision.reason})`);
  const pod = inject(decision, settings);
  const agent = pod.spec.initContainers![0]!;
  const path = `/api/v1/namespaces/${namespace}/pods`;
  const created = (await api.send({ method: 'POST', path, body: pod })) as Named;
  const { uid } = created.metadata;
  const now = new Date().toISOString();
  const running = { restartCount: 0, state: { running: { startedAt: now } } };
  const agentStatus = { name: agent.name, containerID: `containerd://${number}`, imageID: settings.image, ...running };
  const report = (started: boolean): Promise<unknown> => {
    const status = {
      phase: started ? 'Running' : 'Pending',
      podIP: '127.0.0.1',
      podIPs: [{ ip: '127.0.0.1' }],
      initContainerStatuses: [{ ...agentStatus, started, ready: started }],
    };
    const body = { ...pod, metadata: { ...pod.metadata, creationTimestamp: now }, status };
    return api.send({ method: 'PUT', path: `${path}/${name}`, body });
  };
  await report(false);
  starting.set(number, () => report(true));
  const fields: Readonly<Record<string, string>> = {
    'metadata.namespace': namespace,
    'metadata.name': name,
    'metadata.uid': uid,
    'spec.serviceAccountName': serviceAccount,
  };
  const variables = agent['env'] as readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: { readonly fieldRef: { readonly fieldPath: string } };
  }[];
  const environment = Object.fromEntries(
    variables.map((each) => [each.name, each.value ?? fields[each.valueFrom!.fieldRef.fieldPath]!]),
  );
  return { number, binding, environment, token: issueToken(namespace, serviceAccount, name, uid) };
}

function issueToken(namespace: string, serviceAccount: string, name: string, uid: string): string {
  const username = `system:serviceaccount:${namespace}:${serviceAccount}`;
  const exp = Math.floor(Date.now() / 1000) + 86_400;
  const claims = { aud: [audience], exp, sub: username, 'kubernetes.io': { namespace, pod: { name, uid } } };
  const signed = [{ alg: 'ES256', kid: '1' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  const signature = sign('sha256', Buffer.from(signed), { key: tokenKey.privateKey, dsaEncoding: 'ieee-p1363' });
  const token = `${signed}.${signature.toString('base64url')}`;
  const extra = {
    'authentication.kubernetes.io/node-name': ['node-1'],
    'authentication.kubernetes.io/pod-name': [name],
    'authentication.kubernetes.io/pod-uid': [uid],
  };
  const groups = ['system:serviceaccounts', `system:serviceaccounts:${namespace}`, 'system:authenticated'];
  reviews.set(token, { authenticated: true, user: { username, groups, extra }, audiences: [audience] });
  return token;
}
