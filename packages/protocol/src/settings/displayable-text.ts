/**
 * Decides which user input an error message may quote. Without this check, a secret that was passed by mistake in place
 * of a path or a name would end up in a build log.
 * @module
 */

/**
 * The patterns that recognise text as a key or token. They also match inside a JSON string, where quotes are escaped.
 */
const secretForms = [
  { when: /-----BEGIN\b|\bPRIVATE KEY\b/, name: 'a PEM block' },
  { when: /["']\s*(?:kty|keys)\s*\\*["']\s*:|\bkty\\*["']?\s*:/, name: 'a JWK' },
  { when: /AGE-SECRET-KEY-/i, name: 'an age key' },
  { when: /(?:^|[\s/"'=])eyJ[\w-]+\.[\w-]*\./, name: 'a signed token' },
] as const;

/** Returns the kind of secret that a text looks like, such as `a PEM block`, or undefined if it looks like none. */
export function detectSecretFormat(text: string): string | undefined {
  return secretForms.find(({ when }) => when.test(text))?.name;
}

const separators = /[-_.@ ]/;
/** Matches one word of a file name: letters, optionally followed by a few digits, such as `db` or `Backup2026`. */
const word = /^[A-Za-z]{1,24}\d{0,4}$/;
const letters = /^[A-Za-z]{1,24}$/;
const digits = /^\d{1,8}$/;
/**
 * Matches common file extensions. Text that ends in such an extension is probably a file name and not a password, so an
 * error message may quote the text.
 */
const extensions =
  /\.(?:key|pem|crt|cer|cert|der|csr|p8|p12|pfx|jwks?|jws|json|jsonl|ya?ml|toml|env|conf|cfg|ini|txt|md|log|csv|xml|html|wrap|receipt|keyset|sig|pub|asc|gpg|bin|gz|zip|tar|db|so|out|backup|bak|old|sock)$/i;
/** The maximum number of words in a name that a message may quote. Four or more words could be a passphrase. */
const maxWordsInName = 3;
const maxCharacters = 200;

/**
 * Returns whether text looks like a file path and not a secret, so that an error message may quote it. The text must
 * consist of plain words, and must have either a known file extension or several path segments.
 */
export function isPlainPath(text: string): boolean {
  if (text.length > maxCharacters || detectSecretFormat(text) !== undefined) return false;
  const segments = text.split('/').filter((segment) => !['', '.', '..', '~'].includes(segment));
  const isMadeOf = (...forms: readonly RegExp[]): boolean =>
    segments.every((segment) =>
      segment
        .replace(/^\./, '')
        .split(separators)
        .every((part) => forms.some((form) => form.test(part))),
    );
  return extensions.test(text) ? isMadeOf(word, digits) : segments.length > 1 && isMadeOf(letters);
}

/** Checks that a text looks like a name and not a secret: at most three words of letters, as in `ci-runner`. */
export function isPlainName(text: string): boolean {
  const parts = text.split(/[-_.@]/);
  return parts.length <= maxWordsInName && parts.every((part) => letters.test(part));
}
