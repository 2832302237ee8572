/**
 * Runs the admission webhook: its listener, its certificate, and the CA bundle that the API server trusts. The
 * certificate comes from files, or from the webhook's own CA in a Kubernetes Secret. While the API server is
 * unavailable, the webhook continues to serve its current certificate.
 * @module
 */
import type { Server } from 'node:https';
import type { GuardedClock, InjectionSettings, InjectionContext, Installation } from '@letterlock/core';
import { workloadLifetimes } from '@letterlock/protocol';
import type { Logger } from 'pino';
import type { ListenAddress } from '../process/address.ts';
import { repeat } from '../process/background.ts';
import { listen } from '../listeners/listening.ts';
import type { Metrics } from '../process/metrics.ts';
import { webhookTimeouts } from '../http/listener-settings.ts';
import { createWebhookListener } from './webhook-listener.ts';
import type { KubernetesConfig } from '../config/config.ts';
import type { ApiClient } from '../kube/api-client.ts';
import { readSecret, writeSecret } from '../kube/apply.ts';
import { createClusterFeatures } from './cluster-features.ts';
import { applyTrust, isTrustApplied, publishTrust } from './webhook-trust.ts';
import { getCertificateExpiry, readTlsFiles, TlsFiles, type TlsMaterial } from '../tls/tls-files.ts';
import {
  buildCaBundle,
  decodeWebhookAuthorities,
  encodeWebhookAuthorities,
  issueWebhookCertificate,
  planAuthorities,
  renewAuthorities,
  type AuthorityPlan,
} from './webhook-ca.ts';

export interface WebhookOptions {
  readonly clock: GuardedClock;
  readonly log: Logger;
  readonly metrics: Pick<Metrics, 'admissionAnswered' | 'certificateReloaded'>;
  readonly installation: Pick<Installation, 'state'>;
  readonly config: KubernetesConfig;
  readonly trustDomain: string;
  readonly settings: InjectionSettings;
  readonly api: ApiClient;
  readonly bindingsFor: InjectionContext['bindingsFor'];
  readonly bindingsIn?: InjectionContext['bindingsIn'];
  /** Returns whether this replica is the elected leader. Only the leader publishes the webhook's CA bundle. */
  readonly isLeading: () => boolean;
  /** Resolves after the first attempt at leader election. */
  readonly firstElection: Promise<void>;
  readonly address: ListenAddress;
}

export interface RunningWebhook {
  /**
   * Returns whether the webhook has started serving and the API server trusts the webhook's CA. If the API server could
   * not be asked, it is assumed to trust the CA.
   */
  readonly isServing: () => boolean;
  /** Returns the webhook's port, or undefined until the webhook is listening. */
  readonly port: () => number | undefined;
  /** Returns the PEM certificate being served, or undefined until there is one. */
  readonly certificate: () => string | undefined;
  /** Checks immediately whether the webhook has a new TLS certificate to serve. */
  readonly reopenFiles: () => void;
  /** Makes every further response close its connection, so that the API server connects to another replica. */
  readonly stopKeepAlive: () => void;
  readonly stop: () => Promise<void>;
}

/** The interval between checks of the CAs, the certificate and the webhook configuration. */
const everyMilliseconds = 20_000;
const retryMilliseconds = 1000;
/** How long before its expiry the webhook's TLS certificate is renewed. The certificate is valid for one hour. */
const renewBeforeSeconds = 1800;
/**
 * The number of attempts to write the Secret with the webhook's CAs, which another replica may be writing at the same
 * time.
 */
const secretAttempts = 3;

export function runWebhook(options: WebhookOptions): RunningWebhook {
  const { config, clock, log, metrics } = options;
  let server: Server | undefined;
  let port: number | undefined;
  let served: TlsMaterial | undefined;
  let signedBy: string | undefined;
  let isServing = false;
  let isTrusted = true;
  let keepsAlive = true;
  const features = createClusterFeatures({
    api: options.api,
    restartInPlace: config.restartInPlace,
    monotonicSeconds: () => clock.monotonicSeconds(),
  });
  const files = config.webhook.tls === undefined ? undefined : new TlsFiles(config.webhook.tls, { at: filesSetting });

  async function serve(material: TlsMaterial): Promise<void> {
    if (server === undefined) {
      server = createWebhookListener({
        ...material,
        world: () => ({
          settings: options.settings,
          isInitialised: options.installation.state !== 'uninitialised',
          ...features.known,
          bindingsFor: options.bindingsFor,
          bindingsIn: options.bindingsIn,
        }),
        answered: (outcome, seconds) => metrics.admissionAnswered(outcome, seconds),
        timeouts: webhookTimeouts,
        log,
      });
      server.prependListener('request', (_request, response) => {
        if (!keepsAlive) response.setHeader('Connection', 'close');
      });
      try {
        port = await listen(server, options.address, { setting: 'listen.webhook', log });
      } catch (error) {
        server = undefined;
        throw error;
      }
    } else {
      server.setSecureContext({ minVersion: 'TLSv1.3', cert: material.certificate, key: material.key });
      metrics.certificateReloaded('ok');
    }
    served = material;
  }

  async function serveFiles(tlsFiles: TlsFiles, paths: NonNullable<KubernetesConfig['webhook']['tls']>): Promise<void> {
    const nowSeconds = clock.nowSeconds();
    const material =
      served === undefined ? readTlsFiles(paths, nowSeconds, filesSetting) : tlsFiles.changed(nowSeconds);
    if (material !== undefined) await serve(material);
  }

  /**
   * Serves a certificate from the webhook's own CA, and publishes the CA bundle if this replica is the leader.
   * @returns False only if the leader finds that the API server does not trust the CA yet.
   */
  async function serveOwn(): Promise<boolean> {
    const nowSeconds = clock.nowSeconds();
    const plan = await ensureAuthorities(options);
    const signing = plan.signing!;
    const leftSeconds = served === undefined ? 0 : getCertificateExpiry(served.certificate) - nowSeconds;
    // A certificate that has more than its lifetime left was issued before the clock was set back.
    const isDue = leftSeconds < renewBeforeSeconds || leftSeconds > workloadLifetimes.leafMaximum;
    if (isDue || signedBy !== signing.key.thumbprint) {
      const { service } = config.webhook;
      const hosts = [`${service}.${config.namespace}.svc`, `${service}.${config.namespace}.svc.cluster.local`];
      await serve(await issueWebhookCertificate({ signing, hosts, nowSeconds }));
      signedBy = signing.key.thumbprint;
    }
    if (!options.isLeading()) return true;
    const { configuration, publishCa } = config.webhook;
    const trust = { configuration, caBundle: buildCaBundle(plan.trusted) };
    if (publishCa) {
      await publishTrust(options.api, config.namespace, trust);
      return isTrustApplied(options.api, trust);
    }
    const changed = await applyTrust(options.api, trust);
    if (changed > 0) log.info({ entries: changed }, 'Wrote the CA bundle into the webhook configuration');
    return true;
  }

  async function refresh(): Promise<boolean> {
    if (files === undefined) return serveOwn();
    await serveFiles(files, config.webhook.tls!);
    return true;
  }

  async function tryToRefresh(): Promise<number> {
    // Do not wait for the detection of the cluster's features, because the webhook must start even while the API server
    // is unavailable. If the webhook meanwhile adds an unsupported field to a pod, the API server rejects that field.
    void features.refresh();
    const wasTrusted = isTrusted;
    // If `refresh` throws, assume that the API server trusts the webhook's CA, so that an API server outage does not
    // leave this replica unready.
    isTrusted = true;
    try {
      isTrusted = await refresh();
    } catch (error) {
      reportFailure(error);
    }
    if (wasTrusted && !isTrusted) log.warn(untrustedMessage);
    isServing ||= served !== undefined && isTrusted;
    // Retry quickly until the webhook works, because pods that request the agent cannot be created before then.
    return isServing && isTrusted ? everyMilliseconds : retryMilliseconds;
  }

  const first = options.firstElection.then(tryToRefresh);
  const stopRefreshing = repeat({
    everyMilliseconds: retryMilliseconds,
    run: async () => {
      await first;
      return tryToRefresh();
    },
    onError: reportFailure,
  });

  function reportFailure(error: unknown): void {
    // Count the failure in the reload metric only if the certificate comes from configured files. A certificate from
    // the webhook's own CA is renewed long before it expires, so one failed renewal is harmless.
    if (files !== undefined && served !== undefined) metrics.certificateReloaded('failed');
    log.error({ error, isServing: served !== undefined }, "Could not update the webhook's certificate or CA bundle");
  }

  return {
    isServing: () => isServing,
    port: () => port,
    certificate: () => served?.certificate,
    reopenFiles: () => stopRefreshing.runNow(),
    stopKeepAlive() {
      keepsAlive = false;
    },
    async stop() {
      await Promise.all([stopRefreshing(), first]);
      await server?.[Symbol.asyncDispose]();
    },
  };
}

const filesSetting = 'kubernetes.webhook';
const untrustedMessage =
  'The API server does not trust the webhook until the Deployment letterlock-webhook-ca has written its CA into the MutatingWebhookConfiguration';

/**
 * Reads the webhook's CAs from their Secret, and renews them if that is due.
 * @throws ApiError if a request fails.
 */
async function ensureAuthorities({ api, config, clock, trustDomain, log }: WebhookOptions): Promise<AuthorityPlan> {
  const place = { namespace: config.namespace, name: config.webhook.secret };
  for (let attempt = 0; attempt < secretAttempts; attempt += 1) {
    const before = await readSecret(api, place);
    const nowSeconds = clock.nowSeconds();
    const stored = decodeWebhookAuthorities(before?.data ?? {}, trustDomain);
    const isClockTrusted = clock.certainSeconds() !== undefined;
    const authorities = await renewAuthorities(stored, { trustDomain, nowSeconds, isClockTrusted });
    if (authorities === undefined) return planAuthorities(stored, nowSeconds);
    if (await writeSecret(api, place, encodeWebhookAuthorities(authorities), before)) {
      const fields = { authorities: authorities.length };
      if (isClockTrusted || stored.length === 0) log.info(fields, 'Created a CA for the webhook');
      else log.warn(fields, "Extended the webhook's CAs, because they were about to expire or had expired");
      return planAuthorities(authorities, nowSeconds);
    }
  }
  throw new Error("Could not update the webhook's Secret, because another writer changed it during every attempt");
}
