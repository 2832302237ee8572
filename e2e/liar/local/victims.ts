/** Runs the real agent, keeper and writer of one binding in this process, and records what they do. @module */
import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join, relative } from 'node:path';
import { readBinding, type Binding } from '@letterlock/core/binding';
import { injectTemplate } from '@letterlock/core/injection';
import { buildLivePod } from '../../../packages/core/src/workloads/testing/workloads-world.ts';
import { asStored as storedPod } from '../../../packages/core/src/injection/testing/injection-world.ts';
import { agentContainerName, agentVariables, headerNames, trustConfigMap } from '@letterlock/protocol';
import { runAgent } from '../../../packages/agent/src/agent.ts';
import { readEnvironment } from '../../../packages/agent/src/environment.ts';
import { createLog } from '../../../packages/agent/src/log.ts';
import { runKeeper, runRecipient, runWriter, type CommandOptions } from '../commands.ts';
import type { Party, RecipientScenario } from '../messages.ts';
import type { EditablePod } from '../server/change-pod.ts';
import { createBinding, createPassword, createTemplate, type BindingOptions } from '../tenant.ts';
import { localSettings } from './installation.ts';
import type { Lane, LocalWorld } from './local-world.ts';

export class Victims implements AsyncDisposable {
  /** The name of the binding, and of its namespace. */
  readonly name: string;
  /** The rejections and failures that each party has reported. */
  readonly complaints: Readonly<Record<Party, string[]>> = { agent: [], keeper: [], writer: [] };
  /** Every state of the pod's files, in the form that `findWrongFiles` takes. */
  readonly fileStates: string[] = [];
  readonly #world: LocalWorld;
  readonly #lane: Lane;
  readonly #folder: string;
  readonly #podUid = randomUUID();
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>[] = [];
  #binding: Binding | undefined;

  constructor(world: LocalWorld, lane: Lane, name: string) {
    this.name = name;
    this.#world = world;
    this.#lane = lane;
    this.#folder = join(world.folder, name);
    for (const part of ['run', 'trust']) mkdirSync(join(this.#folder, part), { recursive: true });
    writeFileSync(join(this.#folder, 'token'), `enrol-${this.#podUid}`);
    writeFileSync(join(this.#folder, 'writer-token'), `write-${this.#podUid}`);
  }

  get signal(): AbortSignal {
    return this.#stop.signal;
  }

  async createBinding(options: Pick<BindingOptions, 'scenario' | 'keyHeldBy'>): Promise<void> {
    const { cluster, control, identities } = this.#world;
    const ids = { keeperId: identities.keeper.id, writerId: identities.writer.id };
    const binding = createBinding(this.name, this.name, { ...options, ...ids });
    Object.assign(binding.metadata, { uid: randomUUID(), generation: 1, creationTimestamp: '2026-01-01T00:00:00Z' });
    const path = `/apis/letterlock.dev/v1alpha1/namespaces/${this.name}/secretbindings`;
    cluster.put(path, { items: [binding] });
    cluster.publish(`${path}/${this.name}`, binding);
    this.#binding = readBinding(binding) as Binding;
    await control.call('putBinding', binding);
  }

  startKeeper(): void {
    const print = (line: string): void => {
      if (/"event": ?"(?:refused|waiting|failed|skipped)"/.test(line)) this.#complain('keeper', line);
    };
    void this.#run('keeper', runKeeper(`${this.name}/${this.name}`, this.#createOptions('keeper', print)));
  }

  /** Runs `secret write`, and returns whether it succeeded. */
  write(serial: number, how: { readonly waitForPods?: boolean; readonly withToken?: boolean } = {}): Promise<boolean> {
    const print = (line: string): void => {
      if (line.includes(`Skipped the pod ${this.name}`)) this.#complain('writer', line);
    };
    const { withToken, ...flags } = how;
    const token = withToken === true ? { writerToken: join(this.#folder, 'writer-token') } : {};
    const password = createPassword(this.name, serial);
    const options = this.#createOptions('writer', print);
    return this.#run('writer', runWriter(`${this.name}/${this.name}`, password, { ...flags, ...token }, options));
  }

  /** Runs the scenario's command on the stored values, and returns whether it succeeded. */
  useStoredValues(scenario: RecipientScenario): Promise<boolean> {
    const options = this.#createOptions('writer', () => undefined);
    return this.#run('writer', runRecipient(`${this.name}/${this.name}`, scenario, options));
  }

  /** Writes through the agent's socket, as an application does, and returns whether the write succeeded. */
  writeThroughAgent(serial: number): Promise<boolean> {
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const options = {
      socketPath: join(this.#folder, 'run/agent.sock'),
      method: 'PUT',
      path: `/v1/bindings/${this.name}/${this.name}/secrets/db`,
      headers: { 'content-type': 'application/json', [headerNames.writerToken]: `write-${this.#podUid}` },
    };
    request({ ...options, agent: false }, (response) => resolve(response.resume().statusCode === 201))
      .on('error', () => resolve(false))
      .end(JSON.stringify({ username: 'orders', password: createPassword(this.name, serial) }));
    return promise;
  }

  /**
   * Does what the webhook and the kubelet do: injects the agent into a pod, and starts it with the pod's variables.
   * @param change - The webhook's lie. The honest part of the server sees the pod without it, so that it enrols.
   */
  async startPod(annotations: object, change = (pod: object): object => pod): Promise<void> {
    const { cluster, control } = this.#world;
    const { name } = this;
    const template = createTemplate('app:1', name, annotations);
    const injected = injectTemplate(template, { namespace: name, bindings: [this.#binding!], settings: localSettings });
    if (!injected.isInjected) throw new Error(injected.message);
    const owner = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name, uid: randomUUID(), controller: true };
    const store = (pod: object): EditablePod => {
      const { metadata, spec } = storedPod(pod as never);
      const identity = { namespace: name, name, uid: this.#podUid, ownerReferences: [owner] };
      return {
        metadata: { ...metadata, ...identity },
        spec: { ...spec, nodeName: 'node-1' },
        status: buildLivePod()['status'],
      } as never;
    };
    const pod = store(change(injected.pod));
    const podPath = `/api/v1/namespaces/${name}/pods/${name}`;
    cluster.put(`/apis/apps/v1/namespaces/${name}/replicasets/${name}`, {
      metadata: { uid: owner.uid },
      spec: { template },
    });
    cluster.put(podPath, pod);
    cluster.append(`${podPath}/log`, '');
    await control.call('putPod', store(injected.pod));
    const trust = await control.call<{ bundle: string; instanceKey: object }>('getTrust', this.#lane.agent);
    writeFileSync(join(this.#folder, 'trust', trustConfigMap.bundle), trust.bundle);
    writeFileSync(join(this.#folder, 'trust', trustConfigMap.instanceKey), JSON.stringify(trust.instanceKey));
    void this.#run(
      'agent',
      this.#runAgent(pod, (line) => cluster.append(`${podPath}/log`, line)),
    );
  }

  /** Returns the details that the liar needs to ask the keeper for keys in the name of this pod. */
  describePod(): object {
    return { namespace: this.name, binding: this.name, name: this.name, uid: this.#podUid };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await Promise.all(this.#running);
  }

  async #runAgent(pod: EditablePod, appendToLog: (line: string) => void): Promise<void> {
    const { env } = pod.spec.initContainers.find(({ name }) => name === agentContainerName)!;
    const fields = { namespace: this.name, name: this.name, uid: this.#podUid, serviceAccountName: 'orders' };
    const variables = env.map(({ name, value, valueFrom }) => {
      const field = (valueFrom?.['fieldRef'] as { fieldPath: string } | undefined)?.fieldPath.split('.')[1];
      return [name, value ?? fields[field as keyof typeof fields]];
    });
    const settings = readEnvironment({
      ...(Object.fromEntries(variables) as Record<string, string>),
      [agentVariables.directOrigin]: `https://${this.#lane.agent}`,
      [agentVariables.agentTarget]: this.#lane.grpc,
    });
    const write = (line: string): void => {
      appendToLog(line);
      // The agent logs after each set of files, before it can write the next.
      this.#recordFiles();
      const entry = JSON.parse(line) as Record<string, unknown>;
      const isOnlyWaiting = entry['for'] === 'secrets' || entry['reason'] === 'NotConnected';
      if (['warn', 'error'].includes(String(entry['level'])) && !isOnlyWaiting) this.#complain('agent', line);
    };
    const paths = {
      secrets: join(this.#folder, 'run'),
      enrolmentToken: join(this.#folder, 'token'),
      trustBundle: join(this.#folder, 'trust', trustConfigMap.bundle),
    };
    await runAgent({
      settings,
      paths,
      log: createLog({ level: 'debug', write, now: () => new Date() }),
      signal: this.signal,
    });
  }

  #recordFiles(): void {
    const folder = join(this.#folder, 'run/..data');
    if (!existsSync(folder)) return;
    const state = readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && !entry.name.startsWith('.agent'))
      .map(({ parentPath, name }) => join(parentPath, name))
      .map(
        (path) =>
          `${relative(folder, path)} ${(statSync(path).mode & 0o777).toString(8)} ${readFileSync(path, 'utf8')}`,
      )
      .join('\n');
    if (state !== '' && state !== this.fileStates.at(-1)) this.fileStates.push(state);
  }

  #createOptions(party: 'keeper' | 'writer', print: (line: string) => void): CommandOptions {
    const { folder, cluster, fingerprint } = this.#world;
    const environment = {
      HOME: join(this.#folder, party),
      KUBECONFIG: cluster.kubeconfig,
      LETTERLOCK_ADDRESS: `https://${this.#lane[party]}`,
      LETTERLOCK_TRUST: fingerprint,
      LETTERLOCK_KEY: join(folder, `${party}.key`),
    };
    return { environment, print, signal: this.signal };
  }

  #run(party: Party, work: Promise<unknown>): Promise<boolean> {
    const finished = work.then(
      () => true,
      (error: unknown) => {
        this.#complain(party, String(error));
        return false;
      },
    );
    this.#running.push(finished);
    return finished;
  }

  #complain(party: Party, text: string): void {
    if (!this.signal.aborted) this.complaints[party].push(text.trim());
  }
}
