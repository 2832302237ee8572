/** Where the service of this story is, who may write, and whose writes are counted. @module */
import { CountedWrites } from '../run/counted-writes.ts';
import { sharedNamespace } from '../run/shared-installation.ts';

export const serviceNamespace = sharedNamespace;
/** Its pods receive. */
export const shop = 'letterlock-attacks-shop';
/** Its pods write. */
export const ci = 'letterlock-attacks-ci';

export const writes = new CountedWrites({ by: { namespace: ci, pod: 'writer' }, to: shop, password: 'kept' });
