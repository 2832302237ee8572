/** Runs the recipient's side of a link from `letterlock send`. @module */
import { createGuestKeys, type GuestKeys, type GuestView } from '@letterlock/client/guest';
import { isLiveLink } from '@letterlock/protocol';
import { showClosedLink, showNotice } from '../screens/notices.ts';
import { askToReceive, showCode } from '../screens/receive-screens.ts';
import { showSecret } from '../screens/secret-screen.ts';
import type { Delivery } from '../storage/link-storage.ts';
import { ignoreStateChange, type GuestLink } from './guest-link.ts';
import { pause, retry } from './retry.ts';

/** How long the browser stores an opened secret. It is long enough to survive a reload or a restart of the browser. */
const copyMilliseconds = 3_600_000;
/** After this many polls the sender is probably away, so the page uses less of its network's rate limit. */
const quickPolls = 60;

/** Takes a link from any state to its end. Only a click uses the link, so scanners that run scripts consume nothing. */
export async function receiveSecret(link: GuestLink, first: GuestView): Promise<void> {
  const { visit, storage } = link;
  let view = first;
  let keys = (await storage.read())?.keys;
  let isStored = keys !== undefined;
  if (view.state === 'WAITING' && view.you === 'unknown') {
    if (view.isFull) return showNotice('full');
    await askToReceive(view);
    const created = await createGuestKeys();
    const stored = await storage.addKeys(created);
    isStored = stored !== undefined;
    keys = stored ?? created;
    view = await offerKeys(link, keys);
    if (view.state === 'WAITING' && view.you === 'unknown') return showNotice('full');
  }
  if (keys === undefined) return showClosedLink(view);
  if (view.state === 'WAITING' && view.code !== undefined) {
    showCode(view, view.code, isStored);
    view = await waitForConfirmation(link, keys);
  }
  if (view.you === 'chosen' && isLiveLink(view.state)) {
    const chosen = keys;
    const fetched = await retry(async () => {
      await waitUntilVisible();
      return visit.fetchEnvelope(chosen);
    }).catch(ignoreStateChange);
    if (fetched !== undefined) {
      const deleteAt = Date.now() + copyMilliseconds;
      return showDelivery(link, keys, { descriptor: view.descriptor, envelope: fetched.envelope, deleteAt });
    }
    view = await retry(() => visit.view(chosen));
  }
  // Another tab of this browser may have opened the secret in the meantime.
  const { delivery } = (await storage.read()) ?? {};
  if (delivery !== undefined) return showDelivery(link, keys, delivery);
  await storage.remove();
  return showClosedLink(view);
}

/** Decrypts and shows a secret. The service deletes its copy only when a reload can no longer lose the secret. */
export async function showDelivery({ visit, storage }: GuestLink, keys: GuestKeys, delivery: Delivery): Promise<void> {
  const secret = await visit.decrypt(keys, delivery.descriptor, delivery.envelope);
  const isStored = await storage.write({ keys, delivery });
  const screen = showSecret(delivery.descriptor, secret, isStored ? delivery.deleteAt : undefined);
  // No refusal may replace the secret on the screen. A link that was revoked or has expired has no copy left either.
  const acknowledge = (): Promise<GuestView | undefined> =>
    retry(() => visit.acknowledge(keys, secret.envelopeHash)).catch(() => undefined);
  // If only the keys are stored, a reload needs the service's copy. Without the keys, that copy is useless.
  const needsServiceCopy = !isStored && (await storage.read()) !== undefined;
  if (!needsServiceCopy) void acknowledge().then(screen.showReceipt);
  const deleteCopy = (): void => void storage.remove().then((isRemoved) => isRemoved && screen.showCopyDeleted());
  const timer = isStored ? setTimeout(deleteCopy, delivery.deleteAt - Date.now()) : undefined;
  await screen.finished;
  clearTimeout(timer);
  secret.content.fill(0);
  const isRemoved = await storage.remove();
  showNotice(isRemoved || !isStored ? 'deleted' : 'undeleted');
  if (needsServiceCopy) await acknowledge();
}

async function offerKeys({ visit }: GuestLink, keys: GuestKeys): Promise<GuestView> {
  return (await retry(() => visit.offer(keys)).catch(ignoreStateChange)) ?? retry(() => visit.view(keys));
}

async function waitForConfirmation({ visit }: GuestLink, keys: GuestKeys): Promise<GuestView> {
  for (let polls = 0; ; polls += 1) {
    await pause(polls < quickPolls ? 2 : 10);
    await waitUntilVisible();
    const view = await retry(() => visit.view(keys));
    if (view.state !== 'WAITING') return view;
  }
}

/** Waits while the tab is hidden. A secret that was opened there could be deleted before anyone has seen it. */
async function waitUntilVisible(): Promise<void> {
  while (document.hidden) await pause(10);
}
