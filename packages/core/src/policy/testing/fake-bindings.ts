/** Provides in-memory bindings for tests that run without an informer. @module */
import type { BindingsChange, LiveBinding, PublisherScope, WatchedBindings } from '../live-binding.ts';

export class FakeBindings implements WatchedBindings {
  /** The keepers that each pod trusts, by the pod's uid. */
  readonly trustedKeepers = new Map<string, readonly string[]>();
  readonly #bindings = new Map<string, LiveBinding>();
  /** The bindings by `<namespace>/<ServiceAccount>`, and then by name. */
  readonly #byServiceAccount = new Map<string, Map<string, LiveBinding>>();
  readonly #listeners = new Set<(change: BindingsChange) => void>();
  isStale = false;
  publisher: PublisherScope | undefined;

  constructor(...bindings: readonly LiveBinding[]) {
    for (const binding of bindings) this.put(binding);
  }

  /** The bindings by `<namespace>/<name>`. */
  get bindings(): ReadonlyMap<string, LiveBinding> {
    return this.#bindings;
  }

  put(binding: LiveBinding): void {
    this.#replace(binding.namespace, binding.name, binding);
  }

  delete(namespace: string, name: string): void {
    this.#replace(namespace, name, undefined);
  }

  clear(): void {
    for (const { namespace, name } of this.#bindings.values()) this.delete(namespace, name);
  }

  /** Reports a change to the subscribers. Call it when a binding's `selectsPod` starts to return something else. */
  notify(change: BindingsChange): void {
    for (const listener of this.#listeners) listener(change);
  }

  subscribe(listener: (change: BindingsChange) => void): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => void this.#listeners.delete(listener) };
  }

  keepersTrustedBy(podUid: string): readonly string[] | undefined {
    return this.trustedKeepers.get(podUid);
  }

  isCurrent(): boolean {
    return !this.isStale;
  }

  findBinding(namespace: string, name: string): LiveBinding | undefined {
    return this.bindings.get(`${namespace}/${name}`);
  }

  listBindings(namespace: string): readonly LiveBinding[] {
    return [...this.bindings.values()].filter((binding) => binding.namespace === namespace);
  }

  listBindingsOf(namespace: string, serviceAccount: string): readonly LiveBinding[] {
    return [...(this.#byServiceAccount.get(`${namespace}/${serviceAccount}`)?.values() ?? [])];
  }

  #replace(namespace: string, name: string, binding: LiveBinding | undefined): void {
    const before = this.findBinding(namespace, name)?.serviceAccountNames ?? [];
    if (binding === undefined) this.#bindings.delete(`${namespace}/${name}`);
    else this.#bindings.set(`${namespace}/${name}`, binding);
    for (const serviceAccount of new Set([...before, ...(binding?.serviceAccountNames ?? [])])) {
      const key = `${namespace}/${serviceAccount}`;
      const named = this.#byServiceAccount.get(key) ?? new Map<string, LiveBinding>();
      if (binding?.serviceAccountNames.includes(serviceAccount) === true) named.set(name, binding);
      else named.delete(name);
      this.#byServiceAccount.set(key, named);
      this.notify({ namespace, serviceAccount });
    }
  }
}

/** Builds a test binding that the pods of `orders` may read and `ci/deployer` may write. */
export function liveBinding(change: Partial<LiveBinding> = {}): LiveBinding {
  return {
    namespace: 'shop',
    name: 'orders-db',
    uid: 'uid-of-the-binding',
    generation: 1,
    keyHeldBy: 'Service',
    serviceAccountNames: ['orders'],
    selectsPod: () => true,
    secrets: [{ name: 'db', opens: 'Unlimited' }],
    writers: {
      serviceAccounts: [{ namespace: 'ci', name: 'deployer', secrets: ['db'], factor: 'Sidecar' }],
      identities: [],
    },
    ...change,
  };
}
