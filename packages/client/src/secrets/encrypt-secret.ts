/** Encrypts one version of a secret for its readers, without contacting the service. @module */
import { encodeContent, encryptEnvelope, SecretBytes, type Keyset } from '@letterlock/crypto';
import { limits, type Envelope, type EnvelopeHeader } from '@letterlock/protocol';
import * as kinds from '../arguments/argument-kinds.ts';
import { checkArguments } from '../arguments/check-arguments.ts';
import { borrowBytes, type Content } from '../arguments/content-bytes.ts';
import type { Identity } from '../identities/identity.ts';

/** The content of a secret and the path at which it is stored. */
export interface SecretContent {
  /**
   * The path: 1 to 16 segments of `[a-z0-9._-]`. The writer needs the `write` permission on the path, or the `wrap`
   * permission for a one-time secret.
   */
  readonly path: string;
  /** The secret's content. Together with `name` and `type`, it may have at most 512 KiB. Text is stored as UTF-8. */
  readonly content: Content;
  /** A file name, which is encrypted with the content. */
  readonly name?: string | undefined;
  /** A media type, which is encrypted with the content. */
  readonly type?: string | undefined;
}

/** An encrypted and signed version of a secret. */
export interface EncryptedSecret {
  readonly envelope: Envelope;
  readonly header: EnvelopeHeader;
  /**
   * The SHA-256 hash of the encrypted secret's header (43 characters). The service's receipts name the secret by this
   * hash.
   */
  readonly envelopeHash: string;
}

export const secretSignatures = {
  encryptSecret: {
    request: kinds.options({
      ...kinds.contentMembers,
      writer: kinds.identity,
      iat: kinds.instant,
      to: kinds.keysets,
      ver: kinds.count,
      exp: kinds.optional(kinds.instant),
    }),
  },
};

/**
 * Encrypts and signs one version of a secret without contacting the service.
 * @param request - `iat` should be the service's time, if you know it. `ver` must be higher than the latest version, so
 * an offline writer can use the current time in seconds.
 * @returns The envelope, its header and its hash.
 * @throws RangeError if the content, the version or the number of readers is out of range.
 * @throws LetterlockError 'bad_encoding' if the path is malformed.
 * @source docs/protocol.md#5-envelope
 */
export async function encryptSecret(
  request: SecretContent & {
    readonly to: readonly Keyset[];
    readonly ver: number;
    readonly writer: Identity;
    readonly iat: number;
    /** The expiry time, in seconds since 1970. By default the version does not expire. */
    readonly exp?: number | undefined;
  },
): Promise<EncryptedSecret> {
  checkArguments('encryptSecret', secretSignatures.encryptSecret, [request]);
  const { ver, iat, exp, path } = request;
  // Remove duplicate readers, because an encrypted secret may hold only one copy of its decryption key for each reader.
  const to = [...new Map(request.to.map((keyset) => [keyset.id, keyset])).values()];
  if (to.length === 0 || to.length > limits.slotsPerEnvelope) {
    throw new RangeError(`Cannot write: "to" must name 1 to ${limits.slotsPerEnvelope} readers, not ${to.length}`);
  }
  using content = encodeWithMetadata('write', request);
  const { envelope, header, eh } = await encryptEnvelope({
    header: { kind: 'kv', mode: 'e2e', path, ver, iat, exp, rcp: to.map(({ id }) => `k:${id}`) },
    content,
    recipients: to.map(({ enc }) => enc),
    writer: request.writer.signingKey,
  });
  return { envelope, header, envelopeHash: eh };
}

/**
 * Returns the plaintext to encrypt: one line of metadata, followed by the content.
 * @throws RangeError if the result exceeds the size limit.
 */
export function encodeWithMetadata(
  action: 'wrap' | 'write' | 'send',
  request: Pick<SecretContent, 'content' | 'name' | 'type'>,
): SecretBytes {
  const metadata = { name: request.name, type: request.type };
  using input = borrowBytes(request.content);
  const content = SecretBytes.take(encodeContent(metadata, input.bytes));
  if (content.lengthBytes <= limits.contentBytes) return content;
  const { lengthBytes } = content;
  content[Symbol.dispose]();
  throw new RangeError(
    `Cannot ${action}: the content has ${lengthBytes} bytes with its metadata, at most ${limits.contentBytes} (${limits.contentBytes / 1024} KiB) are allowed`,
  );
}
