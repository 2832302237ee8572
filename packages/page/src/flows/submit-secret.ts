/** Runs the submitter's side of a link from `letterlock request`. @module */
import { createGuestKeys, type GuestSecret, type GuestView } from '@letterlock/client/guest';
import { isProblemError } from '@letterlock/protocol';
import { showClosedLink } from '../screens/notices.ts';
import { showForm, showSubmitted } from '../screens/submit-screens.ts';
import { ignoreStateChange, type GuestLink } from './guest-link.ts';
import { retry } from './retry.ts';

/** Asks for a secret until one is accepted or the link closes. The browser never stores the secret. */
export async function submitSecret(link: GuestLink, first: GuestView): Promise<void> {
  let view = first;
  if (view.state === 'WAITING') {
    const form = showForm(view);
    while (view.state === 'WAITING') {
      try {
        view = await send(link, await form.readSecret());
      } catch (error) {
        if (!isProblemError(error) || error.code === 'bad_envelope' || error.code === 'not_found') throw error;
        form.showError(`${error.message}.`);
      }
    }
  }
  return view.you === 'chosen' ? showSubmitted(view) : showClosedLink(view);
}

async function send({ visit, storage }: GuestLink, secret: GuestSecret): Promise<GuestView> {
  // Each submission has its own keys. Otherwise a second tab would mistake the first tab's secret for its own.
  const keys = await createGuestKeys();
  const result = await retry(async () => {
    // If a response was lost, the secret may have arrived already.
    const view = await visit.view(keys);
    if (view.state !== 'WAITING') return view;
    // With these keys, the page recognises its own submission after a reload.
    await storage.write({ keys });
    return (await visit.submit(keys, view.descriptor, secret).catch(ignoreStateChange)) ?? visit.view(keys);
  });
  // Another tab may have stored its own keys during the upload.
  if (result.you === 'chosen') await storage.write({ keys });
  return result;
}
