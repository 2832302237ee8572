/** Stores and delivers versioned secrets. @module */
export { chooseAccounts } from './audience.ts';
export { Secrets } from './secrets.ts';
