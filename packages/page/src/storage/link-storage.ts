/** Stores a guest's keys and the encrypted secret in IndexedDB, so that a reload loses neither. @module */
import type { GuestKeys } from '@letterlock/client/guest';
import { lifetimes, type Envelope, type LinkDescriptor } from '@letterlock/protocol';

/** A secret as the service delivered it. Only the guest's non-extractable key decrypts it. */
export interface Delivery {
  readonly descriptor: LinkDescriptor;
  readonly envelope: Envelope;
  /** When the browser deletes the secret and the keys, in milliseconds since 1970. */
  readonly deleteAt: number;
}

/** Everything that the browser stores about one link. */
export interface StoredLink {
  readonly keys: GuestKeys;
  readonly delivery?: Delivery;
}

/** The storage for one link. No method rejects, because the page also works in a browser that refuses to store data. */
export interface LinkStorage {
  read(): Promise<StoredLink | undefined>;
  /** Stores the keys unless another tab has stored some. Returns the keys to use, or undefined if storing failed. */
  addKeys(keys: GuestKeys): Promise<GuestKeys | undefined>;
  /** Replaces the record, and returns whether the record is on disk. */
  write(link: StoredLink): Promise<boolean>;
  /** Deletes the record, and returns whether that succeeded. */
  remove(): Promise<boolean>;
}

const storeName = 'links';
/** Keys outlive the longest link. The time is relative, because the browser's clock may differ from the service's. */
const keyMilliseconds = (lifetimes.onceMaximum + 86_400) * 1000;
/** Some browsers never respond to a request to open a database if storage is blocked. */
const openTimeoutMilliseconds = 15_000;

/** Opens the storage for a link, and deletes the expired records of all links. */
export async function openLinkStorage(id: string): Promise<LinkStorage> {
  const database = await openDatabase().catch(() => undefined);
  const run = (change: (store: IDBObjectStore) => void): Promise<boolean> => runTransaction(database, change);
  const toRecord = (link: StoredLink): object => ({
    ...link,
    deleteAt: link.delivery?.deleteAt ?? Date.now() + keyMilliseconds,
  });
  await run((store) => {
    onSuccess(store.index('deleteAt').getAllKeys(IDBKeyRange.upperBound(Date.now())), (expired) => {
      for (const key of expired) store.delete(key);
    });
  });
  return {
    async read() {
      let found: StoredLink | undefined;
      await run((store) => onSuccess<StoredLink | undefined>(store.get(id), (link) => (found = link)));
      return found;
    },
    async addKeys(keys) {
      let chosen = keys;
      const isStored = await run((store) => {
        onSuccess<StoredLink | undefined>(store.get(id), (link) => {
          if (link === undefined) store.put(toRecord({ keys }), id);
          else chosen = link.keys;
        });
      });
      return isStored ? chosen : undefined;
    },
    write: (link) => run((store) => store.put(toRecord(link), id)),
    remove: () => run((store) => store.delete(id)),
  };
}

function openDatabase(): Promise<IDBDatabase> {
  return new Promise((resolve, reject) => {
    const request = indexedDB.open('letterlock', 1);
    request.addEventListener('upgradeneeded', () => {
      request.result.createObjectStore(storeName).createIndex('deleteAt', 'deleteAt');
    });
    onSuccess(request, resolve);
    request.addEventListener('error', () => reject(request.error));
    setTimeout(() => reject(new Error('Cannot open the database: it does not respond')), openTimeoutMilliseconds);
  });
}

/** Runs a transaction, and returns whether it was committed. */
function runTransaction(database: IDBDatabase | undefined, change: (store: IDBObjectStore) => void): Promise<boolean> {
  if (database === undefined) return Promise.resolve(false);
  return new Promise<boolean>((resolve) => {
    // The service deletes its copy after this write, so the write must be on disk first.
    const transaction = database.transaction(storeName, 'readwrite', { durability: 'strict' });
    transaction.addEventListener('complete', () => resolve(true));
    transaction.addEventListener('abort', () => resolve(false));
    change(transaction.objectStore(storeName));
  }).catch(() => false);
}

function onSuccess<T>(request: IDBRequest<T>, use: (result: T) => void): void {
  request.addEventListener('success', () => use(request.result));
}
