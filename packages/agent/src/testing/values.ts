/** Values of a secret from plain text, for tests. */
import { decodeSecretMap, detachPlan, SecretBytes } from '@letterlock/crypto';
import type { SecretOrigin } from '../plans/decide-terms.ts';
import type { SecretValues } from '../secret-store.ts';

/** The origin of a secret whose key the service holds. */
export const serviceOrigin: SecretOrigin = {
  envelopeId: 'envelope',
  opens: 'Unlimited',
  isEndToEnd: false,
  writer: { id: 'writer', atSeconds: 1 },
};

/** Decodes the content of a binding's secret without checking any plan, as an attacker who has decrypted it would. */
export function decodeValues(whole: Uint8Array): { readonly values: SecretValues } {
  return { values: decodeSecretMap(detachPlan(whole).map) };
}

export function valuesOf(texts: Readonly<Record<string, string | Uint8Array>>): SecretValues {
  return new Map(Object.entries(texts).map(([key, text]) => [key, SecretBytes.copy(Buffer.from(text as string))]));
}
