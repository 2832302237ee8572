/** Runs the store's reads and transactions as SQL statements on one connection. @module */
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import type { Compare, Entry, RangeRequest, RangeResponse, Transaction, TransactionResponse } from '@letterlock/core';

/** The size of the values at which a page ends early, so that memory use is bounded however large the values are. */
const maxPageBytes = 8_388_608;

const statements = {
  beginRead: 'BEGIN',
  beginWrite: 'BEGIN IMMEDIATE',
  commit: 'COMMIT',
  getRevision: 'SELECT revision FROM store',
  setRevision: 'UPDATE store SET revision = ?',
  getRevisions: 'SELECT create_revision, mod_revision FROM entries WHERE key = ?',
  get: 'SELECT key, value, create_revision, mod_revision FROM entries WHERE key = ?',
  page: 'SELECT key, value, create_revision, mod_revision FROM entries WHERE key >= ? AND key < ? ORDER BY key',
  // Node binds an empty array that has no memory as NULL.
  put: `INSERT INTO entries VALUES (?1, ?2, ?2, coalesce(?3, x''))
    ON CONFLICT (key) DO UPDATE SET mod_revision = excluded.mod_revision, value = excluded.value`,
  delete: 'DELETE FROM entries WHERE key = ?',
} as const;

type Row = readonly [key: string, value: Uint8Array, createRevision: number, modRevision: number];

/** The entries of a store. Every method throws SQLite's own errors. */
export class EntryTable {
  readonly #database: DatabaseSync;
  readonly #sql: Readonly<Record<keyof typeof statements, StatementSync>>;

  constructor(database: DatabaseSync) {
    this.#database = database;
    const prepared = Object.entries(statements).map(([name, text]) => {
      const statement = database.prepare(text);
      statement.setReturnArrays(true);
      return [name, statement] as const;
    });
    this.#sql = Object.fromEntries(prepared) as Record<keyof typeof statements, StatementSync>;
  }

  /** Reads the revision from the file each time, because a backup in another process also writes to the file. */
  readRevision(): number {
    return (this.#sql.getRevision.get() as unknown as readonly [number])[0];
  }

  /** Runs `work` in one SQLite transaction. After a write, it returns only when the commit is synced to disk. */
  atomically<T>(kind: 'beginRead' | 'beginWrite', work: () => T): T {
    this.#sql[kind].run();
    try {
      const result = work();
      this.#sql.commit.run();
      return result;
    } finally {
      // SQLite rolls back by itself after some errors, such as a full disk.
      if (this.#database.isTransaction) this.#database.exec('ROLLBACK');
    }
  }

  /** Reads one key or one page. Call it inside an SQLite transaction. */
  range(request: RangeRequest): RangeResponse {
    const revision = this.readRevision();
    if ('key' in request) {
      const entry = this.#get(request.key);
      return { entries: entry === undefined ? [] : [entry], hasMore: false, revision };
    }
    const { prefix, after, limit } = request;
    // Keys are printable ASCII, so a space sorts before each of their characters, and DEL sorts after each.
    const from = after !== undefined && after >= prefix ? `${after} ` : prefix;
    const entries: Entry[] = [];
    let bytes = 0;
    for (const row of this.#sql.page.iterate(from, `${prefix}\x7f`)) {
      if (entries.length === limit || bytes >= maxPageBytes) return { entries, hasMore: true, revision };
      const entry = toEntry(row as unknown as Row);
      entries.push(entry);
      bytes += entry.value.length;
    }
    return { entries, hasMore: false, revision };
  }

  /** Applies transactions in order, each with its own revision. Call it inside an SQLite transaction. */
  apply(transactions: readonly Transaction[]): readonly TransactionResponse[] {
    const first = this.readRevision();
    let revision = first;
    const responses = transactions.map(({ compare, then, otherwise = [] }): TransactionResponse => {
      const succeeded = compare.every((each) => this.#holds(each));
      const operations = succeeded ? then : otherwise;
      // A `get` returns the value from before the transaction.
      const entries = operations.filter((each) => each.do === 'get').map(({ key }) => this.#get(key));
      let changes = 0;
      for (const each of operations) {
        if (each.do === 'put') changes += Number(this.#sql.put.run(each.key, revision + 1, each.value).changes);
        else if (each.do === 'delete') changes += Number(this.#sql.delete.run(each.key).changes);
      }
      // As in etcd, deleting a missing key changes nothing, not even the revision.
      if (changes > 0) revision += 1;
      return { succeeded, revision, entries };
    });
    if (revision !== first) this.#sql.setRevision.run(revision);
    return responses;
  }

  #get(key: string): Entry | undefined {
    const row = this.#sql.get.get(key);
    return row && toEntry(row as unknown as Row);
  }

  #holds({ key, field, is, revision }: Compare): boolean {
    const row = this.#sql.getRevisions.get(key) as readonly [number, number] | undefined;
    const found = row?.[field === 'create' ? 0 : 1] ?? 0;
    return is === '=' ? found === revision : found > revision;
  }
}

function toEntry([key, value, createRevision, modRevision]: Row): Entry {
  return { key, value, createRevision, modRevision };
}
