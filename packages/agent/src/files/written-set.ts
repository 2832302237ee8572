/**
 * Tracks which secrets the pod's current files were rendered from, and replaces the files when those secrets change.
 * @module
 */
import { type PodDelivery, defaultFilePermissions, limits, ProblemError } from '@letterlock/protocol';
import { listSkippedKeys, renderFile } from './formats.ts';
import { planFiles, type PlannedFile } from './plan-files.ts';
import { renderStagedFiles } from './stage-references.ts';
import { renderVariables } from './variables.ts';
import type { FileToWrite } from './write-set.ts';
import type { Telemetry } from '../socket/metrics.ts';
import { type SecretValues, formatSecretName, type HeldSecret, type Offer } from '../delivery/secret-store.ts';

export type DeliveredSecret = Offer & HeldSecret;

/**
 * Replaces the pod's secret files.
 * @param files - The files of the shared secrets volume.
 * @param staged - The values for the pod's references to Secrets. The list is empty if no binding has `asSecret`.
 */
export type WriteFiles = (files: readonly FileToWrite[], staged: readonly FileToWrite[]) => void;

export interface WrittenSetOptions extends Telemetry {
  readonly pod: PodDelivery;
  readonly write: WriteFiles;
}

export class WrittenSet {
  readonly #options: WrittenSetOptions;
  #sources: string | undefined;
  #names: ReadonlySet<string> = new Set();

  constructor(options: WrittenSetOptions) {
    this.#options = options;
  }

  /**
   * Whether this process wrote the current secret files. It is false if the files are from before a container restart.
   */
  get isOwn(): boolean {
    return this.#sources !== undefined;
  }

  get names(): ReadonlySet<string> {
    return this.#names;
  }

  /**
   * Writes a new set of secret files, unless the secrets are unchanged.
   * @param listed - The names of the secrets that the service currently offers to this pod.
   * @returns Whether the files were written.
   */
  replace(secrets: readonly DeliveredSecret[], listed: ReadonlySet<string>): boolean {
    // Compare envelopes instead of instance keys. Otherwise, a new instance key would restart every application.
    const sources = JSON.stringify(
      secrets.map((each) => [
        each.binding,
        each.secret,
        each.version,
        each.origin.envelopeId,
        each.wrap,
        each.delivery,
      ]),
    );
    if (sources === this.#sources) return false;
    const values = new Map(secrets.map((secret) => [formatSecretName(secret), secret.values]));
    const getValues = (file: PlannedFile): SecretValues => values.get(formatSecretName(file))!;
    const planned = this.#plan(secrets, listed);
    const files = [...renderSet(planned, getValues)];
    for (const file of planned) {
      const skipped = listSkippedKeys(file, getValues(file)).length;
      if (skipped > 0)
        this.#options.log.warn('A dotenv file omits keys that are not variable names', { path: file.path, skipped });
    }
    let staged: readonly FileToWrite[] = [];
    try {
      const { env, as_secret: plan } = this.#options.pod;
      if (env !== undefined) files.push(renderVariables(env, (variable) => values.get(formatSecretName(variable))));
      if (plan !== undefined) {
        staged = renderStagedFiles(plan, (secret) => values.get(formatSecretName(secret)));
      }
      this.#options.write(files, staged);
    } finally {
      for (const { content } of [...files, ...staged]) content.fill(0);
    }
    this.#options.metrics.count('sets');
    this.#options.log.info('Wrote the files', { files: files.length + staged.length });
    this.#sources = sources;
    this.#names = new Set(values.keys());
    return true;
  }

  /**
   * Lists the secret files to write. A secret that the service no longer offers to the pod normally retains its files.
   * If two files would have the same path, the method tries again without such secrets.
   */
  #plan(secrets: readonly DeliveredSecret[], listed: ReadonlySet<string>): ReturnType<typeof planFiles> {
    try {
      return planFiles(this.#options.pod, secrets);
    } catch (error) {
      const offered = secrets.filter((secret) => listed.has(formatSecretName(secret)));
      if (offered.length === secrets.length) throw error;
      return planFiles(this.#options.pod, offered);
    }
  }
}

/**
 * Renders all planned files.
 * @returns The files, whose contents the caller must erase.
 * @throws 'bad_request', 'not_found', or 'too_large' with the reason `TooLarge`.
 */
export function renderSet(
  planned: readonly PlannedFile[],
  getValues: (file: PlannedFile) => SecretValues,
): readonly FileToWrite[] {
  const files: FileToWrite[] = [];
  const bytes = new Map<string, number>();
  try {
    for (const file of planned) {
      const content = renderFile(file, getValues(file));
      files.push({ path: file.path, content, mode: Number.parseInt(file.perms ?? defaultFilePermissions, 8) });
      const total = (bytes.get(file.binding) ?? 0) + content.length;
      bytes.set(file.binding, total);
      if (total > limits.bindingBytes) throw createTooLargeError();
    }
    return files;
  } catch (error) {
    for (const { content } of files) content.fill(0);
    throw error;
  }
}

function createTooLargeError(): ProblemError {
  const detail = `The total size of a binding's files exceeds ${limits.bindingBytes} bytes`;
  return new ProblemError('too_large', { reason: 'TooLarge', detail });
}
