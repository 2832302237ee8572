/** Writes a secret of a SecretBinding for `letterlock secret write --binding`. @module */
import { createIdentity, type BindingSecretName, type WrittenBindingSecret } from '@letterlock/client';
import { isProblemError, limits, type KeyHolder } from '@letterlock/protocol';
import { noteTransient, runOrWarn } from '../errors/after-success.ts';
import { registerByBinding } from '../secrets/binding-names.ts';
import { connect, type Connected } from '../connection/connect.ts';
import { readBindingIdentity } from '../connection/default-key.ts';
import type { Context } from '../program/context.ts';
import { CommandError, explainProblem } from '../errors/exit-status.ts';
import { suggest } from '../errors/suggested-commands.ts';
import { readTextFile } from '../files/read-file.ts';
import { chooseWitness, type WitnessChoice } from '../keeper/choose-witness.ts';
import { keepBindings } from '../keeper/keep-bindings.ts';
import { formatRecipient } from '../identities/other-identities.ts';
import { explainSecretRefusal } from '../wraps/refusals.ts';
import { eraseValues, readSecretValues } from '../secrets/secret-values.ts';
import { formatDuration, formatTime } from '../terminal/time-text.ts';
import { suggestWriter } from '../binding-change/suggest-patch.ts';
import { listsWriter, type BindingSpec } from './binding-object.ts';
import { chooseHolders, parseKeyHeldBy, type ChosenHolders } from './choose-holders.ts';
import { explainHolders, warnOfLeftOut, warnOfStoppedKeepers } from './explain-holders.ts';
import { lookUpBinding, type BindingLookup } from './look-up-binding.ts';
import { warnOfVariables } from './warn-of-variables.ts';
import { waitForPod } from './wait-for-pod.ts';

type BindingWriteOptions = WitnessChoice &
  Parameters<typeof readSecretValues>[1] & {
    readonly namespace: string | undefined;
    readonly to: readonly string[] | undefined;
    readonly keyHeldBy: string | undefined;
    readonly writerToken: string | undefined;
    readonly waitForPods: boolean;
    readonly agentImage: readonly string[] | undefined;
  };

/**
 * Writes a secret of a binding. The writer authenticates with an identity key that the binding lists or, if the binding
 * allows `factor: Token`, with a pod's ServiceAccount token.
 */
export async function writeToBinding(
  context: Context,
  place: BindingSecretName,
  options: BindingWriteOptions,
  ver: number | undefined,
): Promise<void> {
  const { writerToken } = options;
  const { output, signal } = context;
  const stated = parseKeyHeldBy(options);
  const named = options.to && [...new Set(options.to.map((name) => context.knownIdentities.resolve(name)))];
  const values = await readSecretValues(context, options);
  try {
    const token =
      writerToken === undefined ? undefined : readTextFile(writerToken, limits.tokenBytes, 'the token').trim();
    const own = token === undefined ? await readBindingIdentity(context) : createIdentity();
    using connected = await connect(context, own, { cluster: options });
    const { client, identity } = connected;
    const explain = async (error: unknown): Promise<unknown> => {
      const id = token === undefined ? identity.id : undefined;
      // The command that adds a writer depends on the entries that the binding already has.
      const isUnlisted = id !== undefined && isProblemError(error) && error.code === 'denied';
      const lookup = isUnlisted ? await lookUpBinding(place, options, context) : undefined;
      const spec = lookup?.outcome === 'found' ? lookup.binding.spec : undefined;
      return explainWriting(context, place, { id, spec }, error);
    };
    const witness = options.waitForPods ? await chooseWitness(context, options, options.agentImage) : undefined;
    const registering: Promise<unknown> =
      token === undefined
        ? registerByBinding(context, connected, place)
        : client.registerTokenWriter(token, { signal });
    await context.progress('Connecting', registering).catch(async (error: unknown) => {
      throw await explain(error);
    });
    const holders = await establishHolders(context, connected, place, { ...options, named, stated });
    const store = async (): Promise<WrittenBindingSecret> => {
      const target = witness && (await waitForPod({ place, writerId: identity.id, client, witness, output, signal }));
      const { ids: to, keyHeldBy } = holders;
      return client.writeBindingSecret({ ...place, ...target, to, keyHeldBy, values, ver, signal });
    };
    const written = await context.progress('Storing', store()).catch(async (error: unknown) => {
      throw explainHolders(place, holders, error) ?? (await explain(error));
    });
    showWritten(context, place, written, [...values.keys()]);
    warnOfLeftOut(context, place, written.leftOut);
    if (written.mayBecomeVariables === true) warnOfVariables(context, values);
    // Skip the warning about stopped keepers if this command is about to run as a keeper itself (--wait-for-pods).
    const willKeep = witness !== undefined && written.recipients.includes(identity.id);
    if (written.isKeeperRunning === false && !willKeep) warnOfStoppedKeepers(context, place);
    // Record the keepers or readers of this write for later writes. Skip this step in a pod that writes with its
    // ServiceAccount token, because such a pod has no persistent folder.
    if (token === undefined) runOrWarn(context, () => rememberHolders(context, connected, place, holders));
    noteTransient(context, client);
    eraseValues(values);
    if (witness !== undefined && !written.opensOnce)
      await keepBindings(context, connected, { places: [place], witness });
  } finally {
    eraseValues(values);
  }
}

/**
 * Chooses whose keys a binding's secret is encrypted to: the service's key, or the keys of the binding's keepers or
 * readers. The choice depends on the options, this user's previous write and the binding in the cluster. Prints any
 * warnings before the secret is written.
 */
async function establishHolders(
  context: Context,
  { fingerprint }: Connected,
  place: BindingSecretName,
  options: BindingWriteOptions & {
    readonly named: readonly string[] | undefined;
    readonly stated: KeyHolder | undefined;
  },
): Promise<ChosenHolders> {
  const { named, stated, waitForPods: waitsForPods } = options;
  const remembered = context.knownBindings.forService(fingerprint).get(`${place.namespace}/${place.binding}`);
  const lookup: BindingLookup =
    named === undefined
      ? await context.progress('Reading the binding', lookUpBinding(place, options, context))
      : { outcome: 'no-cluster' };
  const holders = chooseHolders({ place, named, stated, remembered, lookup, waitsForPods });
  for (const warning of holders.warnings ?? []) context.output.warn(warning);
  return holders;
}

/** Records the keepers or readers of a write, so that later writes do not silently gain or lose any. */
export function rememberHolders(
  { knownBindings }: Context,
  { fingerprint }: Connected,
  { namespace, binding }: BindingSecretName,
  { ids, keyHeldBy }: ChosenHolders,
): void {
  const name = `${namespace}/${binding}`;
  if (ids !== undefined) knownBindings.forService(fingerprint).set(name, ids);
  else if (keyHeldBy === 'Service') knownBindings.forget(fingerprint, name);
}

/**
 * Prints a version that was written.
 * @param origin - The version whose values it carries, and the name of that version's secret if it is another one.
 */
export function showWritten(
  context: Context,
  { namespace, binding, secret }: BindingSecretName,
  { path, ver, recipients, receipt, header, opensOnce }: WrittenBindingSecret,
  keys: readonly string[],
  origin?: { readonly fromVersion: number; readonly source: string | undefined },
): void {
  const { id, exp } = header;
  context.output.result(
    { path, ...(opensOnce ? { id } : { ver }), keys, ...origin, recipients, expiresAt: exp, receipt: receipt.jws },
    [
      opensOnce ? ['id', id] : ['version', String(ver)],
      ['secret', `${secret}${opensOnce ? ', a one-time secret for one pod' : ''}`],
      ['binding', `${namespace}/${binding}`],
      ['keys', keys.join(', ')],
      ['from', origin && `version ${origin.fromVersion}${origin.source === undefined ? '' : ` of ${origin.source}`}`],
      ['for', recipients.map((each) => formatRecipient(context, each))],
      ['expires', exp === undefined ? 'never' : `${formatTime(exp)} (in ${formatDuration(exp - header.iat)})`],
    ],
  );
}

/**
 * Adds advice to an error that the service or the SDK raised while writing a binding's secret.
 * @param writer - The writer's id, which is undefined for a pod's token, and the binding's spec if it could be read.
 */
function explainWriting(
  context: Context,
  { namespace, binding, secret }: BindingSecretName,
  { id, spec }: { readonly id: string | undefined; readonly spec: BindingSpec | undefined },
  error: unknown,
): unknown {
  if (!isProblemError(error)) return error;
  // Before it encrypts, the SDK checks that the secret's keys (such as `password`) are the keys that the binding lists.
  if (error.reason === 'keys_differ')
    return new CommandError(
      'usage',
      error.message,
      `give a value for each key with --generate, --from-literal, --from-file or --from-env-file, or change only some keys of a stored version with "${suggest(`secret update ${secret} --binding ${namespace}/${binding}`)}"`,
      error,
    );
  const place = `${namespace}/${binding}`;
  const explained = explainProblem(error, {
    denied: [
      'denied',
      `Cannot write: ${place} does not list this writer for ${secret}`,
      id === undefined
        ? 'the binding’s spec.writers.serviceAccounts must list the pod’s ServiceAccount, with factor: Token'
        : spec !== undefined && listsWriter(spec, secret, id)
          ? 'check the notAfter of your entry in its spec.writers.identities'
          : suggestWriter({ namespace, binding }, spec, id, [secret]),
    ],
    not_found: [
      'gone',
      `Cannot write: there is no binding ${place}, or it has no encryption key yet`,
      'see "kubectl get lsb -A"',
    ],
  });
  return explainSecretRefusal(context, `${place}/${secret}`, explained);
}
