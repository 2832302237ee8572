/**
 * Builds a version of a secret from a stored version on the writer's machine. This is for bindings whose key the
 * service does not hold, so the writer must also be one of the binding's keepers or recipients.
 * @module
 */
import {
  checkKeyChange,
  chooseCarriedKeys,
  formatBindingPath,
  isProblemError,
  ProblemError,
  readBindingPath,
} from '@letterlock/protocol';
import type { Content } from '../arguments/content-bytes.ts';
import type { SecretCalls } from '../secrets/secrets.ts';
import type { KeysetCache } from '../session/keysets.ts';
import type { Session } from '../session/session.ts';
import type { Deadline } from '../transport/deadline.ts';
import { readBindingSecret, type ReadBindingSecret } from './binding-secrets.ts';
import { createOnceError } from './build-by-service.ts';
import type { BindingChange, BuiltVersion } from './change-options.ts';
import { encodeBindingSecret, encryptBindingSecret } from './encrypt-binding-secret.ts';
import { bindingTarget, type KeyHolders } from './key-holders.ts';

export interface HolderCalls {
  readonly session: Session;
  readonly keysets: KeysetCache;
  readonly secrets: SecretCalls;
}

/**
 * Decrypts the stored version, changes it, and encrypts and signs the result.
 * @param nextVersion - The version number for a rollback or a copy.
 * @throws ProblemError 'denied' (reason `holder_needed`) if this identity cannot decrypt the stored version.
 */
export async function buildAsHolder(
  calls: HolderCalls,
  change: BindingChange,
  nextVersion: number,
  deadline: Deadline,
): Promise<BuiltVersion> {
  const { session, keysets, secrets } = calls;
  const { namespace, binding, secret, operation, keyHeldBy, to, remove = [] } = change;
  const path = formatBindingPath(namespace, binding, secret);
  const set = change.values ?? new Map<string, Content>();
  const holders = (await bindingTarget(
    session,
    keysets,
    { namespace, binding, to, keyHeldBy },
    deadline,
  )) as KeyHolders;
  if (holders.forOnePod.includes(secret)) throw createOnceError(secret);
  const described = holders.secrets.find(({ name }) => name === secret);
  const listed = { listed: change.listedKeys ?? described?.keys, isListUnverified: change.listedKeys === undefined };
  const keyChange = { operation, ...listed, set: [...set.keys()], remove };
  checkKeyChange(keyChange);

  using source = await readSource(secrets, change, change.source, deadline);
  const carried = await chooseCarriedKeys(keyChange, [...source.values.keys()], async () => {
    try {
      using latest = await readSource(secrets, change, { path, ver: undefined }, deadline);
      return [...latest.values.keys()];
    } catch (error) {
      if (!isProblemError(error) || !['not_found', 'gone', 'denied'].includes(error.code)) throw error;
      return error.code === 'denied' ? undefined : [];
    }
  });
  const target = carried.length === 0 ? holders : restrictHolders(holders, source, change.alsoTo ?? []);
  const values = new Map<string, Content>([...carried.map((key) => [key, source.values.get(key)!] as const), ...set]);
  using content = encodeBindingSecret({ secrets: [] }, secret, values);

  // An update takes exactly the number after its source, so that it conflicts with any write that it has not seen.
  let [ver, iat] = [operation === 'update' ? source.ver + 1 : nextVersion, holders.atSeconds];
  if (operation === 'export') {
    // A SecretEnvelope's version number is its signing time, and must be higher than that of every stored version.
    const [latest] = await secrets.versions(path, deadline);
    if (change.source.ver === undefined && latest?.ver !== source.ver) {
      const detail = `Cannot export ${secret}: another writer changed it at the same time. Try again`;
      throw new ProblemError('conflict', { reason: 'changed_during_export', detail });
    }
    ver = iat = Math.max(iat, (latest?.ver ?? 0) + 1);
    if (iat > holders.atSeconds + maxSecondsAhead) throw createVersionAheadError(secret, ver - 1);
  }
  const options = { to: target, content, writer: session.requireIdentity(), ver, iat };
  return {
    ...(await encryptBindingSecret({ namespace, binding, secret }, options)),
    keys: [...values.keys()].toSorted(),
    fromVersion: source.ver,
    recipients: target.recipients,
    leftOut: target.leftOut,
    isForVariables: described?.variables === true,
    ...(holders.isKeeperRunning === undefined ? {} : { isKeeperRunning: holders.isKeeperRunning }),
  };
}

/** How far an exported envelope may be dated ahead in order to follow the latest version. */
const maxSecondsAhead = 3600;

async function readSource(
  secrets: SecretCalls,
  { isWriterAllowed }: BindingChange,
  { path, ver }: BindingChange['source'],
  deadline: Deadline,
): Promise<ReadBindingSecret> {
  const { namespace, binding, secret = '' } = readBindingPath(path)!;
  try {
    return await readBindingSecret(secrets, { namespace, binding, secret, ver, isWriterAllowed }, deadline);
  } catch (error) {
    if (!isProblemError(error) || error.code !== 'not_found') throw error;
    // The service gives the same error for a version that does not exist and for one that the caller may not read.
    const isWritten = await secrets.versions(path, deadline).then(
      (all) => ver === undefined || all.some((each) => each.ver === ver),
      (refusal: unknown) => !isProblemError(refusal) || refusal.code !== 'not_found',
    );
    if (!isWritten) throw new ProblemError('not_found', { detail: 'The version to start from was never written' });
    throw new ProblemError('denied', {
      reason: 'holder_needed',
      detail: `Cannot use the stored values of ${secret}: the service cannot decrypt them, so the change needs a keeper or reader of ${namespace}/${binding} that the version was encrypted to`,
      cause: error,
    });
  }
}

/**
 * Leaves out the holders that could not decrypt the source, unless the caller names them. Anyone who may edit a binding
 * can add a keeper or reader, which must not receive stored values just because a writer changes another key.
 */
function restrictHolders(holders: KeyHolders, { header }: ReadBindingSecret, alsoTo: readonly string[]): KeyHolders {
  const keysets = holders.keysets.filter(({ id }) => header.rcp.includes(`k:${id}`) || alsoTo.includes(id));
  if (keysets.length === 0) {
    throw new ProblemError('denied', {
      reason: 'earlier_values_not_shared',
      detail:
        "Cannot carry over the stored values: they were encrypted to none of the binding's keepers or readers. Name the ones that are to receive them",
    });
  }
  const recipients = keysets.map(({ id }) => id);
  const added = holders.recipients.filter((id) => !recipients.includes(id));
  const leftOut = [...holders.leftOut, ...added.map((id) => ({ id, why: 'not_named' as const }))];
  return { ...holders, keysets, recipients, leftOut };
}

function createVersionAheadError(secret: string, latest: number): ProblemError {
  const detail = `Cannot create an envelope for ${secret}: an envelope's version number is the time of signing, and the latest version, ${latest}, is far ahead of that. Write the secret directly, or use another secret name`;
  return new ProblemError('conflict', { reason: 'version_ahead_of_time', detail });
}
