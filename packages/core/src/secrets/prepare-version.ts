/**
 * Builds a version of a binding's secret from a stored version, for a writer that does not know the stored values
 * (docs/protocol.md#56-changing-a-stored-value). The result is encrypted to a key of the service, so the writer learns
 * no value from it. Nothing is stored here: the writer signs the result, and stores it like any other version.
 * @module
 */
import {
  decodeMapContent,
  encodeMapContent,
  encryptUnsignedEnvelope,
  readEnvelope,
  verifyEnvelope,
  type SealingKey,
  type SecretBytes,
} from '@letterlock/crypto';
import {
  canonicalBytes,
  checkKeyChange,
  chooseCarriedKeys,
  formatBindingPath,
  ProblemError,
  readBindingPath,
  type KeyChange,
  type PrepareVersionRequest,
  type PrepareVersionResponse,
} from '@letterlock/protocol';
import { buildCallerFacts } from '../audit/index.ts';
import { isForBinding, type BindingSupport } from '../envelopes/binding-slot.ts';
import { loadEnvelope } from '../envelopes/envelope-record.ts';
import { readStoredEnvelope } from '../envelopes/stored-envelope.ts';
import type { LiveBinding, LiveSecret } from '../policy/live-binding.ts';
import type { Permitted } from '../policy/permitted.ts';
import { chooseAccounts } from './audience.ts';
import { decryptForService } from './open-version.ts';
import { getVersionEnvelopePath, versions, type VersionRecord } from './secret-record.ts';
import type { SecretsOptions } from './secrets-options.ts';
import { getVersionState, readLatestEntry } from './stored-versions.ts';

type Parts = SecretsOptions & { readonly bindings: BindingSupport };

/** Decrypted values, and the recipients of the envelope that held them. Disposing of this object erases the values. */
interface OpenedValues extends Disposable {
  readonly values: ReadonlyMap<string, SecretBytes>;
  readonly recipients: readonly string[];
}

/**
 * Builds the unsigned envelope of a secret's next version, or of a SecretEnvelope, and audits which version it read.
 * @throws 'bad_request' if the keys do not fit the binding, 'denied' for a copy that the binding does not allow,
 * 'unknown_recipient' if the binding's pods may not receive the result, 'bad_envelope', 'not_found',
 * 'gone', 'too_large', 'unavailable'
 */
export async function prepareVersion(
  options: SecretsOptions,
  permitted: Permitted<'secret.prepare'>,
  request: PrepareVersionRequest,
): Promise<PrepareVersionResponse> {
  const { caller, action } = permitted;
  const { path } = action;
  const { binding, secret } = findTarget(permitted);
  const { bindings, store, audit } = options;
  if (bindings === undefined) throw new ProblemError('not_found', { reason: 'no_binding' });
  const parts = { ...options, bindings };
  const operation = classifyRequest(request);
  const sourcePath = request.from?.path ?? path;
  if (sourcePath !== path) requireCopyAllowed(binding, secret, sourcePath);

  using changes = await openChanges(parts, permitted, request);
  const set = changes?.values ?? new Map<string, SecretBytes>();
  const change = { operation, listed: secret.keys, set: [...set.keys()], remove: request.remove ?? [] };
  checkKeyChange(change);

  // Read the latest version first. If another write follows, the result's version number is taken, and the writer
  // starts again. A concurrent change of another key is therefore never lost.
  const latest = await findVersion(parts, path, undefined);
  const isFromLatest = sourcePath === path && request.from?.ver === undefined;
  const record = isFromLatest ? latest : await findVersion(parts, sourcePath, request.from?.ver);
  if (record === undefined) {
    throw new ProblemError('not_found', { reason: 'absent', detail: 'The version to start from was never written' });
  }
  using source = await openVersion(parts, record);
  const carried = await chooseCarriedKeys(change, [...source.values.keys()], () => readKeys(parts, latest));

  // The changes count as an origin too. A writer could otherwise submit a prepared version as its changes, and so pass
  // off stored values as its own.
  const origins = [...(changes === undefined ? [] : [changes]), ...(carried.length === 0 ? [] : [source])];
  const rcp = chooseAccounts(
    binding,
    bindings.trustDomain,
    origins.map(({ recipients }) => recipients),
  );
  // Do not cut off pods that receive the latest version, or build a version that no pod can receive.
  const served = latest?.state === 'STORED' ? chooseAccounts(binding, bindings.trustDomain, [latest.recipients]) : [];
  if (rcp.length === 0 || served.some((id) => !rcp.includes(id))) throw createNotSharedError();

  const values = new Map([...carried.map((key) => [key, source.values.get(key)!] as const), ...set]);
  using content = encodeMapContent(values);
  const { to, ...numbering } = await chooseDestination(parts, binding, latest, operation);
  const bnd = `${binding.namespace}/${binding.name}`;
  const { unsigned } = encryptUnsignedEnvelope({
    header: {
      kind: 'kv',
      mode: 'svc',
      path,
      bnd,
      rcp,
      exp: carried.length === 0 ? undefined : record.exp,
      ...numbering,
    },
    content,
    recipients: [to],
    writerId: caller.id,
  });
  const facts = buildCallerFacts(caller, action.act, `secret/${sourcePath}#${record.ver}`);
  await audit.record(store, { ...facts, reason: operation });
  return { envelope: unsigned, from: record.ver, keys: [...values.keys()].toSorted() };
}

function classifyRequest({ path, from, export: isExport }: PrepareVersionRequest): KeyChange['operation'] {
  if (isExport === true) return 'export';
  if ((from?.path ?? path) !== path) return 'copy';
  return from?.ver === undefined ? 'update' : 'rollback';
}

/** Returns the binding and the secret that the caller may write, provided that the service holds the binding's key. */
function findTarget({ action, findBinding }: Permitted<'secret.prepare'>): {
  readonly binding: LiveBinding;
  readonly secret: LiveSecret;
} {
  const place = readBindingPath(action.path);
  const binding = place && findBinding(`${place.namespace}/${place.binding}`);
  const secret = binding?.secrets.find(({ name }) => name === place?.secret);
  if (binding === undefined || secret === undefined) throw new ProblemError('not_found', { reason: 'no_binding' });
  if (binding.keyHeldBy !== 'Service') throw createHeldElsewhereError();
  return { binding, secret };
}

function requireCopyAllowed({ namespace }: LiveBinding, { allowCopyFrom }: LiveSecret, sourcePath: string): void {
  const allowed = allowCopyFrom && formatBindingPath(namespace, allowCopyFrom.binding, allowCopyFrom.secret);
  if (sourcePath === allowed) return;
  throw new ProblemError('denied', {
    reason: 'copy_not_allowed',
    detail:
      "The destination's allowCopyFrom does not name the source, or the installation's admission policies are off. Setting that field requires permission to create pods in the namespace",
  });
}

/** Verifies and decrypts the values that the writer sets. Returns undefined if the writer sets none. */
async function openChanges(
  parts: Parts,
  { caller, action }: Permitted<'secret.prepare'>,
  { changes }: PrepareVersionRequest,
): Promise<OpenedValues | undefined> {
  if (changes === undefined) return undefined;
  const read = readEnvelope(changes);
  const { path, kind, mode, rcp: recipients } = read.header;
  // An envelope for another path would bring that secret's values here without `allowCopyFrom`.
  if (path !== action.path || kind !== 'kv' || mode !== 'svc') {
    throw new ProblemError('bad_envelope', { reason: 'changes_for_other_secret' });
  }
  const keyset = caller.keyset ?? (await parts.directory.currentKeyset(caller.id));
  if (keyset === undefined) throw new ProblemError('denied', { reason: 'writer_not_registered' });
  verifyEnvelope(read, keyset.sig);
  try {
    const opened = await decryptForService(readStoredEnvelope(canonicalBytes(changes)), parts.bindings, {
      envelopeHash: read.eh,
      recipients,
    });
    using content = opened.content;
    return ownValues(decodeMapContent(content), recipients);
  } catch (cause) {
    if ((cause as Partial<ProblemError>).code === 'unavailable') throw cause;
    throw new ProblemError('bad_envelope', { reason: 'changes_not_opened', cause });
  }
}

async function findVersion(parts: Parts, path: string, wanted: number | undefined): Promise<VersionRecord | undefined> {
  const ver = wanted ?? (await readLatestEntry(parts, path)).value?.ver;
  return ver === undefined ? undefined : (await versions.read(parts, { path, ver })).value;
}

async function openVersion(parts: Parts, record: VersionRecord): Promise<OpenedValues> {
  if (!isForBinding(record.recipients[0])) throw createHeldElsewhereError();
  const { st, at } = getVersionState(record, parts.clock.nowSeconds());
  const stored =
    st === 'STORED' ? await loadEnvelope(parts, getVersionEnvelopePath(record.path, record.ver)) : undefined;
  if (stored === undefined) {
    const detail = `Version ${record.ver} has expired or was destroyed. Choose another version, or write all values again`;
    throw new ProblemError('gone', { reason: 'gone', detail, members: st === 'STORED' ? {} : { st, at } });
  }
  const opened = await decryptForService(stored, parts.bindings, record);
  using content = opened.content;
  return ownValues(decodeMapContent(content), record.recipients);
}

/** Returns the keys that pods have now, or undefined if the service cannot decrypt the latest version. */
async function readKeys(parts: Parts, record: VersionRecord | undefined): Promise<readonly string[] | undefined> {
  if (record === undefined || getVersionState(record, parts.clock.nowSeconds()).st !== 'STORED') return [];
  if (!isForBinding(record.recipients[0])) return undefined;
  using opened = await openVersion(parts, record);
  return [...opened.values.keys()];
}

/** Chooses the key that the result is encrypted to, with the result's version number and signing time. */
async function chooseDestination(
  { bindings, clock }: Parts,
  { namespace, name }: LiveBinding,
  latest: VersionRecord | undefined,
  operation: KeyChange['operation'],
): Promise<{ readonly to: SealingKey; readonly ver: number; readonly iat: number }> {
  const nowSeconds = clock.nowSeconds();
  if (operation !== 'export') {
    const to = await bindings.keys.findWritersKey(`${namespace}/${name}`);
    return { to, ver: (latest?.ver ?? 0) + 1, iat: nowSeconds };
  }
  if (bindings.envelopeKeys === undefined) throw new ProblemError('not_found', { reason: 'envelope_key_absent' });
  // A SecretEnvelope is stored only if it was signed after the latest version.
  const iat = Math.max(nowSeconds, latest?.at ?? 0, (latest?.signedAt ?? 0) + 1);
  return { to: await bindings.envelopeKeys.ensureCurrent(), ver: iat, iat };
}

function ownValues(values: ReadonlyMap<string, SecretBytes>, recipients: readonly string[]): OpenedValues {
  const erase = (): void => {
    for (const value of values.values()) value[Symbol.dispose]();
  };
  return { values, recipients, [Symbol.dispose]: erase };
}

function createHeldElsewhereError(): ProblemError {
  return new ProblemError('bad_envelope', {
    reason: 'key_held_elsewhere',
    detail:
      'The service cannot decrypt this secret, because keepers or readers hold its key. One of them must make the change',
  });
}

function createNotSharedError(): ProblemError {
  return new ProblemError('unknown_recipient', {
    reason: 'earlier_values_not_shared',
    detail:
      'The stored values were written before a ServiceAccount was added, so its pods would be left without a value. Someone who may create pods in the namespace can add that ServiceAccount to spec.workload.shareEarlierValuesWith',
  });
}
