/** Uses a link as its guest, with the same code as the web page. The user needs no key and no profile. @module */
import { setGlobalProxyFromEnv } from 'node:http';
import { SecretBytes } from '@letterlock/client';
import { connectToPage, createGuestKeys, LinkVisit, type GuestSecret, type GuestView } from '@letterlock/client/guest';
import { findProxyUrl, isProblemError, limits } from '@letterlock/protocol';
import { runOrWarn } from '../errors/after-success.ts';
import { CommandError, explainProblem } from '../errors/exit-status.ts';
import type { Delivery } from '../files/content-destination.ts';
import { formatNameAndId } from '../identities/other-identities.ts';
import type { Context } from '../program/context.ts';
import { createOverError, describeLinkState, listReceiptRows } from './describe-link.ts';
import { readGuestKeys, removeGuestKeys, saveNewGuestKeys } from './guest-key-file.ts';
import { parseLink } from './link-options.ts';
import { acknowledgeOrWarn, printOpened } from './open-submission.ts';
import { explainInterruption, pollUntil } from './wait-for-link.ts';

const askAgain = 'ask for a new link';

/** Prepares the visit of a link, without contacting the service. */
export function openVisit({ environment, signal }: Context, input: string): LinkVisit {
  const { pageUrl, token } = parseLink(input);
  const proxy = pageUrl.startsWith('https:') ? findProxyUrl(pageUrl, environment) : undefined;
  if (proxy !== undefined)
    setGlobalProxyFromEnv({ https_proxy: proxy, no_proxy: environment['no_proxy'] ?? environment['NO_PROXY'] });
  return new LinkVisit(token, connectToPage(pageUrl, { signal }));
}

/** Shows the confirmation code, waits for the sender, writes the secret, and acknowledges it once it is safe. */
export async function receiveSecret(
  context: Context,
  visit: LinkVisit,
  first: GuestView,
  delivery: Delivery,
): Promise<void> {
  const { id } = first;
  const saved = await readGuestKeys(context, id);
  if (saved === undefined && first.state !== 'WAITING') throw createOverError('send', first, askAgain);
  const keys = saved ?? (await saveNewGuestKeys(context, id));
  const forgetKeys = (): void => runOrWarn(context, () => removeGuestKeys(context, id));
  await explainInterruption(context, 'run the same command again to continue', async () => {
    let view = await (first.state === 'WAITING' ? visit.offer(keys) : visit.view(keys));
    if (view.code !== undefined) {
      // The code is printed even with --quiet, because the link is useless without it.
      context.terminal.write(`Send this code to the person who sent you the link: ${view.code}\n`);
      context.output.note('The code is not secret. Waiting for the confirmation; Ctrl-C stops waiting.');
      view = await pollUntil(
        context,
        () => visit.view(keys),
        ({ state }) => state !== 'WAITING',
      );
    }
    if (view.you !== 'chosen' || (view.state !== 'READY' && view.state !== 'CLAIMED')) {
      forgetKeys();
      throw createOverError('send', view, askAgain);
    }
    delivery.reserve(limits.contentBytes);
    const { envelope, view: fetched } = await context.progress('Opening', visit.fetchEnvelope(keys));
    const { content, name, type, envelopeHash } = await visit.decrypt(keys, view.descriptor, envelope);
    using bytes = SecretBytes.take(content);
    await delivery.deliver(bytes.expose(), undefined);
    const done = await acknowledgeOrWarn(context, visit.acknowledge(keys, envelopeHash));
    if (done !== undefined) forgetKeys();
    const { state, at, receipt, ownerId: from } = done ?? fetched;
    printOpened(context, delivery, { id, state, at, from, name, type, receipt: receipt?.jws }, [
      ['from', describeOwner(context, view)],
      ['name', name],
      ['state', describeLinkState('send', state, at)],
      ...listReceiptRows({ receipt, acknowledgement: undefined }),
    ]);
  });
}

/** Submits a secret. If a response is lost, finds out whether the secret arrived before it sends the secret again. */
export async function submitSecret(
  context: Context,
  visit: LinkVisit,
  first: GuestView,
  secret: GuestSecret,
): Promise<GuestView> {
  const keys = await createGuestKeys();
  const attempt = async (): Promise<GuestView> => {
    const view = await visit.view(keys);
    if (view.you === 'chosen') return view;
    if (view.state !== 'WAITING') throw createOverError('request', view, askAgain);
    return visit.submit(keys, first.descriptor, secret);
  };
  return pollUntil(context, attempt, () => true);
}

/** Names the owner of a link. Unless the user has pinned the owner's id, the name is only the owner's own claim. */
export function describeOwner(context: Context, { ownerId, descriptor: { name } }: GuestView): string {
  const known = formatNameAndId(context, ownerId);
  return known !== ownerId || name === undefined ? known : `${ownerId}, who uses the name ${JSON.stringify(name)}`;
}

/** Replaces the service's refusal of a guest's request with a message for that guest. */
export function explainGuestRefusal(error: unknown): unknown {
  if (!isProblemError(error)) return error;
  const { message, reason, cause } = error;
  if (reason === 'network') {
    const { code } = (cause as { readonly cause?: { readonly code?: unknown } } | undefined)?.cause ?? {};
    const next = 'check the link and your network; for a private CA, set NODE_EXTRA_CA_CERTS to its PEM file';
    return new CommandError('unavailable', typeof code === 'string' ? `${message} (${code})` : message, next, error);
  }
  return explainProblem(error, {
    not_found: ['denied', 'Cannot find the link: it is mistyped, or it was deleted after it expired', askAgain],
    gone: ['gone', message, askAgain],
    already_claimed: ['gone', message, askAgain],
    conflict: ['gone', message, 'tell the person who sent you the link'],
    bad_envelope: ['integrity', message, 'tell the person who sent you the link'],
    sealed: ['sealed', 'Cannot use the link now: the service is sealed', 'try again later'],
  });
}
