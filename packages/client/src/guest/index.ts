/**
 * The guest's side of a link. This entry point uses only WebCrypto, `fetch` and `@letterlock/protocol`, so the web page
 * and the command line run the same code.
 * @module
 */
export { connectToPage } from './fetch-transport.ts';
export { createGuestKeys, type GuestKeys, type GuestSigner } from './guest-keys.ts';
export { LinkVisit, type GuestTransport, type GuestView, type ReceivedSecret } from './link-visit.ts';
export type { GuestSecret } from './web-envelope.ts';
