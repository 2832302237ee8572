/**
 * Assembles and runs the agent: enrolment, delivery of secrets, and the application's Unix socket. The secret files
 * remain after the agent exits.
 * @module
 */
import { readFileSync } from 'node:fs';
import type { Server } from 'node:http';
import { dirname, join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { createIdentity } from '@letterlock/client';
import {
  agentPaths,
  asSecretVolumesFolder,
  enrolResponse,
  limits,
  ProblemError,
  readClaims,
  restartExitCode,
} from '@letterlock/protocol';
import type { PodBehaviour } from './delivery/delivery-settings.ts';
import { Delivery } from './delivery/delivery.ts';
import { createDirectService } from './connection/direct-service.ts';
import type { AgentSettings } from './environment.ts';
import { hasSet } from './files/has-set.ts';
import { isHiddenSecret } from './files/plan-files.ts';
import { SecretVolumes } from './files/secret-volumes.ts';
import { writeSet } from './files/write-set.ts';
import { describeError, type Log } from './log.ts';
import { Enrolment } from './connection/enrolment.ts';
import { Metrics } from './socket/metrics.ts';
import { notify } from './updates/notify.ts';
import { OnceFolder } from './once/once-folder.ts';
import { OnceSecrets } from './once/once-secrets.ts';
import { PlanGate } from './plans/plan-gate.ts';
import { pause } from './pause.ts';
import { RestartRequest } from './updates/restart-request.ts';
import { RpcClient } from './connection/rpc-client.ts';
import { formatSecretName, SecretStore } from './delivery/secret-store.ts';
import { createSocketRoutes } from './socket/socket-routes.ts';
import { updateSocketMode, openSocket } from './socket/socket.ts';
import { TrustFolder } from './connection/trust-folder.ts';
import { createWaitingError, Waiting } from './delivery/waiting.ts';
import { writeSecret } from './socket/write-secret.ts';

/**
 * The paths that the agent uses. They default to the paths that the injection webhook mounts, and only tests override
 * them.
 */
export type AgentPaths = Readonly<Record<'secrets' | 'enrolmentToken' | 'trustBundle', string>> & {
  readonly volumes?: string;
};

export interface AgentOptions {
  readonly settings: AgentSettings;
  readonly paths?: AgentPaths;
  readonly log: Log;
  readonly signal: AbortSignal;
  /**
   * Whether to set V8 flags that trade speed for memory. The flags affect the whole process. The default is true,
   * because an agent normally has its own process.
   */
  readonly tunesV8?: boolean;
}

/**
 * V8 flags that reduce the agent's memory use. The agent sets them only after all code has loaded, because V8 rejects
 * cached compiled code (the image's and Node's own) while any of these flags is set, which slows down startup. Setting
 * the flags late works because V8 reads them at each garbage collection and before it compiles a function.
 * @source V8, SerializedCodeData::SanityCheck compares FlagList::Hash
 */
const memoryFlags = ['--heap-growing-percent=5', '--no-sparkplug', '--no-maglev', '--no-turbofan'] as const;
const checkTimeMilliseconds = 1000;
const socketName = 'agent.sock';

/**
 * Runs the agent until the signal aborts or the whole pod must restart. In `init` mode, returns as soon as the secret
 * files are written.
 * @returns The exit code.
 * @throws If a secret is missing and the pod must not wait any longer.
 */
export async function runAgent(options: AgentOptions): Promise<number> {
  const { settings, log, signal: outer, tunesV8 = true } = options;
  const paths: AgentPaths = options.paths ?? agentPaths;
  const nowSeconds = (): number => Math.floor(Date.now() / 1000);
  const stop = new AbortController();
  const signal = AbortSignal.any([outer, stop.signal]);
  // The agent generates a new key pair each time its container starts, and holds the keys only in memory. The
  // identity's name is only for display, and is truncated because a pod's name can be longer than an identity's.
  const identity = createIdentity({ name: settings.podName.slice(0, limits.nameBytes) });
  const socket = join(paths.secrets, socketName);
  const metrics = new Metrics();
  const waiting = new Waiting(log, nowSeconds);
  const common = { nowSeconds, log, metrics, waiting };
  const store = new SecretStore();
  const direct = createDirectService({ origin: settings.directOrigin, identity });
  const enrolment = new Enrolment({
    identity,
    issuer: direct,
    trustFolder: new TrustFolder({
      folder: dirname(paths.trustBundle),
      pinned: settings.pinnedInstanceKey,
      nowSeconds,
    }),
    readToken: () => readToken(paths.enrolmentToken),
    connect: ({ trust, certificates }) => {
      if (tunesV8) for (const flag of memoryFlags) setFlagsFromString(flag);
      return new RpcClient({
        target: settings.agentTarget,
        trustDomain: settings.trustDomain,
        key: identity.signingKey,
        caCertificates: trust.caCertificates,
        certificates,
        nowSeconds,
      });
    },
    readRenewal: (body) => readClaims(enrolResponse, body).chain,
    ...common,
  });

  const restart = new RestartRequest({
    folder: paths.secrets,
    enrolment,
    onceCount: () => store.offers.filter(({ wrap }) => wrap !== '').length,
    ...common,
  });
  let notifying = new AbortController();
  const updated = ({ on_update: onUpdate }: PodBehaviour): void => {
    notifying.abort();
    notifying = new AbortController();
    const { action, port, path = '/' } = onUpdate ?? { action: 'None' };
    restart.updated(action === 'Restart', signal);
    if (action !== 'HTTP' || port === undefined) return;
    void notify({ port, path, log, metrics, signal: AbortSignal.any([signal, notifying.signal]) });
  };
  const { as_secret: plan } = settings.delivery;
  const volumes = plan && new SecretVolumes({ plan, folder: paths.volumes ?? asSecretVolumesFolder, log });
  const once = new OnceSecrets({
    // A hidden secret must not be stored in the shared volume, where a container that runs as root could read it.
    folder: new OnceFolder(volumes?.staging ?? paths.secrets),
    identity,
    selector: settings.selector,
    namespace: settings.namespace,
    ...common,
  });
  const gate = new PlanGate({
    volume: paths.secrets,
    trusted: settings.delivery.keepers,
    agentId: identity.id,
    namespace: settings.namespace,
    store,
    persist: (name, secret, heldBack) => once.persist(name, secret, heldBack),
    log,
  });
  once.restore(store, gate);
  const delivery = new Delivery({
    settings,
    identity,
    enrolment,
    store,
    once,
    gate,
    write: (files, staged) => {
      updateSocketMode(socket, files);
      const writeAll = (): void => {
        volumes?.write(staged);
        // Write the shared volume last, because its files tell the startup probe that the application may start.
        writeSet(paths.secrets, files);
      };
      restart.whileWriting(files, writeAll, volumes?.isChange(staged));
    },
    hadSet: hasSet(paths.secrets),
    updated,
    ...common,
  });

  const routes = createSocketRoutes({
    store,
    isHidden: (offer) => isHiddenSecret(settings.delivery, offer),
    explainAbsence: (offer) => {
      const reason = waiting.forService?.reason ?? (delivery.staleSince === undefined ? undefined : 'NotConnected');
      return reason ?? (offer === undefined ? undefined : delivery.explainAbsence(offer));
    },
    isWriter: settings.isWriter,
    write: async (request, calling) => {
      const { link } = enrolment;
      if (link === undefined) throw createWaitingError(waiting.forService?.reason ?? 'NotConnected');
      const latest = store.held(formatSecretName(request))?.version ?? 0;
      try {
        const written = await writeSecret(
          { ...request, latest: request.namespace === settings.namespace ? latest : 0 },
          {
            link,
            identity,
            targets: direct,
            keepers: settings.delivery.keepers,
            signal: AbortSignal.any([signal, calling]),
          },
        );
        metrics.count('writes');
        const { namespace, binding, secret } = request;
        log.info('Wrote a secret', { namespace, binding, secret, version: written.version });
        return written;
      } catch (error) {
        metrics.count('write_failures');
        throw error;
      }
    },
    health: () => {
      const since = delivery.staleSince;
      const { current } = waiting;
      return { ready: delivery.isReady, stale: since !== undefined, since, waiting: current?.reason };
    },
    metrics: () =>
      metrics.render({
        ready: () => Number(delivery.isReady),
        connected: () => Number(delivery.staleSince === undefined),
        unreachable: () => Number(waiting.forService?.reason === 'ServerUnreachable'),
        refused: () => Number(waiting.forService?.reason === 'Refused'),
        unwritten: () => store.offers.filter(({ version }) => version === 0).length,
        secrets: () => store.offers.filter((offer) => store.held(formatSecretName(offer)) !== undefined).length,
        certificate_end_seconds: () => enrolment.certificateExpiresAt ?? 0,
      }),
  });
  // Start enrolment first, so that the agent's request for a certificate runs while the rest of the agent starts.
  const running = [enrolment.run(signal)];
  let server: Server | undefined;
  try {
    server = await openSocket(socket, routes, log);
    running.push(delivery.run(signal), checkTime(delivery, signal));
    if (volumes !== undefined) running.push(volumes.followKubelet(signal));
    await Promise.race([delivery.ready, untilAborted(signal)]);
    if (!signal.aborted) log.info('The secret files are ready');
    if (settings.mode === 'init') return 0;
    return await Promise.race([restart.isDue.then(() => restartExitCode), untilAborted(signal).then(() => 0)]);
  } finally {
    stop.abort();
    server?.close();
    server?.closeAllConnections();
    await Promise.allSettled(running);
    store.clear();
    gate.retainOnly(new Set());
  }
}

async function checkTime(delivery: Delivery, signal: AbortSignal): Promise<void> {
  while (!signal.aborted && !delivery.isReady) {
    delivery.checkTime();
    await pause(checkTimeMilliseconds, signal);
  }
}

function untilAborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    signal.addEventListener('abort', () => resolve(), { once: true });
  });
}

/**
 * Reads the ServiceAccount token with which the agent enrols. Do not cache the result, because the kubelet rotates the
 * token.
 */
function readToken(path: string): string {
  let token: string;
  try {
    token = readFileSync(path, 'utf8').trim();
  } catch (error) {
    throw new ProblemError('unavailable', { reason: 'token_not_there', cause: describeError(error) });
  }
  if (token === '' || token.length > limits.tokenBytes) throw new ProblemError('unavailable', { reason: 'token_form' });
  return token;
}
