/** Shows the screens that only explain something, such as why a link does not work and what to do next. @module */
import type { GuestView } from '@letterlock/client/guest';
import { isProblemError, limits } from '@letterlock/protocol';
import { createButton } from './controls.ts';
import { createLinkFacts, formatTime } from './link-facts.ts';
import { create, showScreen, type Content, type ScreenHeading } from './screen.ts';
import { toVisibleText } from './user-text.ts';

interface Notice extends Omit<ScreenHeading, 'name'> {
  readonly text: readonly string[];
}

const askAgain = 'Ask the person who sent you the link for a new one.';

const notices = {
  loading: { title: 'Checking the link…', text: [] },
  incomplete: {
    title: 'This link is incomplete',
    tone: 'bad',
    text: [
      'A link ends with # and 43 more characters. Some mail and chat programs cut links short or add to them.',
      'Copy the whole link from the message, and paste it into the address bar.',
    ],
  },
  unknown: {
    title: 'This link was not found',
    tone: 'closed',
    text: ['The link is mistyped, or the service deleted it some time after it was used or expired.', askAgain],
  },
  full: {
    title: 'Too many browsers have used this link',
    tone: 'closed',
    text: [
      `A link gives a code to at most ${limits.guestsPerLink} browsers. If you already have a code, continue in the browser that showed it.`,
      'Otherwise, ask the sender to revoke this link and send you a new one.',
    ],
  },
  expired: { title: 'This link has expired', tone: 'closed', text: ['Nobody opened a secret through it.', askAgain] },
  revoked: { title: 'This link was revoked', tone: 'closed', text: ['Nobody opened a secret through it.', askAgain] },
  used: {
    title: 'This link has already been used',
    tone: 'closed',
    text: [
      'The secret was delivered once, and the service has deleted it.',
      'If you did not receive it, tell the sender now, so that they can change the secret.',
    ],
  },
  taken: {
    title: 'This secret is for another browser',
    tone: 'closed',
    text: [
      'The sender confirmed a different browser. If you got your code in another browser or on another device, open the link there.',
      'Otherwise, tell the sender now, so that they can revoke the link.',
    ],
  },
  answered: {
    title: 'This link has already been used',
    tone: 'closed',
    text: [
      'The link accepts one secret, and it has received one.',
      'If you did not send that secret, tell the person who asked you, so that they do not trust it.',
    ],
  },
  deleted: {
    title: 'The secret is deleted from this browser',
    tone: 'good',
    text: ['Anything that you copied or downloaded is still on this device. You can close this tab.'],
  },
  undeleted: {
    title: 'This browser could not delete its copy',
    tone: 'bad',
    text: [
      "An encrypted copy of the secret is still stored. Clear the site data for this page in the browser's settings.",
    ],
  },
  forged: {
    title: 'This link cannot be trusted',
    tone: 'bad',
    text: [
      'The response from the service does not match the link, so this page stopped.',
      'Tell the person who sent you the link.',
    ],
  },
  insecure: {
    title: 'This page needs HTTPS',
    tone: 'bad',
    text: [
      'Browsers can encrypt only on pages that use a secure connection. The link has not been used.',
      'Change the start of the address to https://, or tell the person who sent you the link.',
    ],
  },
  unsupported: {
    title: 'This browser cannot open the link',
    tone: 'bad',
    text: [
      'This browser lacks the encryption features (WebCrypto) that the link needs. The link has not been used.',
      'Open the link in a current version of Chrome, Edge, Firefox or Safari.',
    ],
  },
  framed: {
    title: 'Open this link in its own tab',
    tone: 'bad',
    text: ['This page does not work inside another website, because that website could mislead you.'],
  },
} as const satisfies Readonly<Record<string, Notice>>;

/** Shows a notice, with any further content between its heading and its text. */
export function showNotice(name: keyof typeof notices, ...content: readonly Content[]): void {
  const { text, ...heading }: Notice = notices[name];
  showScreen({ name, ...heading }, ...content, ...text.map((paragraph) => create('p', {}, paragraph)));
}

/** Explains why this browser can no longer use a link. */
export function showClosedLink({ descriptor, state, at }: GuestView): void {
  const show = (name: keyof typeof notices, term: string): void =>
    showNotice(name, createLinkFacts(descriptor, [term, formatTime(at)]));
  if (state === 'EXPIRED') return show('expired', 'Expired');
  if (state === 'REVOKED') return show('revoked', 'Revoked');
  if (descriptor.kind === 'request') return showNotice('answered', createLinkFacts(descriptor));
  if (state === 'OPENED') return show('used', 'Opened');
  if (state === 'BURNED') return show('used', 'Deleted');
  return show('taken', state === 'CLAIMED' ? 'Opened' : 'Confirmed');
}

/** Explains an error that ended a flow. */
export function showFailure(error: unknown): void {
  if (isProblemError(error) && error.code === 'not_found') return showNotice('unknown');
  if (isProblemError(error) && error.code === 'bad_envelope') return showNotice('forged');
  const reload = createButton('Try again', 'primary', () => location.reload());
  showScreen(
    { name: 'failed', title: 'The link could not be opened', tone: 'bad' },
    create('p', {}, toVisibleText(error instanceof Error ? error.message : String(error))),
    create('p', {}, 'If this happens again, tell the person who sent you the link.'),
    create('div', { class: 'actions' }, reload),
  );
}
