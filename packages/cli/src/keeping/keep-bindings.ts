/** Who stays: a keeper of bindings, until it is told to end, and the writer of what opens once, until there is a pod to write it to. @module */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BindingPlace, Keyset } from '@letterlock/client';
import { BindingKeeper, listOf, looseOf, type KeeperEvent, type Witness } from '@letterlock/keeper';
import { isProblemError } from '@letterlock/protocol';
import { sentenceOf } from '../after-success.ts';
import { registerByBinding } from '../bindings.ts';
import type { Connected } from '../connect.ts';
import type { Context } from '../context.ts';
import { formatTime } from '../time-text.ts';

const lookMilliseconds = 300;
const longestPauseMilliseconds = 5000;

export interface Keeping {
  readonly places: readonly BindingPlace[];
  /** Undefined: the service is believed. */
  readonly witness: Witness | undefined;
}

/** Ends with the context's signal; whatever fails is told, and tried again. */
export async function keepBindings(
  context: Context,
  connected: Connected,
  { places, witness }: Keeping,
): Promise<void> {
  await Promise.all(places.map(async (place) => keepBinding(context, connected, place, witness)));
}

async function keepBinding(
  context: Context,
  connected: Connected,
  place: BindingPlace,
  witness: Witness | undefined,
): Promise<void> {
  const { signal } = context;
  using keeper = new BindingKeeper({
    client: connected.client,
    place,
    keeperId: connected.identity.id,
    witness,
    tell: (event) => tell(context, place, event),
    milliseconds: () => performance.now(),
    signal,
  });
  let isRegistered = false;
  let failures = 0;
  /** Why it waits, as it was said. */
  let told = '';
  while (!signal.aborted) {
    try {
      if (!isRegistered) {
        await registerByBinding(context, connected, place);
        // Refused where the binding does not list it.
        await connected.client.keyRequests(place, { signal });
        say(context, place, { event: 'keeping' }, 'keeps it');
        [isRegistered, told] = [true, ''];
      }
      await keeper.look();
      if (told !== '') say(context, place, { event: 'keeping' }, 'keeps it again');
      [failures, told] = [0, ''];
    } catch (error) {
      if (signal.aborted) return;
      // A service that has forgotten its identities is told them anew.
      if (isProblemError(error) && error.code === 'bad_proof') isRegistered = false;
      failures += 1;
      const says = sentenceOf(error);
      if (says !== told) say(context, place, { event: 'waiting', says }, `waits: ${says}`);
      told = says;
    }
    const pause = Math.min(lookMilliseconds * 2 ** failures, longestPauseMilliseconds);
    await sleep(pause, undefined, { signal }).catch(() => undefined);
  }
}

function tell(context: Context, place: BindingPlace, event: KeeperEvent): void {
  const { pod, keyset } = event.request;
  const about = { pod: pod.name, uid: pod.uid, key: keyset.id };
  if ('passed' in event) {
    const names = event.passed.map(({ name, ver }) => `${name} ${ver}`).join(', ');
    say(context, place, { event: 'passed', ...about, secrets: event.passed }, `passed on ${names} to ${pod.name}`);
    return;
  }
  const { reason, says } = event.refused;
  say(context, place, { event: 'refused', ...about, reason, says }, `refuses ${pod.name}: ${says} (${reason})`);
}

function say(
  context: Context,
  { namespace, binding }: BindingPlace,
  facts: Parameters<Context['output']['result']>[0],
  text: string,
): void {
  const at = context.now();
  const name = `${namespace}/${binding}`;
  if (context.output.isJson) context.output.result({ at, binding: name, ...facts }, []);
  else context.output.fields([formatTime(at), name, text]);
}

/**
 * The key of a pod that waits for a secret which opens once, and whose key only pods hold. @returns undefined for every other secret
 * @throws as the service and the cluster, AbortError
 */
export async function podToWriteTo(
  { output, signal }: Pick<Context, 'output' | 'signal'>,
  { client, identity }: Pick<Connected, 'client' | 'identity'>,
  { secret, ...place }: BindingPlace & { readonly secret: string },
  witness: Witness,
): Promise<Keyset | undefined> {
  const binding = await witness.binding(place);
  const { keyHeldBy, secrets } = looseOf(binding?.['spec']);
  const isOnce = listOf(secrets).some(({ name, opens }) => name === secret && opens === 'Once');
  if (binding === undefined || keyHeldBy !== 'Pod' || !isOnce) return undefined;
  output.note(`Waits for a pod that needs ${secret}`);
  for (;;) {
    const requests = await client.keyRequests(place, { signal });
    for (const request of requests.filter(({ once }) => once.includes(secret))) {
      const refusal = await witness.verify(place, binding, request, identity.id);
      if (!('reason' in refusal)) return request.keyset;
      output.warn(`Passes over the pod ${request.pod.name}: ${refusal.says}.`);
    }
    await sleep(lookMilliseconds, undefined, { signal });
  }
}
