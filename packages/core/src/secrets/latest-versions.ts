/** Lists the latest versions of a binding's secrets, for the service's own use. @module */
import type { EncryptedStore } from '../store/index.ts';
import { getFolderEntries, versions, type VersionRecord } from './secret-record.ts';

/**
 * Yields the record of the latest version of each secret directly below a path, without checking any permission.
 * @throws 'unavailable'
 */
export async function* listLatestVersions(place: EncryptedStore, parent: string): AsyncIterable<VersionRecord> {
  for await (const { value: child } of getFolderEntries(parent).every(place)) {
    if (child.ver === undefined) continue;
    const { value } = await versions.read(place, { path: child.path, ver: child.ver });
    if (value !== undefined) yield value;
  }
}
