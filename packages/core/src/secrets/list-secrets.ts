/**
 * Lists secrets and their versions in pages. The order is arbitrary, because the store sorts records by keys that are
 * hashes of their paths.
 * @module
 */
import type {
  ListSecretsRequest,
  ListSecretsResponse,
  SecretVersionsRequest,
  SecretVersionsResponse,
} from '@letterlock/protocol';
import type { Permitted } from '../policy/permitted.ts';
import type { Clock, EncryptedStore } from '../store/index.ts';
import { findListedStates } from './listed-state.ts';
import { getFolderEntries, formatListedName, toKeySegment, versions, type Child } from './secret-record.ts';
import { getVersionState } from './stored-versions.ts';

type Shown = Pick<Permitted<'secret.list'>, 'allows' | 'mayList'>;

/** Returns one page of the secrets and folders directly below a path. */
export async function listChildren(
  { store, barrier, clock }: EncryptedStore & { readonly clock: Clock },
  shown: Shown,
  { path, after, limit }: ListSecretsRequest & { readonly limit: number },
): Promise<ListSecretsResponse> {
  const kind = getFolderEntries(path);
  const prefix = path === undefined ? '' : `${path}/`;
  const { entries, hasMore } = await store.range({
    prefix: kind.prefix(barrier),
    limit,
    ...(after === undefined ? {} : { after: kind.getKey(barrier, { path: `${prefix}${after}` }) }),
  });
  const children = entries.map((entry) => kind.open(barrier, entry));
  const source = { store, barrier, nowSeconds: clock.nowSeconds(), isShown: (child: Child) => isShown(child, shown) };
  const visible = children.filter(source.isShown);
  const items = (await findListedStates(source, visible)).map((state, index) => {
    const { path: childPath, ver } = visible[index]!;
    return { name: formatListedName(path, childPath), ...(ver === undefined ? {} : { ver }), ...state };
  });
  if (items.length < visible.length) return { items, next: items.at(-1)!.name };
  const last = children.at(-1);
  return { items, ...(hasMore && last !== undefined ? { next: formatListedName(path, last.path) } : {}) };
}

/**
 * Returns whether the caller may see an entry of a listing. A folder is visible if a grant covers the folder or
 * anything in it.
 */
function isShown({ path, ver }: Child, { allows, mayList }: Shown): boolean {
  if (ver === undefined) return mayList(path.slice(0, -1));
  return allows('list', path) || allows('read', path) || allows('write', path);
}

/** Returns one page of the versions of a secret. */
export async function listVersions(
  { store, barrier, clock }: EncryptedStore & { readonly clock: Clock },
  { path, after, limit }: SecretVersionsRequest & { readonly limit: number },
): Promise<SecretVersionsResponse> {
  const { entries, hasMore } = await store.range({
    prefix: versions.prefix(barrier, toKeySegment(path)),
    limit,
    ...(after === undefined ? {} : { after: versions.getKey(barrier, { path, ver: after }) }),
  });
  const nowSeconds = clock.nowSeconds();
  const items = entries.map((entry) => {
    const record = versions.open(barrier, entry);
    const { ver, writer: wrt, exp, by, sourceEnvelope } = record;
    return {
      ...getVersionState(record, nowSeconds),
      ver,
      wrt,
      ...(exp === undefined ? {} : { exp }),
      ...(by === undefined ? {} : { by }),
      ...(sourceEnvelope === undefined ? {} : { via: 'envelope' }),
    };
  });
  const last = items.at(-1);
  return { items, ...(hasMore && last !== undefined ? { next: last.ver } : {}) };
}
