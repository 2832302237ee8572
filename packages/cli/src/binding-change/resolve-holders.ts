/**
 * Decides, for a change that carries stored values into a new version, who holds the binding's key and whose versions
 * may be carried over. Both come from the cluster or from options. A compromised service could otherwise name itself as
 * the holder, or have its own value signed by the user.
 * @module
 */
import type { BindingSecretName } from '@letterlock/client';
import type { KeyHolder } from '@letterlock/protocol';
import { listsWriter, type BindingSpec } from '../binding-write/binding-object.ts';
import {
  chooseHolders,
  parseKeyHeldBy,
  requireStatedHolder,
  type ChosenHolders,
} from '../binding-write/choose-holders.ts';
import { createUsageError } from '../errors/exit-status.ts';
import { suggest, suggestKubectl } from '../errors/suggested-commands.ts';
import type { OptionSpecs } from '../program/command.ts';
import { createNoBindingError, type BindingSession } from './session.ts';
import { suggestEdit } from './suggest-patch.ts';

/** The options that say who holds a binding's key, and whose versions the user trusts. */
export const holderOptions = {
  '--key-held-by <holder>':
    "who you expect to hold the decryption key (Service, Pod or Reader); default: the binding's keyHeldBy, as kubectl returns it",
  '--to <name...>':
    'with keyHeldBy: Pod or Reader: all keepers and recipients to encrypt to; default: those that can already decrypt the stored values',
  '--trust-writer <name...>':
    'with keyHeldBy: Pod or Reader: also carry over values that these identities wrote; default: only you and the identities that the binding lists as writers',
} as const satisfies OptionSpecs;

export interface ResolvedHolders {
  /** The options for the SDK's methods that change a binding's secret. */
  readonly options: {
    readonly keyHeldBy: KeyHolder;
    readonly to?: readonly string[];
    readonly alsoTo?: readonly string[] | undefined;
    readonly listedKeys?: readonly string[] | undefined;
    readonly isWriterAllowed?: (writerId: string) => boolean;
  };
  readonly chosen: ChosenHolders;
  /** Returns the id of the writer that `isWriterAllowed` last refused, if any. */
  readonly findRefusedWriter: () => string | undefined;
}

/**
 * Resolves `keyHeldBy`, the keepers and recipients, and the accepted writers for a change to one secret. Prints any
 * warnings about the choice.
 * @param source - For a copy, the secret whose version is carried over, with the spec of its binding.
 * @throws CommandError if the secret cannot be changed, or if nothing but the service says who holds the key.
 */
export function resolveHolders(
  session: BindingSession,
  place: BindingSecretName,
  source: { readonly secret: string; readonly spec: BindingSpec | undefined } = { ...place, spec: session.spec },
): ResolvedHolders {
  const { context, connected, flags, lookup, spec } = session;
  const name = `${place.namespace}/${place.binding}`;
  const stated = parseKeyHeldBy(flags);
  if (lookup.outcome === 'not-found' && stated === undefined) throw createNoBindingError('change the secret', place);
  if (spec !== undefined) {
    requireVersionedSecret(place, spec);
    requireStatedHolder(place, stated, spec.keyHeldBy);
  }
  const resolveNames = (names: readonly string[]) => [
    ...new Set(names.map((each) => context.knownIdentities.resolve(each))),
  ];
  const named = flags.to && resolveNames(flags.to);
  const remembered = context.knownBindings.forService(connected.fingerprint).get(name);
  const chosen = chooseHolders({ place, named, stated, remembered, lookup, waitsForPods: false });
  const keyHeldBy = chosen.keyHeldBy ?? spec?.keyHeldBy;
  if (keyHeldBy === undefined)
    throw createUsageError(
      `Cannot establish who holds the key of ${name}: kubectl cannot read the binding, and the service is not trusted to say`,
      `give the binding's keyHeldBy with --key-held-by, or check "${suggestKubectl(`-n ${place.namespace} get lsb ${place.binding}`)}"`,
    );
  if (keyHeldBy === 'Service' && chosen.ids !== undefined)
    throw createUsageError(
      `Cannot encrypt to keepers or readers: ${name} has keyHeldBy: Service in the cluster`,
      named === undefined
        ? 'keepers or readers held its key at your previous write: check --context, or give "--key-held-by Service" if the binding was recreated'
        : 'leave out --to',
    );
  for (const warning of chosen.warnings ?? []) context.output.warn(warning);
  if (keyHeldBy === 'Service') return { options: { keyHeldBy }, chosen, findRefusedWriter: () => undefined };
  const trusted = [connected.identity.id, ...resolveNames(flags.trustWriter ?? [])];
  const listedKeys = spec?.secrets?.find((each) => each.name === place.secret)?.keys;
  let refused: string | undefined;
  const isWriterAllowed = (id: string): boolean => {
    const isAllowed =
      trusted.includes(id) || (source.spec !== undefined && listsWriter(source.spec, source.secret, id));
    refused = isAllowed ? undefined : id;
    return isAllowed;
  };
  return {
    options: { keyHeldBy, to: chosen.ids ?? [], alsoTo: named, listedKeys, isWriterAllowed },
    chosen,
    findRefusedWriter: () => refused,
  };
}

/** Throws a usage error unless the binding has the secret, and the secret has versions. */
export function requireVersionedSecret(place: BindingSecretName, { secrets = [] }: BindingSpec): void {
  const { namespace, binding, secret } = place;
  const found = secrets.find(({ name }) => name === secret);
  if (found === undefined)
    throw createUsageError(
      `Cannot find the secret: ${namespace}/${binding} has only ${secrets.map(({ name }) => name).join(', ')}`,
      `correct the name, or add the secret with "${suggestEdit(place)}"`,
    );
  if (found.opens === 'Once')
    throw createUsageError(
      `Cannot use ${secret} of ${namespace}/${binding}: it is a one-time secret (opens: Once), which has no stored versions`,
      `write a new value with "${suggest(`secret write ${secret} --binding ${namespace}/${binding}`)}"`,
    );
}
