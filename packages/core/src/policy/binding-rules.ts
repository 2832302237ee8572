/**
 * Decides access to the reserved paths `k8s/<namespace>/<binding>/<secret>`. Access depends only on the SecretBinding
 * that is currently in the cluster. Grants have no effect on these paths.
 * @mutated
 * @module
 */
import { readBindingPath, formatWorkloadSelector, type BindingPath } from '@letterlock/protocol';
import type { Caller } from '../proof/proven.ts';
import { findIdentityWriter, isHolder, isRecipient, type LiveBinding, type LiveBindings } from './live-binding.ts';
import { isPublished, isPublisher } from './publisher-rules.ts';
import type { Refusal, PolicyContext } from './world.ts';

/** The kinds of access that a caller can request to a binding's secret. */
export type BindingAccess = 'read' | 'write' | 'wrap' | 'list' | 'pass';

interface Attempt {
  readonly caller: Caller;
  readonly parsedPath: BindingPath;
  readonly binding: LiveBinding;
  readonly nowSeconds: number;
}

/** Returns the reason for refusing the access, or undefined if it is allowed. */
function findViolation(access: BindingAccess, attempt: Attempt): string | undefined {
  const { caller, parsedPath, binding } = attempt;
  if (access === 'pass') {
    const isKeeper = caller.workload === undefined && binding.keyHeldBy === 'Pod' && isHolder(binding, caller.id);
    return isKeeper ? undefined : 'keeper_not_listed';
  }
  const secret = binding.secrets.find(({ name }) => name === parsedPath.secret);
  if (parsedPath.secret !== undefined && secret === undefined) return 'secret_not_in_binding';
  if (access === 'read') return isReader(attempt) ? undefined : 'binding_selects_not';
  // Both the readers and the writers of a binding may see the names and versions of its secrets.
  if (access === 'list') return isReader(attempt) ? undefined : findWriterViolation(attempt);
  if (secret?.opens !== (access === 'wrap' ? 'Once' : 'Unlimited')) return 'opens_differs';
  // A one-time secret must be addressed to the pods of a single ServiceAccount.
  if (access === 'wrap' && binding.serviceAccountNames.length !== 1) return 'once_for_several';
  // A pod that writes needs two factors: the agent's certificate and the application's ServiceAccount token.
  return findWriterViolation(attempt) ?? (caller.factor === 'svid' ? 'second_factor_missing' : undefined);
}

/**
 * Checks whether the caller may read the binding's secrets. A caller that is not a pod must be one of the binding's
 * keepers or recipients. A pod must authenticate with its agent's certificate, and the binding must select the pod. The
 * ServiceAccount is the security boundary; the pod selector only narrows the selection.
 */
function isReader({ caller: { id, workload }, binding }: Attempt): boolean {
  if (workload === undefined) return isHolder(binding, id) || isRecipient(binding, id);
  return workload.by === 'svid' && isSelected(binding, workload);
}

function findWriterViolation({ caller, binding, parsedPath, nowSeconds }: Attempt): string | undefined {
  const { workload } = caller;
  const covers = (secrets: readonly string[]): boolean =>
    parsedPath.secret === undefined || secrets.includes('*') || secrets.includes(parsedPath.secret);
  if (workload === undefined) {
    const entry = findIdentityWriter(binding, caller.id, nowSeconds);
    return entry !== undefined && covers(entry.secrets) ? undefined : 'writer_not_listed';
  }
  const entry = binding.writers.serviceAccounts.find(
    ({ namespace, name, secrets }) => namespace === workload.ns && name === workload.sa && covers(secrets),
  );
  if (entry === undefined) return 'writer_not_listed';
  return workload.by === 'token' && entry.factor !== 'Token' ? 'sidecar_required' : undefined;
}

/**
 * Returns why a binding refuses access to a path, or undefined if access is allowed. A refused read gets the code
 * `not_found`, which hides whether the secret exists.
 */
export function findBindingRefusal(
  access: BindingAccess,
  caller: Caller,
  path: string,
  { bindings, nowSeconds }: Pick<PolicyContext, 'bindings' | 'nowSeconds'>,
): Refusal | undefined {
  const code = access === 'read' ? 'not_found' : 'denied';
  const parsedPath = readBindingPath(path);
  const needsSecret = access !== 'list' && access !== 'pass';
  if (parsedPath === undefined || (needsSecret && parsedPath.secret === undefined))
    return { code, reason: 'binding_path' };
  if (bindings === undefined) return { code, reason: 'no_binding' };
  if (!bindings.isCurrent()) return { code: 'unavailable', reason: 'watch_down' };
  const binding = bindings.findBinding(parsedPath.namespace, parsedPath.binding);
  if (binding === undefined) return { code, reason: 'no_binding' };
  if (access === 'read' && isPublisher(caller, bindings)) {
    return isPublished(path, bindings) ? undefined : { code, reason: 'not_published' };
  }
  const reason = findViolation(access, { caller, parsedPath, binding, nowSeconds });
  return reason === undefined ? undefined : { code, reason };
}

/**
 * Returns a live binding, or undefined if it does not exist or the cached bindings may be outdated.
 * @param bindingName - The binding's `<namespace>/<name>`.
 */
export function findCurrentBinding(bindingName: string, bindings: LiveBindings | undefined): LiveBinding | undefined {
  const [namespace = '', name = ''] = bindingName.split('/');
  return bindings?.isCurrent() === true ? bindings.findBinding(namespace, name) : undefined;
}

/**
 * Returns the name under which a binding's envelopes list the calling pod as a recipient, which is the SPIFFE id of the
 * pod's ServiceAccount. Returns undefined if the binding does not select the pod.
 * @param bindingName - The `<namespace>/<name>` from the envelope's header.
 */
export function findRecipientName(
  caller: Caller,
  bindingName: string,
  bindings: LiveBindings | undefined,
): string | undefined {
  const { workload } = caller;
  const binding = findCurrentBinding(bindingName, bindings);
  if (workload?.by !== 'svid' || binding === undefined) return undefined;
  return isSelected(binding, workload) ? formatWorkloadSelector(workload) : undefined;
}

/**
 * Returns the ids of the keepers or readers to whose keys a binding's secrets are encrypted. Returns undefined if the
 * service itself holds the key that decrypts those secrets.
 * @param bindingName - The binding's `<namespace>/<name>`.
 */
export function listKeyHolders(bindingName: string, bindings: LiveBindings | undefined): readonly string[] | undefined {
  const [namespace = '', name = ''] = bindingName.split('/');
  const binding = bindings?.findBinding(namespace, name);
  if (binding === undefined || binding.keyHeldBy === 'Service') return undefined;
  return [...(binding.holders ?? []), ...(binding.recipients ?? [])].map(({ thumbprint }) => thumbprint);
}

function isSelected(binding: LiveBinding, workload: NonNullable<Caller['workload']>): boolean {
  return (
    binding.keyHeldBy !== 'Reader' &&
    workload.ns === binding.namespace &&
    binding.serviceAccountNames.includes(workload.sa) &&
    binding.selectsPod(workload.pod)
  );
}
