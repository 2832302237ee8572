/** Stores and delivers versioned secrets. @module */
export { chooseAccounts } from './audience.ts';
export { listLatestVersions } from './latest-versions.ts';
export { Secrets } from './secrets.ts';
