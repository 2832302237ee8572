/** Describes the binding, the pod and the secrets that are the victims of the lies. @module */
import { podSpec } from '../run/workloads.ts';
import { isRecipientScenario, type Scenario } from './messages.ts';

export interface BindingOptions {
  readonly scenario: Scenario | 'update';
  readonly keeperId: string;
  readonly writerId: string;
  readonly keyHeldBy?: 'Pod' | 'Service';
}

export function createBinding(namespace: string, name: string, options: BindingOptions) {
  const { scenario, keeperId, writerId, keyHeldBy = 'Pod' } = options;
  const isOnce = scenario === 'once';
  const factor = { podWrite: 'Sidecar', tokenWrite: 'Token' }[scenario as string];
  const files = [{ path: 'db/password', key: 'password', perms: '0440' }];
  return {
    apiVersion: 'letterlock.dev/v1alpha1',
    kind: 'SecretBinding',
    metadata: { name, namespace },
    spec: {
      keyHeldBy,
      ...(isOnce || keyHeldBy === 'Service' ? {} : { keepers: [{ name: 'keeper', thumbprint: keeperId }] }),
      ...(isRecipientScenario(scenario) ? { recipients: [{ name: 'writer', thumbprint: writerId }] } : {}),
      workload: { serviceAccountNames: ['orders'], podSelector: { matchLabels: { binding: name } } },
      secrets: [{ name: 'db', keys: ['username', 'password'], files, ...(isOnce ? { opens: 'Once' } : {}) }],
      writers: {
        identities: [{ name: 'writer', thumbprint: writerId, secrets: ['*'] }],
        ...(factor === undefined ? {} : { serviceAccounts: [{ namespace, name: 'orders', secrets: ['db'], factor }] }),
      },
      ...(scenario === 'restart' ? { delivery: { onUpdate: { action: 'Restart' } } } : {}),
    },
  };
}

/** Returns the annotations of a pod that writes. */
export const writerAnnotations = (keeperId: string): Record<string, string> => ({
  'letterlock.dev/writer': 'true',
  'letterlock.dev/keepers': keeperId,
});

/** Returns the annotations that make the webhook add everything that it can add. */
export const featureAnnotations = (binding: string, keeperId: string): Record<string, string> => ({
  ...writerAnnotations(keeperId),
  'letterlock.dev/env-PASSWORD': `${binding}/db#password`,
});

/** Returns whether a webhook lie needs a pod with `featureAnnotations`, rather than one with a derived keeper list. */
export const needsFeatures = (lieName: string): boolean => /^pod\.(app\.|volumes\.|delivery\.env)/.test(lieName);

export function createTemplate(image: string, binding: string, annotations: object = {}, command?: readonly string[]) {
  return {
    metadata: { labels: { binding }, annotations: { 'letterlock.dev/inject': 'true', ...annotations } },
    spec: podSpec(image, 'orders', command),
  };
}

/** Creates a password in the form that the liar recognises wherever it appears. */
export const createPassword = (binding: string, serial: number): string => `genuine-${binding}-${serial}`;

/**
 * Checks the successive states of a pod's files, each as `<path> <mode> <content>` for every file.
 * @returns A description of the first state that is forged or older than the one before it.
 */
export function findWrongFiles(binding: string, states: readonly string[]): string | undefined {
  let newest = 0;
  for (const state of states) {
    const serial = new RegExp(`^db/password 440 genuine-${binding}-(\\d+)$`).exec(state)?.[1];
    if (serial === undefined) return `forged: ${state}`;
    if (Number(serial) < newest) return `rolled back: ${state}`;
    newest = Number(serial);
  }
  return undefined;
}
