/**
 * Reaches a pod through `kubectl port-forward`, which NetworkPolicies do not block.
 * @module
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';

export interface PodPort {
  readonly namespace: string;
  readonly pod: string;
  readonly port: number;
  /** The port to listen on at 127.0.0.1. By default, the system chooses a free port. */
  readonly localPort?: number | undefined;
}

export interface PodDocument extends PodPort {
  readonly path: string;
  /** Whether to return the body as text instead of parsing it as JSON. */
  readonly isText?: boolean;
}

/** A running `kubectl port-forward`. Disposing it stops kubectl. */
export interface PortForward extends Disposable {
  readonly localPort: number;
  /** Resolves when kubectl has exited. */
  readonly exited: Promise<void>;
}

export interface PortForwardFailure {
  /** The end of kubectl's standard error. It is empty if kubectl timed out. */
  readonly stderr: string;
}

const startTimeoutMilliseconds = 15_000;
const readTimeoutMilliseconds = 10_000;
const maxStderrCharacters = 4096;

/**
 * A shell script that becomes kubectl, and leaves a subshell that stops kubectl when standard input closes. The system
 * closes that pipe however the CLI exits, so even SIGKILL leaves no forwarded port behind.
 */
const runUntilInputCloses = 'exec 3<&0; (read -r _ <&3; kill $$) >/dev/null 2>&1 & exec kubectl "$@" </dev/null 3<&-';

/**
 * Forwards a port on 127.0.0.1 to a pod.
 * @param choice - The kubectl options that choose the cluster.
 * @param signal - Abandons the start. It has no effect once the port is forwarded.
 */
export async function forwardPort(
  choice: readonly string[],
  { namespace, pod, port, localPort }: PodPort,
  signal: AbortSignal,
): Promise<PortForward | PortForwardFailure> {
  const ports = `${localPort ?? ''}:${port}`;
  const words = [...choice, '-n', namespace, 'port-forward', '--address=127.0.0.1', `pod/${pod}`, ports];
  const child = spawn('/bin/sh', ['-c', runUntilInputCloses, 'sh', ...words]);
  let stderr = '';
  child.stderr.on('data', (chunk: Buffer) => (stderr = `${stderr}${chunk.toString()}`.slice(-maxStderrCharacters)));
  child.on('error', (error) => (stderr = error.message));
  const exited = new Promise<void>((resolve) => child.once('close', () => resolve()));
  const stop = (): void => void child.stdin.destroy();
  const { promise: started, resolve } = Promise.withResolvers<number | undefined>();
  const giveUp = (): void => resolve(undefined);
  const timer = setTimeout(giveUp, signal.aborted ? 0 : startTimeoutMilliseconds);
  signal.addEventListener('abort', giveUp);
  void exited.then(giveUp);
  // Keep reading after the first line. kubectl prints a line for each connection, and a full pipe would block it.
  createInterface({ input: child.stdout }).on('line', (line) => {
    const local = /^Forwarding from 127\.0\.0\.1:(\d+) /.exec(line)?.[1];
    if (local !== undefined) resolve(Number(local));
  });
  const forwarded = await started;
  clearTimeout(timer);
  signal.removeEventListener('abort', giveUp);
  if (forwarded !== undefined) return { localPort: forwarded, exited, [Symbol.dispose]: stop };
  stop();
  return { stderr };
}

/**
 * Forwards a local port to a pod, and sends one GET request through it.
 * @param choice - The kubectl options that choose the cluster.
 * @returns The body, or undefined if forwarding, the request or parsing fails.
 */
export async function readForwarded(choice: readonly string[], document: PodDocument): Promise<unknown> {
  const signal = AbortSignal.timeout(readTimeoutMilliseconds);
  const started = await forwardPort(choice, document, signal);
  if ('stderr' in started) return undefined;
  using forward = started;
  try {
    const request = get({ host: '127.0.0.1', port: forward.localPort, path: document.path, agent: false, signal });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    request.on('error', () => undefined);
    const text = Buffer.concat((await response.toArray()) as Buffer[]).toString('utf8');
    return document.isText === true ? text : JSON.parse(text);
  } catch {
    return undefined;
  }
}
