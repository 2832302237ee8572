/** Serves `letterlock.v1.Peer`, through which a sealed replica asks this one to unseal it. @module */
import { randomUUID } from 'node:crypto';
import type { sendUnaryData, ServerUnaryCall } from '@grpc/grpc-js';
import type { Installation, ReceivedFacts } from '@letterlock/core';
import {
  canonicalBytes,
  decodeDocument,
  limits,
  peerUnsealRequest,
  ProblemError,
  readClaims,
} from '@letterlock/protocol';
import type { Logger } from 'pino';
import { defineByteMethod, encodeDocument, toProblem, requireSmallMetadata, problemToStatus } from './call-messages.ts';
import type { GrpcService } from './grpc-listener.ts';

export const peerDefinition = { unseal: defineByteMethod('/letterlock.v1.Peer/Unseal') };

export interface PeerServiceOptions {
  readonly installation: Installation;
  /**
   * Throws if the store was rolled back to older data. This replica must then refuse to unseal other replicas. A
   * freshly started replica cannot detect the rollback, so it would accept the old data as current, and could later
   * unseal further replicas.
   */
  readonly checkStore: () => Promise<void>;
  readonly log: Logger;
  readonly unsealed: () => void;
  /**
   * Records that this replica refused to unseal a peer.
   * @param reason - The reason that was logged. It never contains text from the caller.
   */
  readonly refused: (reason: string) => void;
}

export function createPeerService(options: PeerServiceOptions): GrpcService {
  const { installation, log } = options;
  return (findCaller) => {
    const handle = async (call: ServerUnaryCall<Buffer, Buffer>, requestId: string): Promise<Buffer> => {
      const caller = findCaller(call.getPeer());
      if (caller === undefined) throw new ProblemError('bad_proof', { reason: 'client_key' });
      requireSmallMetadata(call.metadata);
      if (call.request.length > limits.peerMessageBytes)
        throw new ProblemError('too_large', { reason: 'grpc_message' });
      const request = readClaims(peerUnsealRequest, decodeDocument(call.request));
      const received: ReceivedFacts = { requestId, channel: { listener: 'peer' } };
      await options.checkStore();
      const response = await installation.unsealPeer(request, caller.thumbprint, received);
      if (request.change === undefined) {
        log.warn({ requestId }, 'Unsealed another replica');
        options.unsealed();
      } else log.info({ requestId }, 'Sent the keys of the pending change of the admins to another replica');
      return encodeDocument(canonicalBytes({ ...response }));
    };
    const finish = async (call: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>): Promise<void> => {
      const requestId = randomUUID();
      let response: Buffer;
      try {
        response = await handle(call, requestId);
      } catch (error) {
        const problem = toProblem(error);
        const { code, reason } = problem;
        log[code === 'internal' ? 'error' : 'warn']({ requestId, code, reason, error }, 'Refused a replica');
        options.refused(reason ?? code);
        done(problemToStatus(problem));
        return;
      }
      done(null, response);
    };
    const unseal = (call: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>): void => {
      void finish(call, done);
    };
    return { definition: peerDefinition, implementation: { unseal } };
  };
}
