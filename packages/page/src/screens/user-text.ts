/** Prepares the texts that other people chose, so that those texts cannot disguise themselves. @module */

/** Matches control characters, line separators, and the characters that change the direction of text. */
const deceptive = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
const maxNameCharacters = 120;

/** Replaces the characters that could reorder or break up a label with a visible replacement character. */
export function toVisibleText(text: string): string {
  return text.replaceAll(deceptive, '\uFFFD');
}

/** Returns the name under which a secret is shown and downloaded. It has no folder, and shows its real extension. */
export function toFileName(name: string | undefined, isText: boolean): string {
  const base = (name ?? '').split(/[/\\]/).at(-1)!;
  const safe = base.replaceAll(deceptive, '_').replaceAll(/[<>:"|?*]/g, '_');
  // The end of a long name is preserved, because it holds the extension.
  const short = Array.from(safe.replaceAll(/\s+/g, ' ').trim()).slice(-maxNameCharacters).join('');
  if (!/^\.*$/.test(short)) return short;
  return isText ? 'secret.txt' : 'secret.bin';
}

/** Decodes a secret that can be shown and copied. Returns undefined for binary data. */
export function decodeText(content: Uint8Array): string | undefined {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(content);
    return /[^\P{Cc}\t\r\n]/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}
