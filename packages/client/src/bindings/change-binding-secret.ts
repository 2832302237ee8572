/**
 * Changes single keys of a binding's secret, rolls it back, copies it, and exports it for a SecretEnvelope. Each result
 * is an ordinary version that this identity signs.
 * @module
 */
import { formatBindingPath, ProblemError } from '@letterlock/protocol';
import type { NextVersions } from '../secrets/next-version.ts';
import { requestReceipt } from '../session/receipts.ts';
import type { Deadline } from '../transport/deadline.ts';
import { buildAsHolder, type HolderCalls } from './build-as-holder.ts';
import { buildByService } from './build-by-service.ts';
import type {
  BindingChange,
  BuiltVersion,
  ChangeBindingSecretOptions,
  ChangedBindingSecret,
  CopyBindingSecretOptions,
  ExportBindingSecretOptions,
  ExportedBindingSecret,
  RollbackBindingSecretOptions,
  UpdateBindingSecretOptions,
} from './change-options.ts';

export class BindingChanges {
  readonly #calls: HolderCalls;
  readonly #next: NextVersions;

  constructor(calls: HolderCalls, next: NextVersions) {
    this.#calls = calls;
    this.#next = next;
  }

  async update(options: UpdateBindingSecretOptions, deadline: Deadline): Promise<ChangedBindingSecret> {
    if ((options.values?.size ?? 0) + (options.remove?.length ?? 0) + (options.alsoTo?.length ?? 0) === 0) {
      throw new RangeError('Cannot update the secret: give "values" to set, or keys to "remove"');
    }
    const source = { path: getPath(options), ver: undefined };
    return this.#store({ ...options, operation: 'update', source }, deadline);
  }

  async rollback(options: RollbackBindingSecretOptions, deadline: Deadline): Promise<ChangedBindingSecret> {
    const source = { path: getPath(options), ver: options.ver };
    return this.#store({ ...options, operation: 'rollback', source }, deadline);
  }

  async copy(options: CopyBindingSecretOptions, deadline: Deadline): Promise<ChangedBindingSecret> {
    const { namespace, keyHeldBy, from } = options;
    const source = { path: formatBindingPath(namespace, from.binding, from.secret), ver: from.ver };
    if (source.path === getPath(options)) throw new RangeError('Cannot copy the secret: "from" names the same secret');
    if ((keyHeldBy === 'Service') !== (from.keyHeldBy === 'Service')) {
      const why =
        keyHeldBy === 'Service'
          ? 'the service must never be able to read its values'
          : 'the service can already read and forge its values';
      const detail = `Cannot copy from a binding with keyHeldBy: ${from.keyHeldBy} to one with keyHeldBy: ${keyHeldBy}, because ${why}. Write new values to the destination instead`;
      throw new ProblemError('bad_request', { reason: 'holder_differs', detail });
    }
    return this.#store({ ...options, operation: 'copy', source }, deadline);
  }

  async export(options: ExportBindingSecretOptions, deadline: Deadline): Promise<ExportedBindingSecret> {
    const source = { path: getPath(options), ver: options.ver };
    const built = await this.#build({ ...options, operation: 'export', source }, 0, deadline);
    const { envelope, header, keys, fromVersion, recipients, leftOut } = built;
    return { envelope, header, keys, fromVersion, recipients, leftOut };
  }

  /** Builds and stores the next version, and starts again from the stored values if another writer was first. */
  #store(change: BindingChange, deadline: Deadline): Promise<ChangedBindingSecret> {
    const path = getPath(change);
    const attempt = async (nextVersion: number): Promise<ChangedBindingSecret> => {
      const { envelope, eh, isForVariables, ...built } = await this.#build(change, nextVersion, deadline);
      const { id, ver } = built.header;
      const request = { route: 'writeSecret', body: envelope } as const;
      const receipt = await requestReceipt(this.#calls.session, request, { id, eh, states: ['STORED'] }, deadline);
      return {
        ...built,
        path,
        ver,
        opensOnce: false,
        receipt,
        ...(isForVariables ? { mayBecomeVariables: true } : {}),
      };
    };
    return this.#next.store(path, () => undefined, deadline, attempt);
  }

  #build(change: BindingChange, nextVersion: number, deadline: Deadline): Promise<BuiltVersion> {
    const { keyHeldBy, to, isWriterAllowed } = change;
    if (keyHeldBy === 'Service') {
      if (to !== undefined) {
        throw new RangeError('Cannot change the secret: "to" names keepers or readers, but keyHeldBy is Service');
      }
      return buildByService(this.#calls.session, change, deadline);
    }
    if (to === undefined || isWriterAllowed === undefined) {
      throw new RangeError(`Cannot change the secret: keyHeldBy ${keyHeldBy} needs "to" and "isWriterAllowed"`);
    }
    return buildAsHolder(this.#calls, change, nextVersion, deadline);
  }
}

function getPath({ namespace, binding, secret }: ChangeBindingSecretOptions): string {
  return formatBindingPath(namespace, binding, secret);
}
