/**
 * SecretBindings as a command line names them, and their keepers and readers as this user knows them: by `--to`, from an earlier write, or from the binding as the
 * user's own kubectl shows it. The service is never asked who they are: it could name itself.
 * @module
 */
import type { BindingPlace, BindingSecretName, LeftOut } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import type { Connected } from './connect.ts';
import type { Context } from './context.ts';
import { CommandError, usage } from './exit-status.ts';
import { hasKubeconfig, kubectlOf, readPath, type ClusterChoice } from './kubernetes/kubectl.ts';
import type { Binding } from './kubernetes/objects.ts';
import { nextKeyset, registeredKeyset } from './next-keyset.ts';
import { nameAndId } from './people.ts';

/** Of a namespace, a binding, and a secret of it. */
const label = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

/** @param action - such as `write`. @throws usage */
export function parseBindingSecret(action: string, place: string, secret: string): BindingSecretName {
  const { namespace, binding } = parseBindingName(place);
  if (!label.test(secret))
    throw usage(
      `Cannot ${action}: need the name of a secret of the binding`,
      `"kubectl -n ${namespace} get lsb ${binding} -o yaml" lists them`,
    );
  return { namespace, binding, secret };
}

/** That the binding lists the key is evidence enough. */
export async function registerByBinding(
  context: Context,
  connected: Connected,
  { namespace: ns, binding: name }: BindingPlace,
): Promise<void> {
  if ((await registeredKeyset(context, connected)) !== undefined) return;
  const keyset = await nextKeyset(context, connected, undefined);
  await connected.client.register({ keyset, evidence: { t: 'binding', ns, name }, signal: context.signal });
}

/** @throws usage unless it is `namespace/name` */
export function parseBindingName(text: string): BindingPlace {
  const [namespace = '', binding = '', ...more] = text.split('/');
  if (label.test(namespace) && label.test(binding) && more.length === 0) return { namespace, binding };
  throw usage('Cannot use --binding: need NAMESPACE/NAME', 'write it as in --binding shop/orders-db');
}

/** Ids, and how they were learnt. */
export interface AcceptedHolders {
  readonly ids: readonly string[];
  readonly from: 'option' | 'earlier' | 'cluster';
}

/** @returns undefined where nobody is known, as for a binding whose key the service holds. @throws usage for a name that is not pinned */
export async function acceptedHolders(
  context: Context,
  { fingerprint }: { readonly fingerprint: string },
  place: BindingPlace,
  given: { readonly to: readonly string[] | undefined; readonly cluster: ClusterChoice },
): Promise<AcceptedHolders | undefined> {
  const { to, cluster } = given;
  if (to !== undefined)
    return { ids: [...new Set(to.map((name) => context.knownIdentities.resolve(name)))], from: 'option' };
  const earlier = context.knownBindings.of(fingerprint).get(nameOf(place));
  if (earlier !== undefined) return { ids: earlier, from: 'earlier' };
  const ids = await holdersInCluster(context, place, cluster);
  return ids === undefined ? undefined : { ids, from: 'cluster' };
}

const nameOf = ({ namespace, binding }: BindingPlace): string => `${namespace}/${binding}`;

/** Undefined also where the cluster does not tell: then it is for the user to name them. */
async function holdersInCluster(
  context: Context,
  { namespace, binding }: BindingPlace,
  cluster: ClusterChoice,
): Promise<readonly string[] | undefined> {
  if (!hasKubeconfig(cluster, context.environment)) return undefined;
  // One request: kubectl asks several times for what the cluster has before it gets an object by its kind.
  const path = `/apis/letterlock.dev/v1alpha1/namespaces/${namespace}/secretbindings/${binding}`;
  const reading = readPath(kubectlOf(cluster), path, '--request-timeout=3s').catch(() => undefined);
  const found = await context.progress('Reading the binding with kubectl', reading);
  const { keyHeldBy, keepers, recipients } = (found as Binding | undefined)?.spec ?? {};
  const holders = keyHeldBy === 'Pod' ? keepers : keyHeldBy === 'Reader' ? recipients : undefined;
  return holders?.map(({ thumbprint }) => thumbprint);
}

/** Says who cannot read what was written, and what to do about it. */
export function warnOfLeftOut(context: Context, place: BindingPlace, leftOut: readonly LeftOut[]): void {
  const { namespace, binding } = place;
  for (const { id, why } of leftOut) {
    const who = nameAndId(context, id);
    context.output.warn(
      {
        not_registered: `${who} cannot read this version: no such key is registered yet. Write again once it has run.`,
        not_listed: `${who} cannot read this version: the binding ${nameOf(place)} does not list this key any more.`,
        not_named: `${who} cannot read this version: the service names this key for ${nameOf(place)}, and you have not accepted it.`,
      }[why],
    );
  }
  if (leftOut.every(({ why }) => why === 'not_registered')) return;
  context.output.note(
    `Compare with "kubectl -n ${namespace} get lsb ${binding} -o yaml", or ask who manages it; then name all that are right with --to, which is kept for later.`,
  );
}

/** Why nothing could be encrypted to anybody; undefined for what has another reason. */
export function explainHolders(
  context: Context,
  { namespace, binding }: BindingPlace,
  accepted: AcceptedHolders | undefined,
  error: unknown,
): CommandError | undefined {
  const { reason, message } = error as { readonly reason?: unknown; readonly message: string };
  const look = `see "kubectl -n ${namespace} get lsb ${binding} -o yaml", or ask who manages it`;
  if (reason === 'key_held_by_service') {
    const next =
      accepted?.from === 'option'
        ? `leave out --to if the binding has keyHeldBy: Service, and tell who runs the service if it has not; ${look}`
        : accepted?.from === 'cluster'
          ? 'your kubectl shows others: choose its cluster with --context if it is another one, or tell who runs the service'
          : `when you wrote before, others did: tell who runs the service; if it is right, take ${namespace}/${binding} out of ${context.knownBindings.path}`;
    return new CommandError('integrity', message, next, error);
  }
  if (!isProblemError(error)) return undefined;
  const next = {
    holders_not_named: 'name them with --to, by their ids',
    once_needs_pod: 'stay until there is one, with --wait-for-pods',
    holders_absent: `start "letterlock keep --binding ${namespace}/${binding}", or have a reader run "letterlock secret read NAME --binding ${namespace}/${binding}", then write again`,
    holders_not_listed: `${look}; then name those that are right with --to`,
  }[String(reason)];
  return next === undefined ? undefined : new CommandError('usage', message, next, error);
}
