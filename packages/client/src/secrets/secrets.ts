/** Writes, reads, lists, shares and destroys versioned secrets. @module */
import type { DeliveredKey, Keyset } from '@letterlock/crypto';
import type { EnvelopeHeader, ListSecretsResponse, SecretVersionsResponse } from '@letterlock/protocol';
import { requireSynchronous } from '../arguments/check-arguments.ts';
import type { CallOptions, Deadline } from '../transport/deadline.ts';
import { requestDelivery, openDeliveredContent, openDeliveredFileKey, type Delivered } from '../session/deliveries.ts';
import { IntegrityError, LetterlockError } from '../errors.ts';
import type { KeysetCache } from '../session/keysets.ts';
import { NextVersions } from './next-version.ts';
import { requestReceipt, type Receipt } from '../session/receipts.ts';
import { encryptSecret, type SecretContent } from './encrypt-secret.ts';
import { getReadersFromHeader, verifyReaders, type SecretReaders } from './secret-readers.ts';
import { sendRequest, sendIfSupported } from '../session/requests.ts';
import type { Session } from '../session/session.ts';

/**
 * Stores the highest version that the client has seen of each secret, by the secret's path, so that the client can
 * detect a rollback. A `Map` satisfies this interface.
 */
export interface VersionMemory {
  get(path: string): number | undefined;
  set(path: string, ver: number): unknown;
}

export interface WriteSecretOptions extends SecretContent, CallOptions {
  /** The 1 to 16 readers: identity ids, whose keysets the client fetches and verifies, or verified keysets. */
  readonly to: readonly (string | Keyset)[];
  /**
   * The version to write, which must be higher than the latest version. To make the write fail if another client has
   * written since your read, pass the version that you read plus one. Default: the next version.
   */
  readonly ver?: number | undefined;
  /** The lifetime of the version. By default it does not expire. */
  readonly expiresInSeconds?: number | undefined;
}

/** A version of a secret that the service has stored. */
export interface WrittenSecret {
  readonly path: string;
  readonly ver: number;
  readonly header: EnvelopeHeader;
  readonly envelopeHash: string;
  readonly receipt: Receipt;
}

export interface UpdateSecretOptions extends Omit<WriteSecretOptions, 'to'> {
  /**
   * Decides whether to trust the identity that wrote the latest version, because the new version is encrypted to the
   * readers that this identity chose. Without this check, anyone who may write the secret could add themselves as a
   * reader and receive the next value.
   */
  readonly isWriterAllowed: (writerId: string) => boolean;
}

/** A new version of a secret. The client copied the version's list of readers from the previous version. */
export interface RewrittenSecret extends WrittenSecret {
  /**
   * The ids of the previous version's readers that cannot read the new version, because their identities are revoked.
   */
  readonly dropped: readonly string[];
}

export interface SecretReadersOptions extends CallOptions {
  /** The version whose readers to return. Default: the latest version. */
  readonly ver?: number | undefined;
}

export interface ReadSecretOptions extends CallOptions {
  /** The version to read. Default: the latest. */
  readonly ver?: number | undefined;
  /** Decides whether to accept content from the writer with this id. By default every writer is accepted. */
  readonly isWriterAllowed?: ((writerId: string) => boolean) | undefined;
}

/** One decrypted version of a secret. Disposing of this object erases the content. */
export interface ReadSecret extends Delivered {
  readonly ver: number;
}

export interface ListSecretsOptions extends CallOptions {
  /** The folder to list. Default: the top level. */
  readonly path?: string | undefined;
}

/**
 * An entry of `listSecrets`: a secret with its latest version, or a folder if `ver` is undefined. A path that is both a
 * secret and a folder has two entries.
 */
export interface ListedSecret {
  /** The full path, without a trailing slash. */
  readonly path: string;
  readonly ver: number | undefined;
  /**
   * Set if the secret's latest version can no longer be read. For a folder, it is set if nothing in the folder can be
   * read.
   */
  readonly state?: 'EXPIRED' | 'DESTROYED';
  /** True if the latest version cannot be read (`state` says why), but an older version still can. */
  readonly hasOlderVersions?: boolean;
}

/** The number and the state of one version, as `secretVersions` returns them. */
export type SecretVersion = SecretVersionsResponse['items'][number];

export interface ShareSecretOptions extends CallOptions {
  /** Readers to add: identity ids or verified keysets. */
  readonly with: readonly (string | Keyset)[];
  /**
   * Decides whether to trust the identity that wrote the latest version, because that version's content is copied to
   * the new version. By default every writer is accepted.
   */
  readonly isWriterAllowed?: ((writerId: string) => boolean) | undefined;
}

export interface UnshareSecretOptions extends Omit<ShareSecretOptions, 'with'> {
  /** The ids of the readers to remove. They may be revoked. */
  readonly with: readonly string[];
}

export class SecretCalls {
  readonly #session: Session;
  readonly #identities: KeysetCache;
  readonly #seen: VersionMemory;
  readonly #next: NextVersions;

  constructor(
    session: Session,
    identities: KeysetCache,
    seen: VersionMemory = new Map<string, number>(),
    next = new NextVersions(),
  ) {
    this.#session = session;
    this.#identities = identities;
    this.#seen = seen;
    this.#next = next;
  }

  async write(options: WriteSecretOptions, deadline: Deadline): Promise<WrittenSecret> {
    const { ver } = options;
    const expiry = expiryAfter(options.expiresInSeconds);
    if (ver !== undefined) return this.#store({ ...options, ver, expiry }, deadline);
    return this.#storeNext(options.path, deadline, (next) => this.#store({ ...options, ver: next, expiry }, deadline));
  }

  /**
   * Writes a new value of a secret, encrypted to the readers of the latest version. If another client writes first, the
   * readers are fetched and checked again.
   */
  async update(options: UpdateSecretOptions, deadline: Deadline): Promise<RewrittenSecret> {
    const { path, ver } = options;
    const expiry = expiryAfter(options.expiresInSeconds);
    const attempt = async (): Promise<RewrittenSecret> => {
      const latest = await this.#trustedReaders(options, deadline);
      // Refuse to write version 5, for example, if the latest known version is 3. Version 4 may have removed a reader,
      // and copying the readers of version 3 would give that reader access again. The service could be hiding version
      // 4, or another writer could still add it.
      if (ver !== undefined && ver > latest.ver + 1) {
        throw refuseToCopy(
          'readers_gap',
          `the latest version is ${latest.ver}, so writing version ${ver} would skip a version`,
        );
      }
      const { remaining, dropped } = await this.#withoutRevoked(latest.readers, deadline);
      if (remaining.length === 0)
        throw refuseToCopy('readers_revoked', `every reader of version ${latest.ver} is revoked`);
      // Write exactly the next version number. If another writer has changed the readers in the meantime, that number
      // is taken, and the service refuses this write.
      return {
        ...(await this.#store({ ...options, to: remaining, ver: ver ?? latest.ver + 1, expiry }, deadline)),
        dropped,
      };
    };
    return ver === undefined ? this.#storeNext(path, deadline, attempt) : attempt();
  }

  async readers(path: string, ver: number | undefined, deadline: Deadline): Promise<SecretReaders | undefined> {
    const seen = this.#seen.get(path) ?? 0;
    const response = await sendIfSupported(this.#session, { route: 'secretReaders', body: { path, ver } }, deadline);
    if (response === undefined) return this.#readersByReading(path, ver, deadline);
    if (response.version === undefined) return undefined;
    const found = await verifyReaders(path, response.version);
    checkVersion(found.ver, ver, seen);
    if (found.isSigned) this.#recordVersion(path, found.ver);
    return found;
  }

  async read(
    path: string,
    options: ReadSecretOptions,
    deadline: Deadline,
    acceptsServiceKey = false,
  ): Promise<ReadSecret> {
    this.#session.requireIdentity();
    const { ver } = options;
    const isWriterAllowed = requireSynchronous('isWriterAllowed', options.isWriterAllowed);
    const accept = this.#createVersionCheck(path, ver);
    const body = { path, ver };
    const response = await requestDelivery(this.#session, { route: 'readSecret', body }, deadline);
    const expected = { path, sentBodyHashes: [], isWriterAllowed, acceptsServiceKey };
    const opened = await openDeliveredContent(this.#session, response, expected, accept);
    return { ...opened, ver: opened.header.ver };
  }

  /**
   * Returns the file key (the key that encrypts the content) of a secret's latest version, for a keeper to pass to
   * pods. The caller must dispose of the key.
   */
  async readKey(path: string, deadline: Deadline): Promise<DeliveredKey> {
    const accept = this.#createVersionCheck(path, undefined);
    const response = await requestDelivery(this.#session, { route: 'readSecret', body: { path } }, deadline);
    return openDeliveredFileKey(
      this.#session,
      response,
      { path, sentBodyHashes: [], isWriterAllowed: undefined },
      accept,
    );
  }

  async list({ path }: ListSecretsOptions, deadline: Deadline): Promise<readonly ListedSecret[]> {
    const listed: ListedSecret[] = [];
    const prefix = path === undefined ? '' : `${path}/`;
    let after: string | undefined;
    do {
      const request = { route: 'listSecrets', body: { after, path } } as const;
      const { value }: { readonly value: ListSecretsResponse } = await sendRequest(this.#session, request, deadline);
      for (const { name, ver, st, older = false } of value.items) {
        const state = st === undefined ? {} : { state: st, hasOlderVersions: older };
        listed.push({ path: `${prefix}${name.replace('/', '')}`, ver, ...state });
      }
      after = value.next;
    } while (after !== undefined);
    // A secret sorts before a folder with the same name.
    const toSortKey = (entry: ListedSecret): string => (entry.ver === undefined ? `${entry.path}\0` : entry.path);
    return listed.toSorted((one, other) => (toSortKey(one) < toSortKey(other) ? -1 : 1));
  }

  async versions(path: string, deadline: Deadline): Promise<readonly SecretVersion[]> {
    const all: SecretVersion[] = [];
    let after: number | undefined;
    do {
      const request = { route: 'secretVersions', body: { path, after } } as const;
      const { value }: { readonly value: SecretVersionsResponse } = await sendRequest(this.#session, request, deadline);
      all.push(...value.items);
      after = value.next;
    } while (after !== undefined);
    return all.toSorted((one, other) => other.ver - one.ver);
  }

  async destroy(path: string, ver: number, deadline: Deadline): Promise<Receipt> {
    const request = { route: 'destroySecret', body: { path, ver } } as const;
    return requestReceipt(this.#session, request, { states: ['DESTROYED'] }, deadline);
  }

  /**
   * Adds readers to a secret. If another client writes first, the secret is read again, so that the other client's
   * content and readers are not lost.
   */
  async share(path: string, options: ShareSecretOptions, deadline: Deadline): Promise<RewrittenSecret> {
    return this.#storeNext(path, deadline, () => this.#shareLatest(path, options, deadline));
  }

  /** Removes readers from a secret, and returns undefined if none of them is a reader of the latest version. */
  async unshare(path: string, options: UnshareSecretOptions, deadline: Deadline): Promise<RewrittenSecret | undefined> {
    const { isWriterAllowed } = options;
    return this.#storeNext(path, deadline, async () => {
      using current = await this.read(path, { isWriterAllowed }, deadline);
      const { readers } = getReadersFromHeader(current.header);
      const others = readers.filter((id) => !options.with.includes(id));
      if (others.length === readers.length) return undefined;
      const { remaining, dropped } = await this.#withoutRevoked(others, deadline);
      if (remaining.length === 0) throw new RangeError('Cannot unshare: the secret would have no reader left');
      return { ...(await this.#storeCopy(current, remaining, deadline)), dropped };
    });
  }

  #storeNext<T>(path: string, deadline: Deadline, store: (ver: number) => Promise<T>): Promise<T> {
    return this.#next.store(path, () => this.#seen.get(path), deadline, store);
  }

  async #shareLatest(path: string, options: ShareSecretOptions, deadline: Deadline): Promise<RewrittenSecret> {
    const { isWriterAllowed } = options;
    using current = await this.read(path, { isWriterAllowed }, deadline);
    const { remaining, dropped } = await this.#withoutRevoked(getReadersFromHeader(current.header).readers, deadline);
    // A revoked identity that the caller names explicitly stays in the list, so that the write fails instead of
    // silently leaving the identity out.
    const readers = new Map<string, string | Keyset>(remaining.map((keyset) => [keyset.id, keyset]));
    for (const reader of options.with) {
      const id = typeof reader === 'string' ? reader : reader.id;
      if (!readers.has(id)) readers.set(id, reader);
    }
    return { ...(await this.#storeCopy(current, [...readers.values()], deadline)), dropped };
  }

  /** Stores a version's content as the next version, with the expiry time that the original writer chose. */
  #storeCopy(current: ReadSecret, to: WriteSecretOptions['to'], deadline: Deadline): Promise<WrittenSecret> {
    const { header, content, name, type, ver } = current;
    return this.#store(
      { path: header.path, content, name, type, to, ver: ver + 1, expiry: () => header.exp },
      deadline,
    );
  }

  /**
   * Fetches the keysets of a version's readers, and drops the revoked readers. Every reader was once registered, so a
   * reader that the service no longer knows has been revoked.
   */
  async #withoutRevoked(
    readers: readonly string[],
    deadline: Deadline,
  ): Promise<{ readonly remaining: readonly Keyset[]; readonly dropped: readonly string[] }> {
    const keysets = await Promise.all(readers.map((id) => this.#identities.fetchIfRegistered(id, deadline)));
    return {
      remaining: keysets.filter((keyset) => keyset !== undefined),
      dropped: readers.filter((_, index) => keysets[index] === undefined),
    };
  }

  /**
   * Returns the readers of a secret's latest version, if an allowed writer signed the list of readers.
   * @throws IntegrityError, or LetterlockError 'not_found'.
   */
  async #trustedReaders({ path, isWriterAllowed }: UpdateSecretOptions, deadline: Deadline): Promise<SecretReaders> {
    const latest = await this.readers(path, undefined, deadline);
    if (latest === undefined) throw new LetterlockError('not_found', { detail: 'The secret has no version yet' });
    const { ver, writer } = latest;
    if (!latest.isSigned) {
      throw refuseToCopy(
        'readers_unsigned',
        `version ${ver} has expired or was destroyed, so no signature proves who its readers were`,
      );
    }
    if (!requireSynchronous('isWriterAllowed', isWriterAllowed)!(writer)) {
      throw refuseToCopy('writer_not_allowed', `version ${ver} was written by ${writer}, who is not trusted`);
    }
    // Do not copy the list of readers from a version whose writer has been revoked. A writer's key is often revoked
    // because it was stolen, so the thief may have chosen those readers.
    const isOwn = writer === this.#session.requireIdentity().id;
    if (!isOwn && (await this.#identities.fetchIfRegistered(writer, deadline)) === undefined) {
      throw refuseToCopy('writer_revoked', `version ${ver} was written by ${writer}, who is revoked`);
    }
    return latest;
  }

  /**
   * Finds the readers of a version of a secret by downloading that version. This is the fallback for an older service,
   * which sends the signed list of readers (in the header) only together with the content.
   */
  async #readersByReading(path: string, ver: number | undefined, deadline: Deadline): Promise<SecretReaders> {
    using read = await this.read(path, { ver }, deadline);
    return getReadersFromHeader(read.header);
  }

  #store(
    options: SecretContent &
      Pick<WriteSecretOptions, 'to'> & {
        readonly ver: number;
        readonly expiry: (iat: number) => number | undefined;
      },
    deadline: Deadline,
  ): Promise<WrittenSecret> {
    return this.#identities.withKeysets(options.to, deadline, async (to) => {
      const writer = this.#session.requireIdentity();
      const iat = await this.#session.serverSeconds(deadline);
      const { envelope, header, envelopeHash } = await encryptSecret({
        ...options,
        to,
        writer,
        iat,
        exp: options.expiry(iat),
      });
      const expected = { id: header.id, eh: envelopeHash, states: ['STORED'] } as const;
      const receipt = await requestReceipt(this.#session, { route: 'writeSecret', body: envelope }, expected, deadline);
      this.#recordVersion(header.path, header.ver);
      return { path: header.path, ver: header.ver, header, envelopeHash, receipt };
    });
  }

  /**
   * Creates the check that detects a rollback. The delivered version must be the requested version or, if none was
   * requested, at least the highest version seen. Create the check before sending the request, so that a newer version
   * seen by a concurrent call does not make the response look like a rollback.
   */
  #createVersionCheck(path: string, requested: number | undefined): (header: EnvelopeHeader) => void {
    const seen = this.#seen.get(path) ?? 0;
    return ({ ver }) => {
      checkVersion(ver, requested, seen);
      this.#recordVersion(path, ver);
    };
  }

  #recordVersion(path: string, ver: number): void {
    try {
      if (ver > (this.#seen.get(path) ?? 0)) this.#seen.set(path, ver);
    } catch (error) {
      // The write or read has succeeded, so a failure to record the version is only a warning.
      const reason = error instanceof Error ? error.message : 'the store in the option "versions" failed';
      this.#session.warn({
        code: 'version_not_kept',
        message: `Cannot remember version ${ver} of ${path}: ${reason}.`,
      });
    }
  }
}

/**
 * Throws an IntegrityError if the service delivered the wrong version of a secret. `ver` must equal `requested` if that
 * is set. Otherwise `ver` must be at least `seen`, the highest version that the client has seen.
 */
function checkVersion(ver: number, requested: number | undefined, seen: number): void {
  if (requested !== undefined && ver !== requested)
    throw new IntegrityError(
      'delivery_other_version',
      `Cannot accept version ${ver}: version ${requested} was requested`,
    );
  if (requested === undefined && ver < seen) {
    const message = `Cannot accept version ${ver} as the latest: version ${seen} was seen before`;
    throw new IntegrityError('secret_rollback', message);
  }
}

/** Returns a function that computes a version's expiry from the time at which the version is written. */
function expiryAfter(seconds: number | undefined): (iat: number) => number | undefined {
  if (seconds !== undefined && (!Number.isSafeInteger(seconds) || seconds < 1)) {
    throw new RangeError('Cannot write: expiresInSeconds must be a positive integer');
  }
  return (iat) => (seconds === undefined ? undefined : iat + seconds);
}

function refuseToCopy(reason: string, why: string): IntegrityError {
  return new IntegrityError(reason, `Cannot copy the readers: ${why}`);
}
