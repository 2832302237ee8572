/** Connects to the service and reads a SecretBinding from the cluster, for a command that works on its secrets. @module */
import type { BindingPlace } from '@letterlock/client';
import { isProblemError } from '@letterlock/protocol';
import type { BindingSpec } from '../binding-write/binding-object.ts';
import { lookUpBinding, type BindingLookup } from '../binding-write/look-up-binding.ts';
import { connect, type Connected } from '../connection/connect.ts';
import { readBindingIdentity } from '../connection/default-key.ts';
import { CommandError } from '../errors/exit-status.ts';
import { suggestKubectl } from '../errors/suggested-commands.ts';
import { createKubectl, type ClusterChoice, type Kubectl } from '../kubernetes/kubectl.ts';
import type { Context } from '../program/context.ts';
import { registerByBinding } from '../secrets/binding-names.ts';

/** The options of a command that choose the cluster, and that say who holds a binding's key. */
export interface BindingFlags extends ClusterChoice {
  readonly namespace?: string | undefined;
  readonly keyHeldBy?: string | undefined;
  readonly to?: readonly string[] | undefined;
  readonly trustWriter?: readonly string[] | undefined;
}

/** A connection to the service, with the cluster's view of one binding. Disposing of it closes the connection. */
export interface BindingSession extends Disposable {
  readonly context: Context;
  readonly connected: Connected;
  readonly kubectl: Kubectl;
  readonly flags: BindingFlags;
  readonly lookup: BindingLookup;
  /** The binding's spec, or undefined if the binding could not be read from the cluster. */
  readonly spec: BindingSpec | undefined;
}

/**
 * Connects to the service, reads the binding from the cluster, and registers the user's key if the binding lists it. A
 * refused registration is left for the command's own request to report, because only the command knows which list of
 * the binding the user must be on.
 */
export async function openBindingSession(
  context: Context,
  place: BindingPlace,
  flags: BindingFlags,
  kubectl: Kubectl = createKubectl(flags),
): Promise<BindingSession> {
  using stack = new DisposableStack();
  const identity = await readBindingIdentity(context);
  const looking = lookUpBinding(place, flags, context, kubectl);
  const connected = stack.use(await connect(context, identity, { cluster: flags }));
  const lookup = await context.progress('Reading the binding', looking);
  await context.progress('Connecting', registerByBinding(context, connected, place)).catch((error: unknown) => {
    if (!isProblemError(error) || error.code !== 'denied') throw error;
  });
  const spec = lookup.outcome === 'found' ? lookup.binding.spec : undefined;
  const owned = stack.move();
  return { context, connected, kubectl, flags, lookup, spec, [Symbol.dispose]: () => owned.dispose() };
}

/** Creates the error for a binding that the cluster does not have. */
export function createNoBindingError(action: string, { namespace, binding }: BindingPlace): CommandError {
  return new CommandError(
    'gone',
    `Cannot ${action}: there is no binding ${namespace}/${binding}`,
    `"${suggestKubectl(`-n ${namespace} get lsb`)}" lists the bindings`,
  );
}
