/**
 * Limits the number of gRPC connections from agents and replicas, and disconnects pods that have been revoked.
 * @module
 */
import { X509Certificate } from 'node:crypto';
import type { Clock } from '@letterlock/core';
import type { Logger } from 'pino';
import { toBuffer } from '../grpc/call-messages.ts';
import type { GrpcListener, GrpcListenerOptions } from '../grpc/grpc-listener.ts';
import { createConnectionPool, type SharedConnectionPool } from '../http/limits/share-connections.ts';

const logIntervalSeconds = 60;
const maxUnauthenticatedConnections = 1024;
/**
 * The authenticated connections that are allowed in addition to one for each agent, as a share of the limit on agents
 * and at least. An agent has two connections for half a minute after it renews its certificate.
 */
const spareConnectionShare = 0.25;
const minSpareConnections = 64;

/** Creates the gRPC listener's connection limits. Reaching a limit is logged at most once a minute. */
export function createGrpcConnectionLimits({
  clock,
  log,
  maxAgents,
}: {
  readonly maxAgents: number;
  readonly clock: Clock;
  readonly log: Logger;
}): NonNullable<GrpcListenerOptions['pools']> {
  const createLimit = (whose: string, most: number): SharedConnectionPool => {
    let nextLogSeconds = 0;
    return createConnectionPool(most, () => {
      const now = clock.monotonicSeconds();
      if (now < nextLogSeconds) return;
      nextLogSeconds = now + logIntervalSeconds;
      log.warn({ whose, most }, 'Closed a gRPC connection because the connection limit was reached');
    });
  };
  const spare = Math.max(minSpareConnections, Math.ceil(maxAgents * spareConnectionShare));
  return {
    strangers: createLimit('strangers', maxUnauthenticatedConnections),
    believed: createLimit('believed', maxAgents + spare),
  };
}

/**
 * Closes every connection whose client certificate was issued to the pod. This includes connections whose certificate
 * has expired, because their calls may still be running.
 */
export function disconnectPod(listener: Pick<GrpcListener, 'closeWhere'>, podUid: string): void {
  const name = `/pod/${podUid}`;
  // Search the certificate's raw bytes for the pod's UID, and parse the certificate only on a match. Parsing thousands
  // of agent certificates would stall the server at each pod deletion.
  listener.closeWhere(
    ({ certificate }) =>
      toBuffer(certificate).includes(name) && new X509Certificate(certificate).subjectAltName?.endsWith(name) === true,
  );
}
