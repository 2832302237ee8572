/** Timeouts and TLS of the listeners for HTTP. @module */
import { constants } from 'node:crypto';
import type { ServerOptions } from 'node:https';
import type { SecureContextOptions } from 'node:tls';

/** What connections that do not get on may take: milliseconds until they are closed, and memory. */
export interface ListenerTimeouts {
  /** From the connection, or the request's first byte, to the end of its headers. */
  readonly headersMilliseconds: number;
  /** To the end of the request. */
  readonly requestMilliseconds: number;
  /** Between requests. */
  readonly idleMilliseconds: number;
  /** How often the first two are looked at. */
  readonly checkMilliseconds: number;
  /** Until an answer has been taken. */
  readonly answerMilliseconds: number;
  /** Of all bodies together that are still coming. */
  readonly unfinishedBytes: number;
  /** Of all answers together that are not yet taken. */
  readonly unreadBytes: number;
}

/** Headers: with the interval of the checks at most 10 s; request: 15 s; bytes: an eighth of the chart's limit, each. */
export const defaultTimeouts: ListenerTimeouts = {
  headersMilliseconds: 9000,
  requestMilliseconds: 14_000,
  idleMilliseconds: 65_000,
  checkMilliseconds: 1000,
  answerMilliseconds: 30_000,
  unfinishedBytes: 67_108_864,
  unreadBytes: 67_108_864,
};

/**
 * The timeouts of the webhook listener. The API server reuses an idle connection for 90 seconds. If the webhook closed
 * it first, a review could be sent just as it closes, and the pod would be refused.
 */
export const webhookTimeouts: ListenerTimeouts = { ...defaultTimeouts, idleMilliseconds: 120_000 };

/** Shape: PEM. */
interface TlsMaterial {
  readonly certificate: string;
  readonly key: string;
}

/** TLS settings that a reload keeps. */
export function secureContextOf({ certificate, key }: TlsMaterial): SecureContextOptions {
  // No stateless tickets, and nobody here keeps sessions: each connection proves the client's key anew.
  const secureOptions = constants.SSL_OP_NO_TICKET;
  return { minVersion: 'TLSv1.3', maxVersion: 'TLSv1.3', secureOptions, cert: certificate, key };
}

/** What both listeners for HTTP tell Node. */
export function serverOptions(o: TlsMaterial & { readonly timeouts: ListenerTimeouts }): ServerOptions {
  return {
    ...secureContextOf(o),
    ALPNProtocols: ['http/1.1'],
    handshakeTimeout: o.timeouts.headersMilliseconds,
    headersTimeout: o.timeouts.headersMilliseconds,
    requestTimeout: o.timeouts.requestMilliseconds,
    keepAliveTimeout: o.timeouts.idleMilliseconds,
    connectionsCheckingInterval: o.timeouts.checkMilliseconds,
    insecureHTTPParser: false,
    noDelay: true,
  };
}
