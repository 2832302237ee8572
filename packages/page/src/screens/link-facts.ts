/** Builds the lists of facts about a link: its owner, its times and its receipt. @module */
import type { GuestView } from '@letterlock/client/guest';
import type { LinkDescriptor } from '@letterlock/protocol';
import { createButton, download } from './controls.ts';
import { create, type Content } from './screen.ts';
import { toVisibleText } from './user-text.ts';

/** A term and its value. A row without a value is left out. */
export type Fact = readonly [term: string, value: Content];

/** Formats a time, given in seconds since 1970, in the browser's language and time zone. */
export function formatTime(seconds: number): string {
  const text = new Date(seconds * 1000).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'short' });
  // Non-breaking spaces stop a line from ending in the middle of the date.
  return text.replaceAll(/(?<!,) /g, '\u00A0');
}

/** Lists what the owner states about a link, followed by further facts. */
export function createLinkFacts({ kind, name, label }: LinkDescriptor, ...more: readonly Fact[]): HTMLElement {
  const caveat = createAside('name not verified');
  return createFacts(
    [kind === 'request' ? 'To' : 'From', name ? create('span', {}, createUserText(name), ' ', caveat) : undefined],
    ['Subject', label ? createUserText(label) : undefined],
    ...more,
  );
}

/** Creates a short remark in brackets, which is not split across lines. */
export function createAside(text: string): HTMLElement {
  return create('span', { class: 'hint aside' }, `(${text})`);
}

/** Creates an element for another person's text, which cannot affect the direction of the text around it. */
export function createUserText(text: string): HTMLElement {
  return create('bdi', { translate: 'no' }, toVisibleText(text));
}

/** Creates the collapsed section with the link's identifiers, and with the receipt if the guest has one. */
export function createDetails({ id, descriptor, ownerId, fingerprint, receipt }: GuestView): HTMLElement {
  const save = receipt && createButton('Download receipt', 'plain', () => download(`receipt-${id}.jws`, receipt.jws));
  return create(
    'details',
    {},
    create('summary', {}, receipt === undefined ? 'Details' : 'Receipt and details'),
    createFacts(
      // The owner's command prints the same value.
      ['Receipt', receipt && create('code', {}, receipt.eh)],
      ['Link', create('code', {}, id)],
      [descriptor.kind === 'request' ? 'Recipient' : 'Sender', create('code', {}, ownerId)],
      ['Service', create('code', {}, fingerprint)],
    ),
    save && create('div', { class: 'actions' }, save),
  );
}

function createFacts(...facts: readonly Fact[]): HTMLElement {
  const rows = facts.filter(([, value]) => value !== undefined);
  return create('dl', {}, ...rows.flatMap(([term, value]) => [create('dt', {}, term), create('dd', {}, value)]));
}
