/** Starts the page: checks the browser and the link, and runs the flow for the link's kind. @module */
import { connectToPage, LinkVisit } from '@letterlock/client/guest';
import { parseLinkUrl, type LinkDescriptor } from '@letterlock/protocol';
import { receiveSecret, showDelivery } from './flows/receive-secret.ts';
import { retry } from './flows/retry.ts';
import { submitSecret } from './flows/submit-secret.ts';
import { showFailure, showNotice } from './screens/notices.ts';
import { openLinkStorage } from './storage/link-storage.ts';

async function start(): Promise<void> {
  // A static host may be unable to send the header that forbids frames.
  if (window.top !== window.self) return showNotice('framed');
  if (!window.isSecureContext) return showNotice('insecure');
  if (window.crypto?.subtle === undefined || AbortSignal.timeout === undefined) return showNotice('unsupported');
  const link = parseLinkUrl(location.href);
  if (link === undefined) return showNotice('incomplete');
  showNotice('loading');
  const visit = new LinkVisit(link.token, connectToPage(link.pageUrl));
  const storage = await openLinkStorage(await visit.getId());
  const stored = await storage.read();
  // The service may have deleted the secret or may be unavailable, so a stored copy needs no request.
  if (stored?.delivery !== undefined) return showDelivery({ visit, storage }, stored.keys, stored.delivery);
  const view = await retry(() => visit.view(stored?.keys));
  if (view.state === 'WAITING' && !(await supportsKeys(view.descriptor))) return showNotice('unsupported');
  return view.descriptor.kind === 'request'
    ? submitSecret({ visit, storage }, view)
    : receiveSecret({ visit, storage }, view);
}

/**
 * Checks that the browser can use the owner's key. Older browsers lack Ed25519 and X25519, and the guest must learn
 * that before the owner confirms this browser.
 */
async function supportsKeys({ kind, sig, enc }: LinkDescriptor): Promise<boolean> {
  const key = kind === 'request' ? enc : sig;
  if (key?.['kty'] !== 'OKP') return true;
  return crypto.subtle.importKey('jwk', key, key['crv']!, false, []).then(
    () => true,
    () => false,
  );
}

// Browsers do not load a page again if only the fragment changes, as it does when a person pastes another link.
window.addEventListener('hashchange', () => {
  // Remove the previous link's form first. Otherwise the person could cancel the reload, and send to that link's owner.
  showNotice('loading');
  location.reload();
});
start().catch(showFailure);
