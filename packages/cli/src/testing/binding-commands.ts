/**
 * Runs the commands for a binding's secrets in the test's own process, against a real service and a fake API server.
 * The fake stores SecretBindings, applies JSON Patches, and passes every change on to the service.
 * @module
 */
import { existsSync, writeFileSync } from 'node:fs';
import { createIdentity, LetterlockClient, type Identity } from '@letterlock/client';
import { readBinding, type Binding } from '@letterlock/core/binding';
import { startBindingService, type BindingService } from '@letterlock/server/testing/workloads';
import { openBindingSession, type BindingFlags, type BindingSession } from '../binding-change/session.ts';
import type { PatchOperation } from '../binding-change/suggest-patch.ts';
import type { BindingObject, BindingSpec } from '../binding-write/binding-object.ts';
import { readConfigFile } from '../config/config-file.ts';
import { resolveSettings } from '../config/settings.ts';
import { toExitReport } from '../errors/exit-status.ts';
import { writeKeyFile } from '../files/key-file.ts';
import type { Kubectl, KubectlOutcome } from '../kubernetes/kubectl.ts';
import { openLocalFiles, type Context } from '../program/context.ts';
import { registerByBinding } from '../secrets/binding-names.ts';
import { Output } from '../terminal/output.ts';
import { createHome, type Home } from './run-cli.ts';

export const namespace = 'shop';

export interface Outcome {
  readonly status: number;
  readonly stdout: string;
  /** The notes, the warnings and the error line. */
  readonly stderr: string;
}

const ok = (value: unknown): KubectlOutcome => ({ isOk: true, stdout: JSON.stringify(value), stderr: '' });
/** Returns the outcome of a kubectl that printed an error. */
export const failed = (stderr: string): KubectlOutcome => ({ isOk: false, stdout: '', stderr });

export class BindingCommands implements AsyncDisposable {
  readonly writer = createIdentity();
  /** A recipient of every binding, with which tests check the stored values. */
  readonly auditor = createIdentity();
  readonly bindings = new Map<string, BindingObject>();
  /** The objects that `kubectl get` lists, by the first resource name in the request. */
  readonly objects: Record<string, readonly object[]> = {};
  /** Runs before each kubectl command, and replaces the command if it returns an outcome. */
  intercept: (words: readonly string[]) => Promise<KubectlOutcome | undefined> | KubectlOutcome | undefined = () =>
    undefined;
  readonly #service: BindingService;
  readonly #home: Home = createHome();

  private constructor(service: BindingService) {
    this.#service = service;
    writeFileSync(this.#home.path('kubeconfig'), '');
  }

  static async start(): Promise<BindingCommands> {
    return new BindingCommands(await startBindingService());
  }

  /** Creates a binding for the ServiceAccount `orders`, whose secret `db` has the keys `password` and `user`. */
  async create(name: string, change: Partial<BindingSpec> = {}, metadata: object = {}): Promise<void> {
    const spec: BindingSpec = {
      keyHeldBy: 'Service',
      workload: { serviceAccountNames: ['orders'] },
      secrets: [{ name: 'db', keys: ['password', 'user'] }],
      recipients: [{ name: 'auditor', thumbprint: this.auditor.id }],
      writers: { identities: [{ name: 'wanda', thumbprint: this.writer.id, secrets: ['*'] }] },
      ...change,
    };
    await this.store({ metadata: { name, namespace, generation: 1, ...metadata }, spec });
  }

  /** Stores a binding, and lets the service accept it. */
  async store(object: BindingObject): Promise<BindingObject> {
    const { name, generation } = object.metadata;
    const status = {
      ...object.status,
      observedGeneration: generation,
      conditions: [{ type: 'Accepted', status: 'True' }],
    };
    const stored = JSON.parse(
      JSON.stringify({ ...object, metadata: { uid: name, ...object.metadata }, status }),
    ) as BindingObject;
    this.bindings.set(name, stored);
    this.#service.bindings.put({ ...(readBinding(stored) as Binding), selectsPod: () => true });
    await this.#service.ensureKey(namespace, name);
    return stored;
  }

  /** Applies a JSON Patch. Returns undefined, and changes nothing, if one of its tests fails. */
  async patch(name: string, operations: readonly PatchOperation[]): Promise<BindingObject | undefined> {
    const before = this.bindings.get(name)!;
    const after = structuredClone(before);
    if (!operations.every((operation) => applyOperation(after, operation))) return undefined;
    const isChanged = JSON.stringify(after.spec) !== JSON.stringify(before.spec);
    return this.store({
      ...after,
      metadata: { ...after.metadata, generation: before.metadata.generation + Number(isChanged) },
    });
  }

  /** Runs the `kubectl patch` command that a message suggests. */
  async followAdvice({ stderr }: Outcome): Promise<void> {
    const [, name, patch] = /kubectl -n shop patch lsb (\S+) --type json -p '([^']+)'/.exec(stderr) ?? [];
    if (patch === undefined) throw new Error(`The message suggests no patch: ${stderr}`);
    await this.patch(name!, JSON.parse(patch) as PatchOperation[]);
  }

  delete(name: string): void {
    this.bindings.delete(name);
    this.#service.bindings.delete(namespace, name);
  }

  /** Runs a command's logic with a session for a binding, and returns what the command would print. */
  async run(
    binding: string,
    work: (session: BindingSession) => Promise<unknown>,
    { as = this.writer, ...flags }: BindingFlags & { readonly as?: Identity } = {},
  ): Promise<Outcome> {
    const printed = { stdout: '', stderr: '' };
    const write = (text: string): void => void (printed.stdout += text);
    const writeNote = (text: string): void => void (printed.stderr += text);
    const context = this.#createContext(as, new Output({ isJson: false, isQuiet: false, write, writeNote }));
    try {
      using session = await openBindingSession(context, { namespace, binding }, flags, this.#kubectl);
      await work(session);
      return { status: 0, ...printed };
    } catch (error) {
      const { status, line } = toExitReport(error);
      return { status, stdout: printed.stdout, stderr: `${printed.stderr}${line}` };
    }
  }

  /** Registers an identity that a binding lists. */
  async register(binding: string, as: Identity): Promise<void> {
    const { stderr, status } = await this.run(
      binding,
      ({ context, connected }) => registerByBinding(context, connected, { namespace, binding }),
      { as },
    );
    if (status !== 0) throw new Error(stderr);
  }

  /** Writes all values of a secret with the SDK, for the service or for all of the binding's keepers and recipients. */
  async write(
    binding: string,
    values: Readonly<Record<string, string>>,
    secret = 'db',
    as = this.writer,
  ): Promise<void> {
    const { keyHeldBy, keepers = [], recipients = [] } = this.bindings.get(binding)!.spec;
    const to = keyHeldBy === 'Service' ? undefined : [...keepers, ...recipients].map(({ thumbprint }) => thumbprint);
    await this.register(binding, as);
    using client = this.createClient(as);
    await client.writeBindingSecret({ namespace, binding, secret, to, values: new Map(Object.entries(values)) });
  }

  /** Reads the latest values of a secret as the auditor. */
  async read(binding: string, secret = 'db'): Promise<Record<string, string>> {
    await this.register(binding, this.auditor);
    using client = this.createClient(this.auditor);
    const holder = this.bindings.get(binding)!.spec.keyHeldBy === 'Service' ? ({ keyHeldBy: 'Service' } as const) : {};
    using read = await client.readBindingSecret({ namespace, binding, secret, ...holder });
    return Object.fromEntries([...read.values].map(([key, value]) => [key, Buffer.from(value.expose()).toString()]));
  }

  createClient(identity: Identity): LetterlockClient {
    const { LETTERLOCK_ADDRESS: address, LETTERLOCK_TRUST: pinned } = this.#service.environment;
    return new LetterlockClient({ address, trust: { pinned }, identity });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#home[Symbol.dispose]();
    await this.#service.server.close();
  }

  readonly #kubectl: Kubectl = async (words, input = '') => {
    const replaced = await this.intercept(words);
    if (replaced !== undefined) return replaced;
    const [command, resource = '', name = ''] = words;
    if (command === 'create') {
      const { metadata, spec } = JSON.parse(input) as BindingObject;
      return ok(await this.store({ metadata: { ...metadata, generation: 1 }, spec }));
    }
    if (resource === 'configmap') return failed('Error from server (NotFound)');
    if (command === 'get' && resource !== '--raw') return ok({ items: this.objects[resource.split(/[,.]/)[0]!] ?? [] });
    const found = this.bindings.get(name.split('/').at(-1)!);
    if (found === undefined) return failed('Error from server (NotFound)');
    if (command === 'delete') this.delete(name);
    if (command !== 'patch') return ok(found);
    const patch = words[words.indexOf('-p') + 1]!;
    const patched = await this.patch(name, JSON.parse(patch) as PatchOperation[]);
    return patched === undefined ? failed('The request is invalid') : ok(patched);
  };

  #createContext(identity: Identity, output: Output): Context {
    const folder = this.#home.path(identity.id);
    const key = `${folder}.key`;
    if (!existsSync(key)) writeKeyFile(key, identity, false);
    const environment = {
      ...this.#service.environment,
      LETTERLOCK_KEY: key,
      KUBECONFIG: this.#home.path('kubeconfig'),
    };
    return {
      ...openLocalFiles({ config: folder, state: folder }),
      output,
      environment,
      isKubectlPlugin: false,
      terminal: { input: process.stdin, isInteractive: false, write: () => undefined },
      input: process.stdin,
      signal: new AbortController().signal,
      serve: () => undefined,
      now: () => Math.floor(Date.now() / 1000),
      settings: async () => resolveSettings({}, environment, await readConfigFile(`${folder}/config.yaml`), folder),
      progress: (_, work) => work,
    };
  }
}

/** Applies one operation of a JSON Patch in place. Returns false if the API server would refuse the operation. */
function applyOperation(object: object, { op, path, value }: PatchOperation): boolean {
  const names = path
    .split('/')
    .slice(1)
    .map((name) => name.replace('~1', '/'));
  const last = names.pop()!;
  const parent = names.reduce<unknown>(
    (each, name) => (each as Record<string, unknown> | undefined)?.[name],
    object,
  ) as Record<string, unknown> | undefined;
  if (parent === undefined || (op !== 'add' && !(last in parent))) return false;
  if (op === 'test') return parent[last] === value;
  if (Array.isArray(parent))
    parent.splice(
      last === '-' ? parent.length : Number(last),
      op === 'add' ? 0 : 1,
      ...(op === 'remove' ? [] : [value]),
    );
  else if (op === 'remove') Reflect.deleteProperty(parent, last);
  else parent[last] = value;
  return true;
}
