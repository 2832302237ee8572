/** Builds the buttons that copy and download. @module */
import { create } from './screen.ts';

/** How long a download may take to start. Revoking its URL earlier would cancel it. */
const downloadMilliseconds = 60_000;

/** Creates a button. `primary` marks the main action of a screen. */
export function createButton(label: string, style: 'primary' | 'plain', onClick: () => void): HTMLButtonElement {
  const button = create('button', { type: 'button', class: style }, label);
  button.addEventListener('click', onClick);
  return button;
}

/** Creates the place in which a row of buttons reports what it did. */
export function createFeedback(): HTMLElement {
  return create('span', { class: 'feedback', role: 'status' });
}

/**
 * Creates a button that copies a text. If the browser refuses, the text is selected, so that the person can copy it.
 * @param reveal - Returns the element that shows the text.
 */
export function createCopyButton(label: string, text: string, feedback: Element, reveal: () => Element): HTMLElement {
  const copy = async (): Promise<void> => {
    feedback.textContent = '';
    try {
      await navigator.clipboard.writeText(text);
      feedback.textContent = 'Copied.';
    } catch {
      getSelection()?.selectAllChildren(reveal());
      feedback.textContent = 'This browser does not let the page copy. Copy the selected text yourself.';
    }
  };
  return createButton(label, 'primary', () => void copy());
}

/** Saves content as a file. The sender's media type is ignored, so that a browser never renders the content. */
export function download(name: string, content: Uint8Array | string): void {
  const part = typeof content === 'string' ? content : new Uint8Array(content);
  const url = URL.createObjectURL(new Blob([part], { type: 'application/octet-stream' }));
  create('a', { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), downloadMilliseconds);
}
