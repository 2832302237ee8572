/** Agents as child processes, bundled and run as in their image. @module */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';

/** Those of deploy/Dockerfile.agent. */
const imageFlags = [
  '--max-semi-space-size=1',
  '--max-old-space-size=24',
  '--v8-pool-size=1',
  '--disable-proto=delete',
  '--disable-sigusr1',
  '--tls-min-v1.3',
  '--use-openssl-ca',
];
const root = join(import.meta.dirname, '../../../..');

/** As in the image (tools/image/bundle.ts): without a compiler Node cannot read TypeScript. */
export function bundleAgent(folder: string): string {
  const { status, stderr } = spawnSync(
    process.execPath,
    [
      join(root, 'node_modules/.bin/esbuild'),
      join(import.meta.dirname, 'agent-process.ts'),
      `--outdir=${folder}`,
      '--bundle',
      '--platform=node',
      '--format=cjs',
      '--target=node26',
      '--conditions=@letterlock/source',
      '--log-level=warning',
    ],
    { cwd: root, encoding: 'utf8' },
  );
  if (status !== 0) throw new Error(`Cannot bundle the agent: ${stderr}`);
  writeFileSync(join(folder, 'package.json'), '{"type":"commonjs"}');
  return join(folder, 'agent-process.js');
}

export interface Answer {
  readonly status: number;
  readonly body: string;
}

/** @param program - of `bundleAgent`. @param folder - of the pod */
export function runAgent(program: string, folder: string, environment: Readonly<Record<string, string>>): RunningAgent {
  const child = spawn(process.execPath, [...imageFlags, program, folder], {
    stdio: ['ignore', 'pipe', 'pipe'],
    // Of the image too.
    env: { MALLOC_ARENA_MAX: '1', ...environment },
  });
  return new RunningAgent(folder, child);
}

export class RunningAgent {
  readonly folder: string;
  readonly lines: string[] = [];
  readonly #child: ChildProcess;

  constructor(folder: string, child: ChildProcess) {
    this.folder = folder;
    this.#child = child;
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.on('data', (chunk: Buffer) => this.lines.push(...chunk.toString('utf8').split('\n').filter(Boolean)));
    }
  }

  get exitCode(): number | null {
    return this.#child.exitCode;
  }
  get processId(): number {
    return this.#child.pid!;
  }

  path(name: string): string {
    return join(this.folder, 'run', name);
  }

  async ask(
    method: 'GET' | 'PUT',
    path: string,
    o: { readonly headers?: Readonly<Record<string, string>>; readonly body?: string } = {},
  ): Promise<Answer> {
    const { promise, resolve, reject } = Promise.withResolvers<Answer>();
    const call = request(
      { socketPath: this.path('agent.sock'), method, path, headers: { ...o.headers }, agent: false },
      (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('end', () => {
          resolve({ status: response.statusCode ?? 0, body: Buffer.concat(chunks).toString('utf8') });
        });
      },
    );
    call.on('error', reject);
    call.end(o.body);
    return promise;
  }

  /** As a crash ends it. */
  async crash(): Promise<void> {
    const ended = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await ended;
  }

  /** As the kubelet ends a container. */
  async stop(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = once(this.#child, 'exit');
    this.#child.kill('SIGTERM');
    await ended;
  }
}
