/** Gives steps access to the cluster: kubectl, helm, letterlock, test images and the cluster's own programs. @module */
import { spawn, spawnSync, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster } from '../cluster/cluster.ts';
import type { DaemonName } from '../cluster/daemons.ts';
import { findHolderOfContainer } from '../cluster/find-container.ts';
import { importImage } from '../cluster/import-image.ts';
import { isApiReady, waitUntil } from '../cluster/kubernetes.ts';
import { runInside } from '../cluster/namespaces.ts';
import { startDaemon, stopDaemon } from '../cluster/run-daemons.ts';
import type { ToolOptions } from '../cluster/run-tool.ts';
import { prepareVolumes } from '../cluster/volumes.ts';
import { buildImage, readImageDigest, getImageVariable, type BuiltImages, type ImageName } from './build-image.ts';
import { Nodes } from './nodes.ts';

const maxWebhookRetries = 3;
/** The exit status of a process that SIGKILL stopped. */
const killedStatus = 137;

export interface CommandOptions {
  /** The text for the command's standard input. */
  readonly input?: string;
  /** The command's timeout in seconds. The default is 60. */
  readonly seconds?: number;
  /** Environment variables in addition to PATH, HOME and KUBECONFIG. */
  readonly variables?: Readonly<Record<string, string>>;
}

/** The result of a command that is allowed to fail. `status` is null if the command was killed. */
export interface Outcome {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

const root = join(import.meta.dirname, '../..');

/**
 * One cluster and one working folder, which the steps share. Methods that run a command take its arguments as a list or
 * as a space-separated string. They throw if it fails, unless their name starts with `try`.
 */
export class World implements Disposable {
  /** The working directory and HOME of every command. */
  readonly folder = mkdtempSync(join(tmpdir(), 'letterlock-e2e-'));
  /** Values that a step passes to later steps. */
  readonly facts = new Map<string, string>();
  readonly print: (line: string) => void;
  readonly #kubeconfig: string;
  /** The cluster that the harness booted, or undefined for an existing cluster. */
  readonly #cluster: Cluster | undefined;
  readonly #builtImages: BuiltImages;
  readonly #images = new Map<ImageName, { readonly image: string; readonly digest: string }>();

  constructor(options: {
    readonly kubeconfig: string;
    readonly cluster?: Cluster;
    /** Images that another process has built for this run. Others are built when a step asks for them. */
    readonly builtImages?: BuiltImages;
    readonly print: (line: string) => void;
  }) {
    this.#kubeconfig = options.kubeconfig;
    this.#cluster = options.cluster;
    this.#builtImages = options.builtImages ?? {};
    this.print = options.print;
  }

  /** The path of the cluster's kubeconfig. */
  get kubeconfig(): string {
    return this.#kubeconfig;
  }

  /** Whether the harness booted the cluster, so that steps can stop its programs and nodes. */
  get isOwnCluster(): boolean {
    return this.#cluster !== undefined;
  }

  /** Deletes the files that the previous story wrote, such as keys, pins and values. */
  emptyFolder(): void {
    for (const name of readdirSync(this.folder)) rmSync(join(this.folder, name), { recursive: true });
  }

  /** Prints a comment, such as a measurement, in the run's output. */
  note(text: string): void {
    this.print(`  # ${text}`);
  }

  /** Runs kubectl and returns its standard output. */
  kubectl(words: string | readonly string[], options: CommandOptions = {}): string {
    return requireSuccess('kubectl', words, this.tryKubectl(words, options));
  }

  /** Runs kubectl, and returns the outcome even if it fails. */
  tryKubectl(words: string | readonly string[], options: CommandOptions = {}): Outcome {
    return this.#run(this.#program('kubectl'), words, options);
  }

  /** Starts kubectl in the background. The caller must stop the process. */
  startKubectl(words: readonly string[]): ChildProcessWithoutNullStreams {
    return spawn(this.#program('kubectl'), words, { cwd: this.folder, env: this.#environment() });
  }

  /** Sends SIGTERM to a container's main process, so that the kubelet restarts the container. */
  terminateContainer(namespace: string, pod: string, container: string): void {
    const words = `-n ${namespace} exec ${pod} -c ${container} -- kill -TERM 1`;
    const outcome = this.tryKubectl(words);
    // The command runs in the container that it stops, so it may be killed too.
    if (outcome.status !== killedStatus) requireSuccess('kubectl', words, outcome);
  }

  /** Runs helm and returns its standard output. */
  helm(words: string | readonly string[], options: CommandOptions = {}): string {
    return requireSuccess('helm', words, this.#run(this.#program('helm'), words, options));
  }

  /** Runs this checkout's `letterlock` and returns its standard output. */
  letterlock(words: string | readonly string[], options: CommandOptions = {}): string {
    return requireSuccess('letterlock', words, this.#run(join(root, 'packages/cli/bin/letterlock'), words, options));
  }

  /** Runs this checkout's `letterlock`, and returns the outcome even if it fails. */
  tryLetterlock(words: string | readonly string[], options: CommandOptions = {}): Outcome {
    return this.#run(join(root, 'packages/cli/bin/letterlock'), words, options);
  }

  /** Runs a bash script, with the same kubectl, helm and letterlock on its PATH as the other methods use. */
  tryShell(script: string, options: CommandOptions = {}): Outcome {
    return this.#run('bash', ['-euo', 'pipefail', '-c', script], options);
  }

  /** Applies a list of objects or a YAML document. Retries if a busy machine made the webhook miss its deadline. */
  apply(manifest: string | readonly object[]): void {
    const items =
      typeof manifest === 'string' ? manifest : JSON.stringify({ apiVersion: 'v1', kind: 'List', items: manifest });
    const words = 'apply -f -';
    requireSuccess('kubectl', words, this.trySubmit(words, items));
  }

  /**
   * Runs a kubectl command that submits a manifest, and returns the outcome even if it fails. Retries if a busy machine
   * made the webhook miss its deadline, so that a refusal is the webhook's own.
   */
  trySubmit(words: string | readonly string[], input: string): Outcome {
    let outcome = this.tryKubectl(words, { input });
    for (let retries = 0; retries < maxWebhookRetries && isWebhookTimeout(outcome.stderr); retries += 1)
      outcome = this.tryKubectl(words, { input });
    return outcome;
  }

  /** Runs `kubectl get` and returns the parsed JSON. */
  read(words: string): unknown {
    return JSON.parse(this.kubectl(`get ${words} -o json`));
  }

  /**
   * Polls until the condition is true.
   * @param failure - Describes the state if the wait times out, such as "the pod was not Ready".
   */
  async eventually(failure: string, condition: () => boolean | Promise<boolean>, seconds = 60): Promise<void> {
    await waitUntil(condition, { failure, seconds, everyMilliseconds: 250 });
  }

  /** Returns the name of a test image. The image is built and imported on first use. */
  async image(name: ImageName): Promise<string> {
    return (await this.#provideImage(name)).image;
  }

  /** Imports an OCI archive that is not one of the test images. */
  importImage(file: string): void {
    importImage(this.#requireOwnCluster(), file);
  }

  /** Returns the digest (`sha256:…`) of a test image, as kubelets report it. */
  async imageDigest(name: ImageName): Promise<string> {
    const { image, digest } = await this.#provideImage(name);
    if (digest !== '') return digest;
    throw new Error(
      `Cannot determine the digest of ${image}: append it to the name, as in registry.example/name@sha256:…`,
    );
  }

  /**
   * Runs a program in a container as the container's user, and returns its standard output. It uses containerd
   * directly, so it needs no API server and passes no admission policy.
   * @param container - The container ID from the pod's status (`containerd://…`).
   * @throws Error if the program fails.
   */
  runInContainer(container: string, words: readonly string[], options: CommandOptions = {}): string {
    return this.#runTask(container, (id) => ['exec', `--exec-id=${randomUUID()}`, id, ...words], {
      timeoutMilliseconds: (options.seconds ?? 20) * 1000,
      ...(options.input === undefined ? {} : { input: options.input }),
    });
  }

  /** Kills a container without involving the kubelet, to simulate a crash. Takes a `containerd://…` ID. */
  killContainer(container: string): void {
    this.#runTask(container, (id) => ['kill', '--signal=SIGKILL', id]);
  }

  /** The cluster's nodes, which steps can kill, disconnect and restore. */
  get nodes(): Nodes {
    return new Nodes(this.#requireOwnCluster());
  }

  /** Erases the volumes whose claims were deleted, so that they can be used again. Other clusters provision their own. */
  recycleVolumes(): void {
    if (this.#cluster !== undefined) prepareVolumes(this.#cluster);
  }

  /** Kills one of the cluster's programs, such as kube-apiserver. */
  stop(daemon: DaemonName): void {
    stopDaemon(this.#requireOwnCluster(), daemon, { signal: 'KILL' });
  }

  /** Restarts a stopped program, and waits until the API server is ready. */
  async start(daemon: DaemonName): Promise<void> {
    const cluster = this.#requireOwnCluster();
    startDaemon(cluster, daemon);
    await this.eventually('the API server was not ready', () => isApiReady(cluster));
  }

  [Symbol.dispose](): void {
    rmSync(this.folder, { recursive: true, force: true });
  }

  async #provideImage(name: ImageName): Promise<{ readonly image: string; readonly digest: string }> {
    const variable = getImageVariable(name);
    const override = process.env[variable];
    if (override !== undefined) return { image: override, digest: /@(sha256:[0-9a-f]{64})$/.exec(override)?.[1] ?? '' };
    const known = this.#images.get(name);
    if (known !== undefined) return known;
    if (this.#cluster === undefined)
      throw new Error(`Cannot use the ${name} image: set ${variable} to an image that the cluster can pull`);
    const built = this.#builtImages[name] ?? (await buildImage(name));
    importImage(this.#cluster, built.file);
    const image = { image: built.image, digest: readImageDigest(built.file) };
    this.#images.set(name, image);
    return image;
  }

  #runTask(container: string, wordsFor: (id: string) => readonly string[], options?: ToolOptions): string {
    const cluster = this.#requireOwnCluster();
    const id = container.replace('containerd://', '');
    const ctr = [join(cluster.programs.folder, 'ctr'), '--namespace=k8s.io', 'tasks'];
    return runInside(findHolderOfContainer(cluster, id), [...ctr, ...wordsFor(id)], options);
  }

  #requireOwnCluster(): Cluster {
    if (this.#cluster === undefined)
      throw new Error('Cannot stop programs or nodes of a cluster that the tests did not boot');
    return this.#cluster;
  }

  #program(name: 'kubectl' | 'helm'): string {
    return this.#cluster === undefined ? name : join(this.#cluster.programs.folder, name);
  }

  /** Returns a PATH on which programs find the cluster's kubectl, and kubectl finds the letterlock plugin. */
  #path(): string {
    const folders = [join(root, 'packages/cli/bin'), process.env['PATH'] ?? ''];
    return [...(this.#cluster === undefined ? [] : [this.#cluster.programs.folder]), ...folders].join(':');
  }

  #environment(): Readonly<Record<string, string>> {
    // kubectl and helm exit quickly, so collecting their garbage less often saves about a sixth of their CPU time.
    return { PATH: this.#path(), HOME: this.folder, KUBECONFIG: this.#kubeconfig, GOGC: '400' };
  }

  #run(
    program: string,
    words: string | readonly string[],
    { input, seconds = 60, variables }: CommandOptions,
  ): Outcome {
    const { status, stdout, stderr, error } = spawnSync(program, typeof words === 'string' ? words.split(' ') : words, {
      cwd: this.folder,
      encoding: 'utf8',
      timeout: seconds * 1000,
      maxBuffer: 64 * 1024 * 1024,
      env: { ...this.#environment(), ...variables },
      ...(input === undefined ? { stdio: ['ignore', 'pipe', 'pipe'] as const } : { input }),
    });
    return { status, stdout: stdout ?? '', stderr: error === undefined ? stderr : `${stderr ?? ''}${error.message}` };
  }
}

/**
 * Checks whether kubectl failed because a webhook responded too late, which an overloaded test machine causes. A replica
 * that is not listening refuses or resets the connection instead.
 */
export function isWebhookTimeout(stderr: string): boolean {
  return /webhook/.test(stderr) && /deadline exceeded|Client\.Timeout|handshake timeout/.test(stderr);
}

function requireSuccess(
  program: string,
  words: string | readonly string[],
  { status, stdout, stderr }: Outcome,
): string {
  if (status === 0) return stdout;
  const line = typeof words === 'string' ? words : words.join(' ');
  throw new Error(`${program} ${line}\nexited with status ${status}\n${stdout}${stderr}`);
}
