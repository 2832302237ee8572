/** What a keeper asks the API server of Kubernetes, in its own pod with the token of its ServiceAccount, and elsewhere as the user, by kubectl. @module */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { Agent, request, type RequestOptions } from 'node:https';
import { join } from 'node:path';
import { KeeperError, type ReadApi } from '@letterlock/keeper';
import { notRead, type ClusterChoice, type Kubectl } from '../kubernetes/kubectl.ts';
import type { Environment } from '../settings.ts';

/** @source https://kubernetes.io/docs/tasks/run-application/access-api-from-pod/#directly-accessing-the-rest-api */
const mountedFolder = '/var/run/secrets/kubernetes.io/serviceaccount';
const limitMilliseconds = 10_000;
const answerBytes = 16 * 1024 * 1024;
/** No such object; and for a log, a container that has not started. */
const nothingThere: readonly number[] = [404, 400];

/** Whether this process is in a pod that may ask, and nobody has chosen another cluster. */
export function isInPod(choice: ClusterChoice, environment: Environment, folder = mountedFolder): boolean {
  const isChosen = [choice.kubeconfig, choice.context, environment['KUBECONFIG']].some(Boolean);
  return !isChosen && Boolean(environment['KUBERNETES_SERVICE_HOST']) && existsSync(join(folder, 'token'));
}

export function apiByKubectl(kubectl: Kubectl): ReadApi {
  return async (path) => {
    const { isOk, stdout, stderr } = await kubectl(['get', '--raw', path]);
    if (isOk) return stdout;
    if (/\((?:NotFound|BadRequest)\)/.test(stderr)) return undefined;
    const { exit, message, next } = notRead(`${path} of the cluster`, stderr);
    throw new KeeperError(exit === 'denied' ? exit : 'unavailable', message, next);
  };
}

/** The API server that the environment names, believed by the mounted authority. */
export function apiOfPod(environment: Environment, folder = mountedFolder): ReadApi {
  const agent = new Agent({ keepAlive: true, maxSockets: 8 });
  return async (path) => {
    // Read each time: the kubelet renews the token, and the authority may change.
    const [token, ca] = await Promise.all(['token', 'ca.crt'].map((name) => readFile(join(folder, name), 'utf8')));
    const host = environment['KUBERNETES_SERVICE_HOST'] ?? '';
    const port = environment['KUBERNETES_SERVICE_PORT'] ?? '443';
    const headers = { authorization: `Bearer ${token!.trim()}`, accept: '*/*' };
    const { status, body } = await get({ agent, ca: ca!, headers, host, path, port });
    if (status === 200) return body;
    if (nothingThere.includes(status)) return undefined;
    if (status !== 401 && status !== 403) throw unreachable(`it answered ${status}`);
    throw new KeeperError(
      'denied',
      `Cannot read ${path} of the cluster: this ServiceAccount may not`,
      'apply what "letterlock keeper manifest" prints',
    );
  };
}

/** Repeats the request once if it fails on an idle connection, which a load balancer may have dropped. */
function get(
  options: RequestOptions & { readonly agent: Agent },
  mayRepeat = true,
): Promise<{ readonly status: number; readonly body: string }> {
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => reject(unreachable(error.message));
    const signal = AbortSignal.timeout(limitMilliseconds);
    const sent = request({ ...options, signal }, (response) => {
      const parts: Buffer[] = [];
      let bytes = 0;
      response.on('data', (part: Buffer) => {
        bytes += part.length;
        parts.push(part);
        if (bytes > answerBytes) response.destroy(new Error('its answer is too long'));
      });
      response.on('error', fail);
      response.on('end', () =>
        resolve({ status: response.statusCode ?? 0, body: Buffer.concat(parts).toString('utf8') }),
      );
    });
    sent.on('error', (error) => {
      if (!mayRepeat || !sent.reusedSocket) {
        fail(error);
        return;
      }
      // The other idle connections have probably been dropped too.
      for (const socket of Object.values(options.agent.freeSockets).flat()) socket?.destroy();
      resolve(get(options, false));
    });
    sent.end();
  });
}

function unreachable(why: string): KeeperError {
  return new KeeperError('unavailable', `Cannot ask the cluster: ${why}`, 'check its API server');
}
