/**
 * Runs `kubectl` as a child process, so that commands reach a cluster with the user's own permissions.
 * @module
 */
import { execFile, type ExecFileException } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join, resolve as resolvePath } from 'node:path';
import { suggestKubectl } from '../errors/suggested-commands.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import { redactArguments } from '../errors/displayable-values.ts';
import type { Environment } from '../config/settings.ts';
import type { OptionSpecs } from '../program/command.ts';
import { readForwarded, type PodDocument } from './port-forward.ts';

export interface KubectlOutcome {
  readonly isOk: boolean;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Kubectl {
  /** Runs one kubectl command. `input` is written to its standard input, and is usually a manifest. */
  (words: readonly string[], input?: string): Promise<KubectlOutcome>;
  /** Reads JSON from a pod through a forwarded port, and resolves to undefined if that fails. */
  readonly readForwarded?: (document: PodDocument) => Promise<unknown>;
}

/** The options that select the cluster. They have the same names as in kubectl. */
export const clusterOptions = {
  '--kubeconfig <file>': 'kubeconfig file for kubectl',
  '--context <name>': 'kubeconfig context for kubectl',
} as const satisfies OptionSpecs;

/** Matches arguments that are safe to repeat in an error: object names, options and API paths. */
const safeArgument = /^[a-z0-9.-]+$|^[-/]/;
const timeoutMilliseconds = 20_000;
const maxOutputBytes = 64 * 1024 * 1024;

/** The options that choose a cluster. kubectl applies its own default for any option that is absent. */
export interface ClusterChoice {
  readonly kubeconfig?: string | undefined;
  readonly context?: string | undefined;
}

function listKubeconfigFiles({ kubeconfig }: ClusterChoice, { KUBECONFIG, HOME = '' }: Environment): readonly string[] {
  return (kubeconfig ?? (KUBECONFIG || join(HOME, '.kube/config'))).split(delimiter);
}

/** Checks whether a kubeconfig file exists. Without one, kubectl would send its requests to localhost. */
export function hasKubeconfig(requested: ClusterChoice, environment: Environment): boolean {
  return listKubeconfigFiles(requested, environment).some((file) => existsSync(file));
}

/**
 * Resolves the selected cluster to an absolute kubeconfig path and an explicit context. The result selects the same
 * cluster later, even from another folder or after the current context has changed.
 */
export async function resolveClusterChoice(requested: ClusterChoice, environment: Environment): Promise<ClusterChoice> {
  const files = listKubeconfigFiles(requested, environment);
  // Return a path only if there is exactly one kubeconfig file. --kubeconfig cannot name several files, and a pod has
  // no kubeconfig at all.
  const kubeconfig = files.length === 1 && existsSync(files[0]!) ? resolvePath(files[0]!) : undefined;
  const current =
    requested.context === undefined ? await createKubectl(requested)(['config', 'current-context']) : undefined;
  return { kubeconfig, context: current?.isOk === true ? current.stdout.trim() : requested.context };
}

/** Returns the kubectl options that choose a cluster. */
export function formatClusterChoice(options: ClusterChoice): readonly string[] {
  return [
    ...(options.kubeconfig === undefined ? [] : [`--kubeconfig=${options.kubeconfig}`]),
    ...(options.context === undefined ? [] : [`--context=${options.context}`]),
  ];
}

/** Creates a function that runs the kubectl on PATH against the chosen cluster. */
export function createKubectl(options: ClusterChoice): Kubectl {
  const choice = formatClusterChoice(options);
  const run: Kubectl = (words, input = '') =>
    new Promise((resolve, reject) => {
      const requested = [
        options.kubeconfig ?? '',
        options.context ?? '',
        ...words.filter((word) => !safeArgument.test(word)),
      ];
      const child = execFile(
        'kubectl',
        [...choice, ...words],
        { timeout: timeoutMilliseconds, maxBuffer: maxOutputBytes },
        (error, stdout, stderr) => {
          if (error?.code === 'ENOENT')
            reject(createUsageError('Cannot run kubectl: it is not installed', 'put it on PATH'));
          else if (error?.code === 'EACCES')
            reject(createUsageError('Cannot run kubectl: it is not executable', 'check its mode'));
          // Redact kubectl's errors. They echo any context, file or name that kubectl cannot find, and such a value may
          // be a misplaced secret.
          else
            resolve({
              isOk: error === null,
              stdout,
              stderr: redactArguments(stderr, requested) || describeSilence(error),
            });
        },
      );
      child.stdin?.on('error', () => undefined);
      child.stdin?.end(input);
    });
  return Object.assign(run, { readForwarded: (document: PodDocument) => readForwarded(choice, document) });
}

/**
 * Describes why kubectl failed when it printed no error message. Returns an empty string for success and for a timeout.
 */
function describeSilence(error: ExecFileException | null): string {
  if (error?.code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER') return `the response is larger than ${maxOutputBytes} bytes`;
  return error === null || error.killed === true ? '' : `kubectl exited with ${error.signal ?? `status ${error.code}`}`;
}

/**
 * Reads one object, or returns undefined if it does not exist.
 * @throws CommandError if the cluster is unavailable or denies the request.
 */
export async function read<T>(kubectl: Kubectl, words: readonly string[]): Promise<T | undefined> {
  const { isOk, stdout, stderr } = await kubectl(['get', ...words, '-o', 'json']);
  if (isOk) return JSON.parse(stdout) as T;
  if (stderr.includes('(NotFound)')) return undefined;
  throw createReadError(`${words[0]} from the cluster`, stderr);
}

/**
 * Returns the result of a cluster read, or undefined if the user lacks permission. Use this function for information
 * that the command can work without.
 */
export async function unlessDenied<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading;
  } catch (error) {
    if (error instanceof CommandError && error.exit === 'denied') return undefined;
    throw error;
  }
}

/**
 * Reads a JSON document from a path of the API server.
 * @throws CommandError if the cluster is unavailable or denies the request.
 */
export async function readPath(kubectl: Kubectl, path: string, ...more: readonly string[]): Promise<unknown> {
  const { isOk, stdout, stderr } = await kubectl(['get', '--raw', path, ...more]);
  if (!isOk) throw createReadError(`${path} from the cluster`, stderr);
  try {
    return JSON.parse(stdout) as unknown;
  } catch {
    throw createReadError(`${path} from the cluster`, 'the response is not JSON');
  }
}

/**
 * Reads the lines of a container's log.
 * @throws CommandError if the cluster is unavailable or denies the request.
 */
export async function readLog(
  kubectl: Kubectl,
  { namespace, pod, container }: { readonly namespace: string; readonly pod: string; readonly container: string },
): Promise<readonly string[]> {
  const { isOk, stdout, stderr } = await kubectl(['logs', pod, '-n', namespace, '-c', container]);
  if (isOk) return stdout.split('\n');
  throw createReadError(`the log of ${pod}`, stderr);
}

/**
 * Checks whether a JSON log contains an expected line. The line's message must be one of `expected.sentences`, and its
 * field named `expected.member` must equal `expected.value`. Only top-level fields count, because nested fields may
 * quote text that an attacker chose.
 */
export function isLogged(
  lines: readonly string[],
  expected: { readonly sentences: readonly string[]; readonly member: string; readonly value: string },
): boolean {
  return lines.some((line) => {
    // To save time, skip the JSON parsing for lines that cannot match.
    if (!line.startsWith('{') || !line.includes(expected.value)) return false;
    try {
      const { msg, [expected.member]: value } = JSON.parse(line) as Readonly<Record<string, unknown>>;
      return value === expected.value && expected.sentences.some((sentence) => sentence === msg);
    } catch {
      return false;
    }
  });
}

/**
 * Lists the objects of one kind. The list is empty if the cluster does not know the kind.
 * @throws CommandError if the cluster is unavailable or denies the request.
 */
export async function list<T>(kubectl: Kubectl, words: readonly string[]): Promise<readonly T[]> {
  const { isOk, stdout, stderr } = await kubectl(['get', ...words, '-o', 'json']);
  if (isOk) return (JSON.parse(stdout) as { readonly items: readonly T[] }).items;
  if (/doesn't have a resource type|could not find the requested resource/.test(stderr)) return [];
  throw createReadError(`${words[0]} from the cluster`, stderr);
}

/** Creates the error for a failed cluster read, based on what kubectl printed on standard error. */
export function createReadError(what: string, stderr: string): CommandError {
  const isRefused = /forbidden/i.test(stderr);
  // Use only the last line, because kubectl may print log lines before the error.
  const lastLine = stderr.trim().split('\n').at(-1) || `kubectl did not respond within ${timeoutMilliseconds / 1000} s`;
  return new CommandError(
    isRefused ? 'denied' : 'unavailable',
    `Cannot read ${what}: ${lastLine}`,
    isRefused ? 'ask a cluster admin for permission' : `check with "${suggestKubectl('cluster-info')}"`,
  );
}
