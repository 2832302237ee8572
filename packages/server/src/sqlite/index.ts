/** Exports the SQLite store, for the commands that back it up, restore it and check it. @module */
export { SqliteStore } from './sqlite-store.ts';
export { StoreFileError } from './store-failures.ts';
