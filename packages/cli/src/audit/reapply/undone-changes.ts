/**
 * Turns audit records into the list of changes that a restore has undone, each with the command that repeats it. A
 * record may be unverified, so every value that reaches a command is validated first.
 * @module
 */
import {
  argumentsAct,
  array,
  boolean,
  hash,
  integer,
  isProblemError,
  limits,
  openObject,
  operations,
  optional,
  parseArgumentsObject,
  type AuditRecordClaims,
  type Grant,
  type JcsValue,
  type Reader,
} from '@letterlock/protocol';
import { quoteForShell } from '../../errors/shell-word.ts';
import type { TrailRecord, TrailReport } from './newer-trail.ts';

/** The state that a change led to, for the changes that can be compared with the restored service. */
export type Outcome =
  | { readonly of: 'identity'; readonly id: string }
  /** `grant` is undefined if the grant was deleted. */
  | { readonly of: 'grant'; readonly who: string; readonly path: string; readonly grant: Grant | undefined }
  | { readonly of: 'rotation' | 'retirement'; readonly keyId: string }
  | { readonly of: 'quorum'; readonly wanted: ReturnType<typeof quorumArguments> };

interface Description {
  /** Names what the change acted on. A later change to the same subject replaces an earlier one. */
  readonly subject: string;
  readonly text: string;
  /** The people who can repeat the change, as text for the report. */
  readonly by: string;
  readonly command: string;
  readonly outcome?: Outcome;
  /** The audit object whose creation the change depends on. */
  readonly needs?: string;
}

export interface UndoneChange extends Omit<Description, 'needs' | 'command'> {
  /** Undefined if the change can give access and its record may be forged. */
  readonly command: string | undefined;
  readonly act: string;
  /** The time of the change, in Unix seconds. */
  readonly at: number;
  readonly isVerified: boolean;
}

/** Describes a record. `args` is undefined if the log lacks the operation's arguments, as in earlier releases. */
type Describe = (record: AuditRecordClaims, args: JcsValue | undefined) => Description | undefined;

const quorumArguments = openObject({
  admins: array(hash, limits.admins),
  gen: integer(1),
  k: integer(1),
  rotate_instance_key: optional(boolean),
  unsealers: array(hash, limits.unsealers),
});
const [admin, quorum] = ['an admin', 'a quorum of admins'];
/** The acts whose command can give someone access. */
const accessActs = new Set([
  'grant.put',
  'images.set',
  'peer_unseal.set',
  'quorum.change',
  'release_key.approve',
  'unsealer.add',
]);

/** Builds a `Describe` for the records whose object matches a pattern. */
function matching(pattern: RegExp, describe: (...parts: readonly string[]) => Description): Describe {
  return ({ obj }) => {
    const parts = pattern.exec(obj);
    return parts === null ? undefined : describe(...parts.slice(1));
  };
}

const describeWrap = (verb: string): Describe =>
  matching(/^wrap\/([\w-]{22})$/, (id) => ({
    subject: `wrap/${id}`,
    text: `The one-time secret ${id} was ${verb}`,
    by: 'its sender',
    command: `letterlock revoke ${id}`,
    needs: `wrap/${id}`,
  }));

const describeLink = (verb: string): Describe =>
  matching(/^link\/([\w-]{22})$/, (id) => ({
    subject: `link/${id}`,
    text: `The link ${id} was ${verb}`,
    by: 'its owner or an admin',
    command: `letterlock link revoke ${id}`,
    needs: `link/${id}`,
  }));

const describeReleaseKey = (command: string, verb: string): Describe =>
  matching(/^sys\/releases\/([\w-]{43})$/, (id) => ({
    subject: `release-key/${id}`,
    text: `The release key ${id} was ${verb}`,
    by: quorum,
    command: `letterlock quorum release-key ${command} ${id} --file repeat.signed`,
  }));

const describeGrant: Describe = ({ act, obj }, args) => {
  const grant = act === 'grant.put' ? readArguments(operations['grant.put'], args) : undefined;
  const named = act === 'grant.put' ? grant : readArguments(operations['grant.delete'], args);
  if (named === undefined) {
    const grantee = obj.slice('grant/'.length);
    const text = `A grant of ${grantee} was changed or deleted, and the log does not say which`;
    return { subject: obj, text, by: admin, command: `letterlock grant list --who ${quoteForShell(grantee)}` };
  }
  const { who, path } = named;
  return {
    subject: `grant/${who} ${path}`,
    text: `The grant of ${who} on ${path} was ${grant === undefined ? 'deleted' : `set to ${grant.verbs.join(', ')}`}`,
    by: admin,
    command: formatGrantCommand(who, path, grant),
    outcome: { of: 'grant', who, path, grant },
  };
};

const describers: Readonly<Record<string, Describe>> = {
  'identity.revoke': matching(/^id\/([\w-]{43})$/, (id) => ({
    subject: `id/${id}`,
    text: `The identity ${id} was revoked`,
    by: admin,
    command: `letterlock identity revoke ${id}`,
    outcome: { of: 'identity', id },
  })),
  'identity.rotate': matching(/^id\/([\w-]{43})$/, (id) => ({
    subject: `keyset/${id}`,
    text: `The identity ${id} replaced its receiving key`,
    by: 'its owner',
    command: 'letterlock identity register',
  })),
  'grant.put': describeGrant,
  'grant.delete': describeGrant,
  'wrap.open': describeWrap('opened'),
  'wrap.acknowledge': describeWrap('opened'),
  'wrap.revoke': describeWrap('revoked'),
  'link.confirm': describeLink('used'),
  'link.submit': describeLink('used'),
  'link.acknowledge': describeLink('used'),
  'link.revoke': describeLink('revoked'),
  'secret.destroy': matching(/^secret\/([\w./-]+)#(\d+)$/, (path, ver) => ({
    subject: `secret/${path}#${ver}`,
    text: `Version ${ver} of ${path} was destroyed`,
    by: 'anyone with the permission destroy',
    command: `letterlock secret destroy ${path} --ver ${ver}`,
    needs: `secret/${path}#${ver}`,
  })),
  'secret.write': matching(/^secret\/([\w./-]+)#(\d+)$/, (path, ver) => {
    const [, binding, secret] = /^k8s\/([^/]+\/[^/]+)\/([^/]+)$/.exec(path) ?? [];
    return {
      subject: `secret/${path}`,
      text: `Version ${ver} of ${path} was written`,
      by: 'a writer who has the value',
      command:
        binding === undefined
          ? `letterlock secret write ${path} --ver ${ver} --to READER`
          : `letterlock secret write ${secret} --binding ${binding} --from-env-file FILE`,
    };
  }),
  // The removal of a single unused key has the object `bk/<namespace>/<binding>#<n>`, and does not match.
  'binding.purge': matching(/^(?:bk|secret\/k8s)\/([a-z\d-]+)\/([a-z\d-]+)(?:$|\/)/, (namespace, name) => ({
    subject: `bk/${namespace}/${name}`,
    text: `The values of the binding ${namespace}/${name} were purged`,
    by: 'its owner, after applying it with "deletionPolicy: Purge"',
    command: `kubectl -n ${namespace} delete secretbinding ${name}`,
  })),
  'envelope_key.rotate': matching(/^ek\/([\w-]{43})$/, (keyId) => ({
    subject: 'ek',
    text: 'The envelope key was rotated',
    by: admin,
    command: 'letterlock envelope rotate-key',
    outcome: { of: 'rotation', keyId },
  })),
  'envelope_key.retire': matching(/^ek\/([\w-]{43})$/, (keyId) => ({
    subject: `ek/${keyId}`,
    text: `The envelope key ${keyId} was retired`,
    by: admin,
    command: 'letterlock envelope retire-key',
    outcome: { of: 'retirement', keyId },
  })),
  'images.set': (_record, args) => ({
    subject: 'images',
    text: 'The list of allowed server images was replaced',
    by: quorum,
    command: `letterlock quorum images ${readArguments(operations['images.set'], args)?.images.join(' ') ?? 'DIGEST'} --file repeat.signed`,
  }),
  'peer_unseal.set': (_record, args) => ({
    subject: 'peer-unseal',
    text: 'The mode of peer unseal was set',
    by: quorum,
    command: `letterlock quorum peer-unseal ${readArguments(operations['peer_unseal.set'], args)?.mode ?? 'MODE'} --file repeat.signed`,
  }),
  'release_key.approve': describeReleaseKey('approve', 'approved'),
  'release_key.withdraw': describeReleaseKey('withdraw', 'withdrawn'),
  'min_release.raise': (_record, args) => ({
    subject: 'min-release',
    text: 'The lowest accepted release was raised',
    by: quorum,
    command: `letterlock quorum min-release ${readArguments(openObject({ n: integer() }), args)?.n ?? 'NUMBER'} --file repeat.signed`,
  }),
  'unsealer.add': matching(/^unsealer\/([\w-]{43})$/, (id) => ({
    subject: `unsealer/${id}`,
    text: `The unsealer ${id} was added`,
    by: quorum,
    command: 'letterlock quorum add-unsealer CERTIFICATE',
  })),
  'quorum.cancel': ({ req }) => ({
    subject: `cancel/${req}`,
    text: 'The change of the admins that was pending was cancelled',
    by: `${quorum}, if it is pending again`,
    command: 'letterlock quorum cancel',
  }),
  'quorum.change': (_record, args) => {
    const wanted = readArguments(quorumArguments, args);
    const unsealers = wanted?.unsealers.join(', ') || 'none';
    const sets = wanted && `: ${wanted.k} of the admins ${wanted.admins.join(', ')}, and the unsealers ${unsealers}`;
    return {
      subject: 'quorum',
      text: `A change of the admins or unsealers was approved${sets ?? ''}`,
      by: quorum,
      command: 'letterlock quorum change --remove NAME',
      ...(wanted === undefined ? {} : { outcome: { of: 'quorum', wanted } }),
    };
  },
};

/** Returns whether `listUndoneChanges` needs a record. */
export function isChangeRecord({ act, outcome, factor }: AuditRecordClaims): boolean {
  const isNeeded =
    Object.hasOwn(describers, act) || act === argumentsAct || ['wrap.store', 'link.create'].includes(act);
  return isNeeded && outcome === 'ok' && factor !== 'configuration';
}

/**
 * Lists the last change to each subject, unless the restored store contains it. The oldest change comes first.
 * @param trustsUnverified - Whether an unverified record replaces an earlier verified one. If it always did, a line
 * that anyone can append to the log could hide the deletion of a grant.
 */
export function listUndoneChanges(
  { records, backupBefore }: Pick<TrailReport, 'records' | 'backupBefore'>,
  trustsUnverified = false,
): readonly UndoneChange[] {
  const formatPlace = ({ rep, req }: TrailRecord, isVerified: boolean): string => `${rep} ${req} ${isVerified}`;
  const argumentRecords = new Map(
    records.filter(({ act }) => act === argumentsAct).map((each) => [formatPlace(each, each.isVerified), each.obj]),
  );
  // A secret that was created after the backup does not come back, so there is nothing to revoke or destroy.
  const neverBackedUp = new Set(
    records
      .filter(
        ({ act, at, isVerified }) =>
          ['wrap.store', 'link.create', 'secret.write'].includes(act) && isVerified && at > backupBefore,
      )
      .map(({ obj }) => obj),
  );
  const latest = new Map<string, { readonly record: TrailRecord; readonly description: Description }>();
  for (const record of records) {
    const args = parseArgumentsObject(record.act, argumentRecords.get(formatPlace(record, record.isVerified)) ?? '');
    const description = describers[record.act]?.(record, args);
    if (description === undefined) continue;
    const before = latest.get(description.subject)?.record;
    if (before?.isVerified === true && before.isUndone && !record.isVerified && !trustsUnverified) continue;
    latest.delete(description.subject);
    latest.set(description.subject, { record, description });
  }
  return [...latest.values()].flatMap(({ record, description: { needs, ...description } }) => {
    const { act, at, isVerified, isUndone } = record;
    const command = isVerified || !accessActs.has(act) ? description.command : undefined;
    return isUndone && !neverBackedUp.has(needs ?? '') ? [{ ...description, command, act, at, isVerified }] : [];
  });
}

/** Returns the command that gives a grant, or that deletes it if `grant` is undefined. */
export function formatGrantCommand(who: string, path: string, grant: Grant | undefined): string {
  const grantee = quoteForShell(who);
  if (grant === undefined) return `letterlock grant delete --who ${grantee} --path ${path}`;
  const command = `letterlock grant put --who ${grantee} --path ${path} --verbs ${grant.verbs.join(',')}`;
  return grant.until === undefined ? command : `${command} --for DURATION`;
}

function readArguments<T>(reader: Reader<T>, args: JcsValue | undefined): T | undefined {
  try {
    return args === undefined ? undefined : reader(args, '');
  } catch (error) {
    if (isProblemError(error)) return undefined;
    throw error;
  }
}
