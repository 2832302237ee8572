/**
 * A fake cluster in which kubectl creates and changes SecretBindings, with a real service that sees each change.
 * @module
 */
import { createIdentity, LetterlockClient, type Identity } from '@letterlock/client';
import { readBinding } from '@letterlock/core/binding';
import { formatBindingPath } from '@letterlock/protocol';
import { startBindingService, type BindingService } from '@letterlock/server/testing/workloads';
import type { Connected } from '../connection/connect.ts';
import type { Kubectl, KubectlOutcome } from '../kubernetes/kubectl.ts';
import { openLocalFiles, type Context } from '../program/context.ts';
import { createHome } from './run-cli.ts';

interface StoredObject {
  readonly metadata: Readonly<Record<string, unknown>>;
  readonly spec: unknown;
  readonly status?: unknown;
}

const ok = (value: unknown = {}): KubectlOutcome => ({ isOk: true, stdout: JSON.stringify(value), stderr: '' });
const failed = (stderr: string): KubectlOutcome => ({ isOk: false, stdout: '', stderr });

/** The cluster has at most one binding, `shop/orders-db`. */
export class BindingCluster implements AsyncDisposable {
  readonly identity: Identity = createIdentity();
  readonly warnings: string[] = [];
  /** The binding's spec after each change. */
  readonly specs: unknown[] = [];
  readonly context: Context;
  binding: StoredObject | undefined;
  /** Returns the error with which a kubectl command fails, or undefined to let it run. */
  refuse: (words: readonly string[]) => string | undefined = () => undefined;
  /** Responds to `kubectl get` for everything except the binding. */
  getOther: (words: readonly string[]) => unknown = () => ({ items: [] });
  readonly #service: BindingService;
  readonly #home = createHome();

  static async start(): Promise<BindingCluster> {
    return new BindingCluster(await startBindingService());
  }

  private constructor(service: BindingService) {
    this.#service = service;
    this.context = {
      ...openLocalFiles({ config: this.#home.config, state: this.#home.config }),
      output: { warn: (text: string) => this.warnings.push(text), note: () => undefined },
      environment: {},
      signal: new AbortController().signal,
      progress: (_: string, work: Promise<unknown>) => work,
    } as unknown as Context;
  }

  readonly kubectl: Kubectl = async (words, input = '') => {
    const refusal = this.refuse(words);
    if (refusal !== undefined) return failed(refusal);
    const [command, resource = '', name] = words;
    if (words.includes('--dry-run=server') || command === 'wait' || command === 'annotate') return ok();
    if (command === 'create') this.put(JSON.parse(input) as StoredObject);
    else if (command === 'patch') this.#patch(words.find((word) => word.startsWith('--patch='))!);
    else if (command === 'delete') this.put(undefined);
    else if (!resource.startsWith('secretbinding')) return ok(this.getOther(words));
    else if (name === '-n') return ok({ items: this.binding === undefined ? [] : [this.binding] });
    else if (this.binding === undefined) return failed('Error from server (NotFound)');
    return ok(this.binding);
  };

  /** Stores or deletes the binding. The service retains the values of a deleted binding. */
  put(object: StoredObject | undefined): void {
    const defaults = { uid: 'uid', creationTimestamp: new Date(Date.now() - 1000).toISOString() };
    this.binding = object && {
      ...object,
      metadata: { ...defaults, ...object.metadata, generation: this.specs.length + 1 },
    };
    this.#service.bindings.clear();
    if (object === undefined) return;
    this.specs.push(object.spec);
    const binding = readBinding(this.binding);
    if ('fault' in binding) throw new Error(`The binding is invalid: ${binding.fault}`);
    this.#service.bindings.put({ ...binding, selectsPod: () => true });
  }

  /** Changes the ServiceAccounts that the service sees, as an edit would that kubectl has not shown yet. */
  setServiceAccounts(serviceAccountNames: readonly string[]): void {
    const { bindings } = this.#service;
    bindings.put({ ...bindings.findBinding('shop', 'orders-db')!, serviceAccountNames });
  }

  connect(identity = this.identity): Connected {
    const { LETTERLOCK_ADDRESS: address, LETTERLOCK_TRUST: pinned } = this.#service.environment;
    const client = new LetterlockClient({ address, trust: { pinned }, identity });
    return { client, identity, fingerprint: pinned, [Symbol.dispose]: () => client.close() } as Connected;
  }

  /** Returns the numbers of the secret's versions, newest first. */
  async listVersions(): Promise<readonly number[]> {
    using connected = this.connect();
    const versions = await connected.client.secretVersions(formatBindingPath('shop', 'orders-db', 'orders-db'));
    return versions.map(({ ver }) => ver);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#home[Symbol.dispose]();
    await this.#service.server.close();
  }

  #patch(option: string): void {
    const [, , annotations, spec] = JSON.parse(option.slice('--patch='.length)) as readonly {
      readonly value: unknown;
    }[];
    this.put({ metadata: { ...this.binding!.metadata, annotations: annotations!.value }, spec: spec!.value });
  }
}
