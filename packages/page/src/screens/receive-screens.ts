/** Shows the two screens that come before a secret arrives. @module */
import type { GuestView } from '@letterlock/client/guest';
import { createButton, createCopyButton, createFeedback } from './controls.ts';
import { createDetails, createLinkFacts, formatTime } from './link-facts.ts';
import { create, showScreen } from './screen.ts';

/** Describes the link, and resolves when the person asks for the secret. */
export function askToReceive(view: GuestView): Promise<void> {
  return new Promise((resolve) => {
    const button = createButton('Get my code', 'primary', () => {
      button.disabled = true;
      resolve();
    });
    showScreen(
      { name: 'start', title: 'Someone wants to send you a secret' },
      createLinkFacts(view.descriptor, ['Expires', formatTime(view.expiresAt)]),
      create(
        'p',
        {},
        'Get a code, and send it back to the sender. Once they confirm it, the secret opens here, and nowhere else.',
      ),
      create('div', { class: 'actions' }, button),
      createDetails(view),
    );
  });
}

/**
 * Shows the confirmation code.
 * @param isStored - Whether the browser has stored its keys, so that the code survives a reload.
 */
export function showCode(view: GuestView, code: string, isStored: boolean): void {
  const shown = create('p', { class: 'code', translate: 'no' }, code);
  const feedback = createFeedback();
  const copy = createCopyButton('Copy code', code, feedback, () => shown);
  const later = `You can close this tab, and open the link in this browser again until ${formatTime(view.expiresAt)}. In a private window, keep the tab open.`;
  const noStorage =
    'Do not close or reload this tab. This browser does not let the page store data, so the code works only here.';
  showScreen(
    { name: 'code', title: 'Give this code to the sender' },
    create('p', {}, 'The code is not secret. It identifies this browser, so you can send it by chat or read it aloud.'),
    shown,
    create('div', { class: 'actions' }, copy, feedback),
    create('p', { class: 'waiting' }, 'Waiting for the sender to confirm…'),
    isStored ? create('p', { class: 'hint' }, later) : create('p', { class: 'warning' }, noStorage),
    createDetails(view),
  );
}
