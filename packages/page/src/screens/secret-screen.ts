/** Shows a decrypted secret. @module */
import type { GuestSecret, GuestView } from '@letterlock/client/guest';
import type { LinkDescriptor } from '@letterlock/protocol';
import { createButton, createCopyButton, createFeedback, download } from './controls.ts';
import { createAside, createDetails, createLinkFacts, createUserText, formatTime } from './link-facts.ts';
import { create, showScreen } from './screen.ts';
import { decodeText, toFileName } from './user-text.ts';

/** The screen with the secret, while it is shown. */
export interface SecretScreen {
  /** Resolves when the person asks to delete the secret. */
  readonly finished: Promise<void>;
  /** Adds the service's receipt, if there is one. */
  readonly showReceipt: (view: GuestView | undefined) => void;
  /** Warns that a reload now loses the secret. */
  readonly showCopyDeleted: () => void;
}

const mask = '•'.repeat(16);

/**
 * Shows the secret's screen. A text is masked at first, because it can arrive while other people see the screen.
 * @param deleteAt - When the browser deletes its stored copy, in milliseconds. Undefined if it could not store one.
 */
export function showSecret(
  descriptor: LinkDescriptor,
  secret: GuestSecret,
  deleteAt: number | undefined,
): SecretScreen {
  const text = decodeText(secret.content);
  const name = toFileName(secret.name, text !== undefined);
  const feedback = createFeedback();
  const save = createButton('Download', text === undefined ? 'primary' : 'plain', () => {
    download(name, secret.content);
    feedback.textContent = 'Download started.';
  });
  const copyNote = create('p', { class: 'hint', role: 'status' });
  const warn = (reason: string): void => {
    copyNote.className = 'warning';
    copyNote.textContent = `${reason} Save the secret before you close or reload this tab.`;
  };
  if (deleteAt === undefined) warn('This browser could not store a copy.');
  else
    copyNote.textContent = `Save the secret now. This browser has an encrypted copy until ${formatTime(deleteAt / 1000)}.`;
  const receipt = create('div', {});
  const finish = create('button', { type: 'button' }, 'Delete from this browser');
  const size = `${secret.content.length.toLocaleString()} ${secret.content.length === 1 ? 'byte' : 'bytes'}`;
  const file = create('span', {}, createUserText(name), ' ', createAside(size));
  showScreen(
    { name: 'secret', title: 'Here is your secret', tone: 'good' },
    createLinkFacts(descriptor, ['File', text === undefined || secret.name ? file : undefined]),
    text === undefined ? create('div', { class: 'actions' }, save, feedback) : createTextView(text, save, feedback),
    copyNote,
    create('div', { class: 'actions' }, finish),
    receipt,
  );
  return {
    finished: new Promise((resolve) => finish.addEventListener('click', () => resolve())),
    showReceipt(view) {
      if (view === undefined) return;
      const opened = `Opened ${formatTime(view.at)}. The service has deleted its copy.`;
      receipt.append(create('p', { class: 'hint' }, opened), createDetails(view));
    },
    showCopyDeleted: () => warn('This browser has deleted its stored copy.'),
  };
}

function createTextView(text: string, save: HTMLElement, feedback: HTMLElement): HTMLElement {
  // A browser's translation feature would send the text to a third party.
  const box = create('pre', { tabindex: '0', role: 'group', 'aria-label': 'Secret', translate: 'no' }, mask);
  let isShown = false;
  const setShown = (value: boolean): HTMLElement => {
    isShown = value;
    box.textContent = isShown ? text : mask;
    toggle.textContent = isShown ? 'Hide' : 'Show';
    return box;
  };
  const toggle = createButton('Show', 'plain', () => setShown(!isShown));
  const copy = createCopyButton('Copy', text, feedback, () => setShown(true));
  return create('div', {}, box, create('div', { class: 'actions' }, copy, save, toggle, feedback));
}
