/**
 * Checks periodically that the chart's admission policies work, by sending each one a request that it must reject. The
 * probes need no permissions beyond those that the server already has. See docs/adr/0014-trying-the-guards.md.
 * @module
 */
import { audiencePrefixes } from '@letterlock/protocol';
import type { Logger } from 'pino';
import { hasStatus, buildApiPath, type ApiClient, type ApiRequest } from '../../kube/api-client.ts';
import { getField } from '../../kube/kubernetes-object.ts';
import { repeat } from '../../process/background.ts';

export interface PolicyProbeOptions {
  readonly api: ApiClient;
  readonly namespace: string;
  /** The name of this replica's pod. */
  readonly pod: string;
  readonly trustDomain: string;
  readonly log: Logger;
}

/**
 * Maps each policy's name to whether the policy allowed a request that it must reject. Inconclusive probes are omitted.
 */
export type ProbeResults = ReadonlyMap<string, boolean>;

const probedPolicies = ['token', 'boot-token', 'server-token', 'server-secrets'] as const;

/** The HTTP status with which a ValidatingAdmissionPolicy rejects a request. */
const rejectedStatus = 422;

/**
 * Tests each admission policy in turn, by sending a request that the policy must reject.
 * @throws ApiError if this replica's pod cannot be read.
 */
export async function probePolicies(options: PolicyProbeOptions): Promise<ProbeResults> {
  const { api, namespace, log } = options;
  const path = buildApiPath({ apiVersion: 'v1', resource: 'pods', namespace, name: options.pod });
  const serviceAccount = String(getField(await api.send({ method: 'GET', path }), 'spec', 'serviceAccountName'));
  const outcomes = new Map<string, boolean>();
  for (const [guard, request] of Object.entries(buildProbeRequests(options, serviceAccount))) {
    try {
      await api.send(request);
      outcomes.set(guard, true);
      log.error({ guard: `letterlock-${guard}` }, 'An admission policy allowed a request that it must reject');
    } catch (error) {
      if (hasStatus(error, rejectedStatus)) outcomes.set(guard, false);
      else log.warn({ guard: `letterlock-${guard}`, error }, 'Could not test whether an admission policy is enforced');
    }
  }
  return outcomes;
}

/**
 * Builds, for each admission policy, a request that the policy must reject. Some of these requests ask for a
 * ServiceAccount token. If a policy wrongly allows such a request, the token is harmless: it is discarded, and it is
 * not bound to a pod, so it cannot be used to enrol an agent or to have a replica unsealed.
 */
function buildProbeRequests(
  { namespace, trustDomain }: PolicyProbeOptions,
  serviceAccount: string,
): Readonly<Record<(typeof probedPolicies)[number], ApiRequest>> {
  const account = { apiVersion: 'v1', resource: 'serviceaccounts', namespace, name: serviceAccount };
  const buildTokenRequest = (audience: string): ApiRequest => ({
    method: 'POST',
    path: buildApiPath({ ...account, subresource: 'token' }),
    body: {
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenRequest',
      spec: { audiences: [audience], expirationSeconds: 600 },
    },
  });
  return {
    token: buildTokenRequest(`${audiencePrefixes.enrol}${trustDomain}`),
    'boot-token': buildTokenRequest(`${audiencePrefixes.boot}${trustDomain}:none`),
    'server-token': buildTokenRequest('letterlock-guard-trial'),
    'server-secrets': {
      method: 'POST',
      path: buildApiPath({ apiVersion: 'v1', resource: 'secrets', namespace }),
      query: { dryRun: 'All' },
      body: {
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: {
          generateName: 'letterlock-guard-trial-',
          annotations: { 'kubernetes.io/service-account.name': serviceAccount },
        },
        type: 'kubernetes.io/service-account-token',
      },
    },
  };
}

export interface RunningPolicyProbes {
  /**
   * Returns the results of the last test of the admission policies. The results are empty unless this replica is the
   * leader.
   */
  readonly outcomes: () => ProbeResults;
  readonly stop: () => Promise<void>;
}

const leaderCheckMilliseconds = 3000;
/**
 * The normal interval between tests of the admission policies. It is long, because each test adds rejected requests to
 * the API server's audit log.
 */
const probeIntervalMilliseconds = 600_000;
/**
 * The interval until the admission policies are tested again after a failed or inconclusive test. It is shorter than
 * the normal interval, so that an operator soon sees whether a fix worked.
 */
const retryIntervalMilliseconds = 60_000;

/**
 * Starts probing the admission policies periodically while this replica is the leader.
 * @param probeAll - Probes every policy once, as `probePolicies` does.
 */
export function runPolicyProbes(
  probeAll: () => Promise<ProbeResults>,
  isLeading: () => boolean,
  log: Logger,
): RunningPolicyProbes {
  let outcomes: ProbeResults = new Map();
  let dueMilliseconds = 0;
  const stop = repeat({
    everyMilliseconds: leaderCheckMilliseconds,
    async run() {
      if (!isLeading()) {
        outcomes = new Map();
        dueMilliseconds = 0;
      }
      if (!isLeading() || performance.now() < dueMilliseconds) return;
      dueMilliseconds = performance.now() + retryIntervalMilliseconds;
      outcomes = await probeAll();
      const areAllEnforced = probedPolicies.every((policy) => outcomes.get(policy) === false);
      if (areAllEnforced) dueMilliseconds = performance.now() + probeIntervalMilliseconds;
    },
    onError: (error) => log.warn({ error }, 'Could not test whether the admission policies are enforced'),
  });
  return { outcomes: () => (isLeading() ? outcomes : new Map()), stop };
}
