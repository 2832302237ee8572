/**
 * Brings the Secrets of one binding, and the binding's `status.published`, up to date. A Secret is deleted only because
 * the binding's spec no longer asks for it. Nothing that the service reports or fails to deliver removes a Secret.
 * @module
 */
import type { BindingSecretName, ReadBindingSecret } from '@letterlock/client';
import type { PublishedSecret } from '@letterlock/core/binding';
import { kubernetesGroup } from '@letterlock/protocol';
import {
  buildApiPath,
  contentTypes,
  fieldManagers,
  ignoreStatus,
  isSame,
  type ApiClient,
} from '@letterlock/server/kube';
import type { createLog } from '@letterlock/server/log';
import { buildSecret, findMissingKeys } from './build-secret.ts';
import type { CachedBinding, LatestWrite, WantedSecret } from './cached-binding.ts';
import { PublishError } from './publish-error.ts';
import { deleteSecret, writeSecret } from './secret-writer.ts';

/** The decrypted values of one version of a secret. Disposing of this object erases the values. */
export type ReadValues = Pick<ReadBindingSecret, 'ver' | 'values'> & Disposable;

/** The operations that the metrics count. */
export type Operation = 'read' | 'write' | 'delete';

export interface BindingPublisherOptions {
  readonly api: Pick<ApiClient, 'send'>;
  readonly read: (name: BindingSecretName) => Promise<ReadValues>;
  readonly log: ReturnType<typeof createLog>;
  readonly count: (operation: Operation, isSuccess: boolean) => void;
  /** The longest interval between two writes of each Secret. These writes undo edits and deletions. */
  readonly restoreEverySeconds: number;
  readonly nowMilliseconds: () => number;
}

/** The API resource of SecretBindings. */
export const secretBindings = { apiVersion: `${kubernetesGroup}/v1alpha1`, resource: 'secretbindings' };

const maxRetrySeconds = 30;

export class BindingPublisher implements Disposable {
  readonly #options: BindingPublisherOptions;
  /** The state of each Secret, by the Secret's name. It is newer than the status in the informer's cache. */
  readonly #entries: Map<string, PublishedSecret>;
  /**
   * The values of each secret, by its name in the binding. They stay in memory, so that restoring a Secret adds no
   * audit record and works while the service is unavailable.
   */
  readonly #cached = new Map<string, { readonly read: ReadValues; readonly written: LatestWrite }>();
  /** The values that were last written to each Secret, by the Secret's name. */
  readonly #written = new Map<string, ReadValues>();
  #reported: readonly PublishedSecret[];
  #restoreAtMilliseconds = 0;
  #failures = 0;

  constructor(options: BindingPublisherOptions, { reported }: CachedBinding) {
    this.#options = options;
    this.#entries = new Map(reported.map((entry) => [entry.name, entry]));
    this.#reported = reported;
  }

  /** The state of each of the binding's Secrets. */
  get entries(): readonly PublishedSecret[] {
    return [...this.#entries.values()];
  }

  /**
   * Writes the Secrets that have changed or are due to be restored, and deletes those that are no longer wanted. Calls
   * must not overlap.
   * @returns The seconds until the next call is due.
   */
  async reconcile(binding: CachedBinding, wanted: readonly WantedSecret[]): Promise<number> {
    const { restoreEverySeconds, nowMilliseconds, log } = this.#options;
    if (nowMilliseconds() >= this.#restoreAtMilliseconds) {
      // The first interval is random, so that the Secrets that are loaded at startup are not all restored at once.
      const share = this.#restoreAtMilliseconds === 0 ? Math.random() : 1;
      this.#restoreAtMilliseconds = nowMilliseconds() + share * restoreEverySeconds * 1000;
      this.#written.clear();
    }
    const steps = [
      ...wanted.map((secret) => () => this.#publish(binding, secret)),
      () => this.#removeUnwanted(binding, wanted),
      () => this.#report(binding),
    ];
    let hasFailed = false;
    for (const step of steps) {
      try {
        await step();
      } catch (error) {
        hasFailed = true;
        if (!(error instanceof PublishError))
          log.warn({ binding: formatName(binding), error }, 'Could not publish; retrying');
      }
    }
    this.#failures = hasFailed ? this.#failures + 1 : 0;
    const untilRestore = Math.max(0, this.#restoreAtMilliseconds - nowMilliseconds()) / 1000;
    return hasFailed ? Math.min(2 ** (this.#failures - 1), maxRetrySeconds, untilRestore) : untilRestore;
  }

  [Symbol.dispose](): void {
    for (const name of this.#cached.keys()) this.#erase(name);
  }

  /**
   * Publishes one secret, and records the outcome in its entry.
   * @throws If the attempt should be retried.
   */
  async #publish(binding: CachedBinding, wanted: WantedSecret): Promise<void> {
    const { name } = wanted.asSecret;
    const failure = await this.#refresh(binding, wanted);
    const read = this.#cached.get(wanted.name)?.read;
    try {
      if (read !== undefined) await this.#write(binding, wanted, read);
      const problem = failure ?? (read && findMissingKeys(binding.metadata, wanted, read.values));
      if (problem !== undefined) throw problem;
    } catch (error) {
      if (error instanceof PublishError) this.#record(binding, wanted, error, error.cause);
      throw error;
    }
    const message = `The Secret ${name} holds version ${read?.ver} of ${wanted.name}`;
    this.#record(
      binding,
      wanted,
      read === undefined ? explainAbsence(binding, wanted) : { reason: 'Published', message },
    );
  }

  /** Reads a secret from the service if it was written since the last read. Returns the error if the read fails. */
  async #refresh(binding: CachedBinding, { name, written, asSecret }: WantedSecret): Promise<PublishError | undefined> {
    if (written === undefined || isSame(this.#cached.get(name)?.written, written)) return undefined;
    const { namespace, name: owner } = binding.metadata;
    try {
      const read = await this.#counted('read', this.#options.read({ namespace, binding: owner, secret: name }));
      if (read.ver < written.version) {
        read[Symbol.dispose]();
        throw new RangeError(`The service delivered version ${read.ver} instead of version ${written.version}`);
      }
      this.#erase(name);
      this.#cached.set(name, { read, written });
      return undefined;
    } catch (error) {
      const message = `The publisher cannot read version ${written.version} of ${name} from the service, so the Secret ${asSecret.name} is not updated. Check the service with "kubectl letterlock doctor", and read the log of the Deployment letterlock-publisher`;
      return new PublishError('ServiceUnavailable', message, error);
    }
  }

  async #write(binding: CachedBinding, wanted: WantedSecret, read: ReadValues): Promise<void> {
    const { name } = wanted.asSecret;
    const before = this.#entries.get(name);
    if (this.#written.get(name) === read && before?.observedGeneration === binding.generation) return;
    this.#written.delete(name);
    const secret = buildSecret(binding.metadata, wanted, read.values);
    const uid = await this.#counted('write', writeSecret(this.#options.api, secret, before?.uid));
    this.#written.set(name, read);
    // `#record` replaces the outcome. It is left empty for a new Secret, so that the first outcome is logged.
    const outcome = before ?? ({ reason: 'Published', message: '' } as const);
    this.#entries.set(name, {
      ...outcome,
      name,
      secret: wanted.name,
      uid,
      version: read.ver,
      observedGeneration: binding.generation,
    });
  }

  /** Stores the outcome for a Secret, and logs the outcome if it has changed. */
  #record(
    binding: CachedBinding,
    wanted: WantedSecret,
    { reason, message }: Pick<PublishedSecret, 'reason' | 'message'>,
    error?: unknown,
  ): void {
    const { name } = wanted.asSecret;
    const before = this.#entries.get(name);
    // Forget a Secret that now belongs to someone else, so that it is never deleted on behalf of this binding.
    const owned = reason === 'SecretExists' ? undefined : before;
    this.#entries.set(name, {
      ...owned,
      name,
      secret: wanted.name,
      reason,
      message,
      observedGeneration: binding.generation,
    });
    if (before?.message === message) return;
    const fields = {
      binding: formatName(binding),
      name,
      reason,
      detail: message,
      ...(error === undefined ? {} : { error }),
    };
    if (reason === 'Published') this.#options.log.info(fields, 'Published a Secret');
    else this.#options.log.warn(fields, 'Cannot publish a Secret yet');
  }

  /** Deletes the Secrets that the binding no longer names. A renamed Secret stays until its successor exists. */
  async #removeUnwanted(binding: CachedBinding, wanted: readonly WantedSecret[]): Promise<void> {
    const { api, log } = this.#options;
    for (const name of this.#cached.keys()) if (!wanted.some((each) => each.name === name)) this.#erase(name);
    let refusal: PublishError | undefined;
    for (const entry of this.entries) {
      const { name, uid } = entry;
      if (wanted.some(({ asSecret }) => asSecret.name === name)) continue;
      const successor = wanted.find((each) => each.name === entry.secret)?.asSecret.name;
      if (uid !== undefined && successor !== undefined && this.#entries.get(successor)?.uid === undefined) {
        const message = `The Secret ${name} is no longer updated, and will be deleted once ${successor} is published`;
        this.#entries.set(name, { ...entry, reason: 'Renaming', message, observedGeneration: binding.generation });
        continue;
      }
      if (uid !== undefined) {
        try {
          await this.#counted('delete', deleteSecret(api, { namespace: binding.metadata.namespace, name }, uid));
        } catch (error) {
          if (!(error instanceof PublishError)) throw error;
          this.#entries.set(name, {
            ...entry,
            reason: error.reason,
            message: error.message,
            observedGeneration: binding.generation,
          });
          refusal = error;
          continue;
        }
        log.info({ binding: formatName(binding), name }, 'Removed a Secret that is no longer published');
      }
      this.#entries.delete(name);
      this.#written.delete(name);
    }
    if (refusal !== undefined) throw refusal;
  }

  async #report({ metadata: { name, namespace, uid }, reported }: CachedBinding): Promise<void> {
    const published = this.entries;
    if (isSame(published, this.#reported) && isSame(published, reported)) return;
    const request = this.#options.api.send({
      method: 'PATCH',
      path: buildApiPath({ ...secretBindings, namespace, name, subresource: 'status' }),
      query: { fieldManager: fieldManagers.publisher, force: 'true' },
      contentType: contentTypes.apply,
      body: {
        apiVersion: secretBindings.apiVersion,
        kind: 'SecretBinding',
        // The UID prevents these entries from reaching a new binding with the same name.
        metadata: { name, namespace, uid },
        status: published.length === 0 ? {} : { published },
      },
    });
    await ignoreStatus(request, 404);
    this.#reported = published;
  }

  #erase(secret: string): void {
    this.#cached.get(secret)?.read[Symbol.dispose]();
    this.#cached.delete(secret);
  }

  async #counted<T>(operation: Operation, running: Promise<T>): Promise<T> {
    try {
      const result = await running;
      this.#options.count(operation, true);
      return result;
    } catch (error) {
      this.#options.count(operation, false);
      throw error;
    }
  }
}

const formatName = ({ metadata }: CachedBinding): string => `${metadata.namespace}/${metadata.name}`;

/** Explains why the service has no value to publish. */
function explainAbsence(
  binding: CachedBinding,
  { name, asSecret }: WantedSecret,
): Pick<PublishedSecret, 'reason' | 'message'> {
  const effect = `the Secret ${asSecret.name} is neither created nor changed`;
  if (binding.isSealed) {
    return { reason: 'Sealed', message: `The service is sealed, so ${effect}: unseal it with "letterlock unseal"` };
  }
  const command = `letterlock secret write ${name} --binding ${formatName(binding)}`;
  return { reason: 'NotWritten', message: `The service has no value for ${name}, so ${effect}: ${command}` };
}
