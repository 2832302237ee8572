/** Exports the links through which people without an identity send secrets, receive secrets or join. @module */
export { Links, type LinkAct } from './links.ts';
export { LinkGuests } from './link-guests.ts';
