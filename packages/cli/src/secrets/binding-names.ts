/** Parses the names of SecretBindings on the command line, and registers an identity that a binding lists. @module */
import type { BindingPlace, BindingSecretName } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import type { Connected } from '../connection/connect.ts';
import type { Context } from '../program/context.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { buildKeysetAfter, fetchRegisteredKeyset } from '../identities/next-keyset.ts';
import { isDnsLabel, resolveNamespace, type NamespaceChoice } from '../kubernetes/namespace.ts';

export { isDnsLabel };

/**
 * Resolves `NAMESPACE/NAME`, or a `NAME` in the namespace of `-n` or of the kubeconfig context.
 * @param choice - The command's options. A namespace from the context is stored in them, as if the user had given `-n`,
 * so that `connect` chooses the service in that context's cluster and not a remembered address.
 * @param option - The option or argument that holds the text, for the error message.
 * @throws A usage error if the text is invalid, or if it names a different namespace from `-n`.
 */
export async function resolveBindingPlace(
  text: string,
  choice: NamespaceChoice,
  option = '--binding',
): Promise<BindingPlace> {
  const parts = text.split('/');
  if (parts.length > 2 || !parts.every((part) => isDnsLabel(part)))
    throw createUsageError(
      `Cannot use ${option}: expected NAMESPACE/NAME, or NAME with -n NAMESPACE`,
      'for example: shop/orders-db',
    );
  const [first = '', binding] = parts;
  if (binding === undefined) {
    const namespace = await resolveNamespace(choice);
    Object.assign(choice, { namespace });
    return { namespace, binding: first };
  }
  if (choice.namespace === undefined || choice.namespace === first) return { namespace: first, binding };
  throw createUsageError(`Cannot use ${option}: it names a different namespace from -n`, 'leave out one of them');
}

/** Resolves `--binding` as `resolveBindingPlace` does, and checks the name of one of the binding's secrets. */
export async function resolveBindingSecret(
  action: string,
  text: string,
  secret: string,
  choice: NamespaceChoice,
): Promise<BindingSecretName> {
  const { namespace, binding } = await resolveBindingPlace(text, choice);
  return parseBindingSecret(action, `${namespace}/${binding}`, secret);
}

/**
 * Parses the value of `--binding` and the name of one of the binding's secrets.
 * @param action - The verb to use in the error message, such as `write` in "Cannot write".
 */
export function parseBindingSecret(action: string, place: string, secret: string): BindingSecretName {
  const { namespace, binding } = parseBindingName(place);
  if (!isDnsLabel(secret))
    throw createUsageError(
      `Cannot ${action}: expected the name of a secret that the binding defines`,
      `"kubectl -n ${namespace} get lsb ${binding} -o yaml" lists them`,
    );
  return { namespace, binding, secret };
}

/**
 * Registers the user's identity with the service, unless it is already registered. An admin need not admit the identity
 * first, because the service accepts any identity that the SecretBinding lists.
 */
export async function registerByBinding(
  context: Context,
  connected: Connected,
  { namespace: ns, binding: name }: BindingPlace,
): Promise<void> {
  const registered = await fetchRegisteredKeyset(context, connected).catch((error: unknown) => {
    // After many requests with an unknown key, the service reports `rate` instead of `bad_proof`. It still accepts a
    // valid registration, so a keeper that has waited for its binding need not wait for the limit too.
    if (isProblemError(error) && error.code === 'rate') return undefined;
    throw error;
  });
  if (registered !== undefined) return;
  const keyset = await buildKeysetAfter(context, connected, undefined, undefined);
  await connected.client.register({ keyset, evidence: { t: 'binding', ns, name }, signal: context.signal });
}

/** Parses `namespace/name`, and throws a usage error for anything else. */
export function parseBindingName(text: string): BindingPlace {
  const [namespace = '', binding = '', ...more] = text.split('/');
  if (isDnsLabel(namespace) && isDnsLabel(binding) && more.length === 0) return { namespace, binding };
  throw createUsageError('Cannot use --binding: expected NAMESPACE/NAME', 'for example: --binding shop/orders-db');
}
