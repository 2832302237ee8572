/** Exports the functions that back up a store, check a backup, and restore it. @module */
export { encodeStoreBackup, recordBackup, type StoreSnapshot } from './back-up-store.ts';
export { checkBackup, unlockBackup, type BackupSource, type CheckedBackup } from './check-backup.ts';
export { describeStore, type StoreContents, type StoredInstallation } from './describe-store.ts';
export { hasChangedSince, restoreStore } from './restore-store.ts';
