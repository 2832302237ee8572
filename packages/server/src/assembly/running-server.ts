/**
 * Defines the options for starting a server, and the handle with which the caller controls it.
 * @module
 */
import type { Entry, MachineClock, RotationTimes, Store } from '@letterlock/core';
import { importVerifyingKey } from '@letterlock/crypto';
import type { Logger } from 'pino';
import type { RunningAudit } from '../audit/run-audit.ts';
import type { StandardOutput } from '../audit/standard-output.ts';
import type { ListenerTimeouts } from '../http/listener-settings.ts';
import type { ApiClient } from '../kube/api-client.ts';
import type { KubernetesPorts } from '../session/kubernetes-ports.ts';
import type { OpenedKubernetes } from './open-kubernetes.ts';
import type { RunningTask } from '../process/background.ts';
import type { ServerParts } from './server-parts.ts';

export interface StartOptions {
  /** The logger. By default, the server writes one JSON object per line to standard output. */
  readonly log?: Logger;
  readonly clock?: MachineClock;
  /** A signal that drains and closes the server. Abort the signal on SIGTERM. */
  readonly signal?: AbortSignal;
  /** Overrides for `defaultTimeouts`. */
  readonly timeouts?: Partial<ListenerTimeouts>;
  /** The interval between checks for changed certificate files. Defaults to 10 s. */
  readonly certificateCheckMilliseconds?: number;
  /** How long startup waits for an unavailable store. Defaults to 40 s. */
  readonly storeWaitMilliseconds?: number;
  /** The interval at which new audit records are covered by a signed checkpoint. Defaults to 60 s. */
  readonly checkpointMilliseconds?: number;
  /** Wraps the store before anything uses it, so that tests can inject failures. */
  readonly decorateStore?: (store: Store) => Store;
  /**
   * Replaces the Kubernetes dependencies that the server needs in order to serve secrets to pods. By default, the
   * server builds them from the configured API server, if there is one.
   */
  readonly workloadPorts?: KubernetesPorts;
  /** Replaces the client for the configured Kubernetes API server. */
  readonly kubernetesApi?: ApiClient;
  /** Overrides the certificate and CA lifetimes, so that tests can use shorter ones than the configuration allows. */
  readonly caLifetimes?: RotationTimes;
  /**
   * Makes a server with an in-memory store wait for an admin to initialise it, instead of initialising itself. Intended
   * for tests.
   */
  readonly waitsForInitialisation?: boolean;
}

/** A handle to a server that is listening. */
export interface RunningServer {
  /** The origin (`https://host:port`) at which clients reach the API. If there are several, this is the first. */
  readonly origin: string;
  /** The port that the API listens on. It can differ from the port of a configured public origin. */
  readonly directPort: number;
  readonly healthOrigin: string | undefined;
  /** The URL of the page that opens links, or undefined if the web listener is off. */
  readonly pageUrl: string | undefined;
  /** The fingerprint of the instance key, which clients pin. Undefined until the service is initialised. */
  readonly fingerprint: string | undefined;
  readonly bootFingerprint: string;
  /** The webhook's port, or undefined until the webhook is listening. */
  readonly webhookPort: number | undefined;
  /** The PEM certificate that the HTTPS API currently serves. */
  readonly certificate: string;
  /** Gives access to the contents of an in-memory store. `dump` throws a TypeError for a durable store. */
  readonly store: { dump(): Iterable<Entry> };
  /** Resolves when the server has closed, for any reason. */
  readonly closed: Promise<void>;
  /** Reopens the audit files, which may have been rotated, and checks for new certificates. Call it on SIGHUP. */
  reopenFiles(): void;
  /** Moves traffic to the other replicas in Kubernetes, finishes requests in flight for at most 10 s, and stops. */
  close(): Promise<void>;
}

export interface RunningServerOptions
  extends ServerParts, Pick<RunningServer, 'origin' | 'directPort' | 'healthOrigin' | 'pageUrl'> {
  readonly output: StandardOutput;
  readonly audit: RunningAudit;
  readonly certificateFiles: RunningTask;
  readonly kubernetes: OpenedKubernetes | undefined;
  /** The `AbortController` that is aborted when shutdown begins. */
  readonly draining: AbortController;
  /** The stack that stops all started components. */
  readonly components: AsyncDisposableStack;
}

export function createRunningServer(options: RunningServerOptions): RunningServer {
  const { origin, healthOrigin, pageUrl, log, boot, installation, storage, certificates, kubernetes } = options;
  const finished = Promise.withResolvers<void>();
  let closing: Promise<void> | undefined;
  const close = async (): Promise<void> => {
    options.draining.abort();
    log.info('Draining');
    await kubernetes?.drain();
    try {
      await options.components.disposeAsync();
      log.info('Stopped');
    } catch (error) {
      // Stopping a component can fail, for example if an audit file cannot be closed. The other components have stopped
      // anyway, so log the error and finish the shutdown.
      log.error({ error }, 'Stopped, but a component did not shut down cleanly');
    }
    await options.output.close();
    finished.resolve();
  };
  const server: RunningServer = {
    origin,
    directPort: options.directPort,
    healthOrigin,
    pageUrl,
    get fingerprint() {
      const { configuration } = installation;
      return configuration === undefined ? undefined : importVerifyingKey(configuration.sik).thumbprint;
    },
    bootFingerprint: boot.boot,
    get webhookPort() {
      return kubernetes?.webhook()?.port();
    },
    get certificate() {
      return certificates.direct.certificate;
    },
    store: { dump: storage.dump },
    closed: finished.promise,
    reopenFiles() {
      if (closing !== undefined) return;
      options.certificateFiles.runNow();
      for (const part of [options.audit, storage, kubernetes?.webhook()]) part?.reopenFiles();
      log.info('Reopened the audit and certificate files');
    },
    close: () => (closing ??= close()),
  };
  const { fingerprint, bootFingerprint } = server;
  const { state } = installation;
  const { trustDomain } = options.config;
  log.info(
    { origin, health: healthOrigin, page: pageUrl, state, trustDomain, fingerprint, boot: bootFingerprint },
    'Listening',
  );
  return server;
}
