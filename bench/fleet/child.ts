/** Calls the functions of a child process, so that the fake API server and the agents have their own event loops. @module */
import { fork, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';

type Functions = Readonly<Record<string, (argument: never) => unknown>>;

interface Call {
  readonly id: number;
  readonly name: string;
  readonly argument: unknown;
}

interface Reply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: unknown;
}

/** A child process whose main module calls `serveParent`. */
export class Child<F extends Functions> implements AsyncDisposable {
  readonly #process: ChildProcess;
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>();
  #nextId = 0;

  constructor(module: URL) {
    // Fewer collections, without helper threads, leave more CPU time to the servers.
    const execArgv = [...process.execArgv, '--single-threaded-gc', '--min-semi-space-size=32'];
    this.#process = fork(module, { serialization: 'advanced', execArgv });
    this.#process.on('message', ({ id, value, error }: Reply) => {
      const pending = this.#pending.get(id)!;
      this.#pending.delete(id);
      if (error === undefined) pending.resolve(value);
      else pending.reject(error);
    });
    this.#process.once('exit', (code, signal) => {
      for (const { reject } of this.#pending.values())
        reject(new Error(`${module.pathname} exited with ${code ?? signal}`));
    });
  }

  call<N extends keyof F & string>(name: N, ...[argument]: Parameters<F[N]>): Promise<Awaited<ReturnType<F[N]>>> {
    const pending = Promise.withResolvers<unknown>();
    const id = this.#nextId++;
    this.#pending.set(id, pending);
    this.#process.send({ id, name, argument } satisfies Call, (error) => error && pending.reject(error));
    return pending.promise as Promise<Awaited<ReturnType<F[N]>>>;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return stopProcess(this.#process, 'SIGKILL');
  }
}

/** Runs the parent's calls, and exits when the parent is gone. */
export function serveParent(functions: Functions): void {
  const run = async ({ id, name, argument }: Call): Promise<void> => {
    try {
      process.send!({ id, value: await functions[name]!(argument as never) } satisfies Reply);
    } catch (error) {
      process.send!({ id, error } satisfies Reply);
    }
  };
  process.on('message', (call: Call) => void run(call));
  process.once('disconnect', () => process.exit());
}

/** Sends a signal to a child process that is still running, and waits until the process has exited. */
export async function stopProcess(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill(signal);
  await exited;
}
