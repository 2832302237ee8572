/** Builds the SecretBinding that `create secret` and `import secret` create. @module */
import { asFields, asItems, kubernetesGroup } from '@letterlock/protocol';

/** An identity as a binding lists it. */
export interface ListedIdentity {
  readonly name: string;
  readonly thumbprint: string;
}

export interface AsSecret {
  readonly name: string;
  readonly publish?: true;
  readonly type?: string;
  readonly labels?: Readonly<Record<string, string>>;
}

/** A binding with one secret, whose key the service holds. */
export interface WantedBinding {
  readonly namespace: string;
  readonly binding: string;
  readonly secret: string;
  readonly keys: readonly string[];
  /** The list may be empty only if the secret is published. */
  readonly serviceAccounts: readonly string[];
  readonly asSecret: AsSecret | undefined;
  readonly writers: readonly ListedIdentity[];
  readonly recipients: readonly ListedIdentity[];
  readonly annotations?: Readonly<Record<string, string>>;
}

export interface BindingManifest {
  readonly apiVersion: string;
  readonly kind: 'SecretBinding';
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly spec: object;
}

/** The resource name that kubectl prints and accepts. */
export const bindingResource = `secretbinding.${kubernetesGroup}`;

const incompleteKey = `${kubernetesGroup}/incomplete`;
/** No pod can both have and lack a label, so this selector matches none. */
const noPods = {
  matchExpressions: [
    { key: incompleteKey, operator: 'Exists' },
    { key: incompleteKey, operator: 'DoesNotExist' },
  ],
};
/** The CRD requires a ServiceAccount in a binding that does not publish its secret yet. */
const placeholderAccount = 'letterlock-incomplete';

/** Builds the finished binding. It contains no value, so it can be committed. */
export function buildManifest(wanted: WantedBinding): BindingManifest {
  const { namespace, binding, secret, keys, serviceAccounts, asSecret, writers, recipients, annotations } = wanted;
  return {
    apiVersion: `${kubernetesGroup}/v1alpha1`,
    kind: 'SecretBinding',
    metadata: { name: binding, namespace, ...(annotations === undefined ? {} : { annotations }) },
    spec: {
      ...(serviceAccounts.length === 0 ? {} : { workload: { serviceAccountNames: serviceAccounts } }),
      secrets: [{ name: secret, keys: keys.toSorted(), ...(asSecret === undefined ? {} : { asSecret }) }],
      writers: { identities: writers.map((writer) => ({ ...writer, secrets: ['*'] })) },
      ...(recipients.length === 0 ? {} : { recipients }),
    },
  };
}

/**
 * Builds the form in which a binding is first created. Its writers can write, but it selects no pod, has no recipients
 * and publishes nothing. No pod therefore waits for a value that is not written yet, and nobody receives the retained
 * values of a deleted binding with the same name.
 */
export function buildIncompleteManifest(wanted: WantedBinding): BindingManifest {
  const manifest = buildManifest({ ...wanted, asSecret: undefined, recipients: [] });
  const serviceAccountNames = listIncompleteAccounts(wanted);
  return { ...manifest, spec: { ...manifest.spec, workload: { serviceAccountNames, podSelector: noPods } } };
}

/** Returns the ServiceAccounts that the incomplete form lists, for which the first value is written. */
export function listIncompleteAccounts({ serviceAccounts }: WantedBinding): readonly string[] {
  return serviceAccounts.length === 0 ? [placeholderAccount] : serviceAccounts;
}

/** Checks whether a binding still has the form of `buildIncompleteManifest`, because a command was interrupted. */
export function isIncomplete(binding: { readonly spec?: unknown }): boolean {
  const { podSelector } = asFields(asFields(binding.spec)['workload']);
  return asItems(asFields(podSelector)['matchExpressions']).some(({ key }) => key === incompleteKey);
}
