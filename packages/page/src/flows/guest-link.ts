/** Defines what both flows work with. @module */
import type { LinkVisit } from '@letterlock/client/guest';
import { isProblemError } from '@letterlock/protocol';
import type { LinkStorage } from '../storage/link-storage.ts';

/** One link, at the service and in this browser. */
export interface GuestLink {
  readonly visit: LinkVisit;
  readonly storage: LinkStorage;
}

/** Ignores a refusal which means that the link's state has changed, and throws any other error again. */
export function ignoreStateChange(error: unknown): undefined {
  if (isProblemError(error) && (error.members.st !== undefined || error.members.limit === 'guests')) return undefined;
  throw error;
}
