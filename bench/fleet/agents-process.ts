/**
 * A process that runs many agents. Each is the whole agent, with its own keys, connection, Unix socket and files.
 *
 * The process also stands in for the Kubernetes Service. Like kube-proxy, it sends each new connection to a random
 * ready replica, and refuses the connection if no replica is ready. It does so by resolving the Service's name, so no
 * proxy takes CPU time from the servers.
 *
 * Real agents have a process each, but these share an event loop. If thousands of them began a TLS handshake in one turn
 * of that loop, the others would miss their keepalive pings and lose healthy connections. The process therefore starts
 * one connection in each turn.
 * @module
 */
import { randomInt } from 'node:crypto';
import dns from 'node:dns';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { callbackify } from 'node:util';
import { readEnvironment, runAgent, type Log } from '@letterlock/agent';
import { agentKeyMessages } from '@letterlock/protocol';
import type { CreatedPod } from './api-process.ts';
import { serveParent } from './child.ts';
import { buildValue, serviceHost, valueName } from './layout.ts';

export type AgentsFunctions = typeof functions;

/** The events of all agents of a process since the previous `takeEvents`. */
export interface AgentEvents {
  /** The time of each attempt to connect, in milliseconds since 1970. */
  readonly dials: number[];
  /** The time at which an agent replaced its files, for each replacement. */
  readonly writes: number[];
  /** The text of each warning and error that an agent logged. */
  readonly warnings: string[];
  /** The number of renewed certificates. */
  renewals: number;
}

interface SimulatedAgent {
  readonly binding: number;
  readonly secrets: string;
  isConnected: boolean;
}

const readySeconds = 120;
/** An attempt that has waited this long for its turn is dropped, like a packet, and runs into its agent's timeout. */
const maxWaitMilliseconds = 5000;
const agents: SimulatedAgent[] = [];
const createEvents = (): AgentEvents => ({ dials: [], writes: [], warnings: [], renewals: 0 });
let events = createEvents();
let endpoints: readonly string[] = [];
let lastTurn: Promise<unknown> = Promise.resolve();

/** Resolves when the caller may connect, or never if it has waited for too long. */
function waitForTurn(): Promise<void> {
  const deadline = performance.now() + maxWaitMilliseconds;
  return new Promise((resolve) => {
    lastTurn = lastTurn.then(() => (performance.now() < deadline ? nextTurn().then(resolve) : undefined));
  });
}

/** Resolves the Service's name to one random ready replica. Every other name fails, so no query leaves the process. */
async function pickEndpoint(host: string): Promise<dns.LookupAddress[]> {
  events.dials.push(Date.now());
  if (endpoints.length > 0) await waitForTurn();
  if (host !== serviceHost || endpoints.length === 0)
    throw Object.assign(new Error(`No replica is ready at ${host}`), { code: 'ECONNREFUSED' });
  return [{ address: endpoints[randomInt(endpoints.length)]!, family: 4 }];
}

// The SDK and Node's sockets both ask for all addresses of a name, the first with a promise and the second with a callback.
Object.assign(dns.promises, { lookup: pickEndpoint });
Object.assign(dns, { lookup: callbackify((host: string, _options: dns.LookupOptions) => pickEndpoint(host)) });
syncBuiltinESMExports();

const functions = {
  /** Sets the addresses of the ready replicas. */
  setEndpoints(addresses: readonly string[]): void {
    endpoints = addresses;
  },
  /** Starts an agent for each pod. If `waits` is set, resolves only when all of them have written their files. */
  async start(options: {
    readonly pods: readonly CreatedPod[];
    readonly folder: string;
    readonly waits: boolean;
  }): Promise<void> {
    const ready = options.pods.map((pod) => startAgent(pod, options.folder));
    if (!options.waits) return;
    const late = Promise.withResolvers<void>();
    using _ = setTimeout(() => {
      const warnings = [...new Set(events.warnings)].join('; ');
      late.reject(new Error(`An agent had no files after ${readySeconds} s. The agents logged: ${warnings}`));
    }, readySeconds * 1000);
    await Promise.race([Promise.all(ready), late.promise]);
  },
  /** Counts the agents that are receiving updates. */
  countConnected: (): number => agents.filter(({ isConnected }) => isConnected).length,
  /**
   * Counts the agents whose file is missing or does not hold the expected value.
   * @param versions - The latest version of each binding's secret.
   */
  countWrongFiles: (versions: readonly number[]): number =>
    agents.filter(({ binding, secrets }) => readValue(secrets) !== buildValue(binding, versions[binding]!)).length,
  readWarnings: (): readonly string[] => events.warnings,
  takeEvents(): AgentEvents {
    const taken = events;
    events = createEvents();
    return taken;
  },
} as const;
serveParent(functions);

/** Starts one agent, and resolves when its files are ready. This process exits if the agent ever stops. */
function startAgent({ number, binding, token, environment }: CreatedPod, root: string): Promise<void> {
  const folder = join(root, 'pods', String(number));
  const paths = {
    secrets: join(folder, 'run'),
    enrolmentToken: join(folder, 'token'),
    trustBundle: join(root, 'trust/bundle.jws'),
  };
  mkdirSync(paths.secrets, { recursive: true });
  writeFileSync(paths.enrolmentToken, token);
  const agent: SimulatedAgent = { binding, secrets: paths.secrets, isConnected: false };
  agents.push(agent);
  const ready = Promise.withResolvers<void>();
  const note: Log['info'] = (message) => {
    if (message === 'The secret files are ready') ready.resolve();
    else if (message === 'Wrote the files') events.writes.push(Date.now());
    else if (message === 'Receiving updates from the service') agent.isConnected = true;
    else if (message === agentKeyMessages.renewed) events.renewals += 1;
  };
  const warn: Log['warn'] = (message, { for: waiter, because, code, reason } = {}) => {
    if (waiter === 'watch') agent.isConnected = false;
    events.warnings.push([message, waiter, because, code, reason].filter(Boolean).join(' '));
  };
  const log = { debug: note, info: note, always: note, warn, error: warn };
  const { signal } = new AbortController();
  void runAgent({ settings: readEnvironment(environment), paths, log, signal, tunesV8: false }).then((code) => {
    throw new Error(`The agent of pod ${number} exited with ${code}`);
  });
  return ready.promise;
}

function readValue(secrets: string): string | undefined {
  try {
    return readFileSync(join(secrets, valueName), 'utf8');
  } catch {
    return undefined;
  }
}
