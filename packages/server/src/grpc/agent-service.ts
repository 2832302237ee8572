/**
 * Serves the gRPC service `letterlock.v1.Agent`. This module enforces the size and rate limits on each call. Every
 * response carries a nonce, which the agent must sign in its next call.
 * @module
 */
import { hash, randomUUID } from 'node:crypto';
import {
  Metadata,
  status,
  type sendUnaryData,
  type ServerUnaryCall,
  type ServerWritableStream,
  type StatusObject,
} from '@grpc/grpc-js';
import { decodeDocument, encodeEvent, headerNames, limits, ProblemError, type WatchEvent } from '@letterlock/protocol';
import type { Logger } from 'pino';
import type { AgentLimit } from './agent-limit.ts';
import {
  toBuffer,
  defineByteMethod,
  encodeDocument,
  toProblem,
  requireSmallMetadata,
  problemToStatus,
} from './call-messages.ts';
import type { GrpcCaller, GrpcService } from './grpc-listener.ts';

/** The agents' gRPC methods that return a single response. The only other method, `Watch`, returns a stream. */
const methods = ['Renew', 'Open', 'Ack', 'Read', 'Write', 'Report', 'Restart'] as const;
export type AgentMethod = (typeof methods)[number];
const getMethodPath = (method: string): string => `/letterlock.v1.Agent/${method}`;
const definition = {
  ...Object.fromEntries(methods.map((name) => [name, defineByteMethod(getMethodPath(name))])),
  Watch: defineByteMethod(getMethodPath('Watch'), true),
};

/** A call as it was received, before the caller is authenticated. */
export interface AgentCall {
  readonly requestId: string;
  /** The path of the gRPC method, in the form `/letterlock.v1.Agent/<Method>`. */
  readonly path: string;
  readonly body: Uint8Array;
  /** The SHA-256 hash of the body, in base64url. */
  readonly bodyHash: string;
  readonly proof: string | undefined;
  readonly writerToken: string | undefined;
  /**
   * Whether the agent wants its watch stream to include delivery plans (signed copies of a binding's settings, such as
   * which files to write).
   */
  readonly wantsPlans?: boolean;
  readonly caller: GrpcCaller;
}

/** The handlers behind the agents' gRPC methods. */
export interface AgentCalls {
  readonly handle: (method: AgentMethod, call: AgentCall) => Promise<string>;
  /** Sends the agent an event for each change to its secrets, until the signal is aborted or an error is thrown. */
  readonly watch: (call: AgentCall, emit: (event: WatchEvent) => void, signal: AbortSignal) => Promise<void>;
  readonly issueNonce: () => string;
  /**
   * Records that a caller's proof (its signature over the call) was not valid.
   * @param caller - The caller, or undefined if its connection has closed.
   */
  readonly proofFailed: (caller: GrpcCaller | undefined) => void;
  /**
   * Applies the rate limit to a caller.
   * @throws 'rate' if the caller is over its limit.
   */
  readonly checkCaller: (caller: GrpcCaller) => void;
}

const proofKey = 'letterlock-proof';
/** The number of Watch streams that a process allows for each agent that it may serve, and in any case. */
const streamsPerAgent = 2;
const minStreams = 4096;
/**
 * The maximum number of Watch streams per pod. A pod needs only one stream, and the margin allows for dead connections
 * that have not been detected yet.
 */
const maxStreamsPerPod = 8;
const failedProofCodes: ReadonlySet<string> = new Set(['bad_proof', 'channel_required']);

export interface AgentServiceOptions {
  readonly calls: AgentCalls;
  readonly limit: AgentLimit;
  readonly log: Logger;
}

export function createAgentService({ calls, limit, log }: AgentServiceOptions): GrpcService {
  const maxStreams = Math.max(minStreams, streamsPerAgent * limit.max);
  let streams = 0;
  /** The number of streams per pod, indexed by the thumbprint of the pod's TLS key. */
  const streamsByPod = new Map<string, number>();
  /**
   * Counts a new stream.
   * @returns A function to call when the stream closes.
   * @throws 'rate' if the pod or the process has too many streams.
   */
  const takeStream = (key: string): (() => void) => {
    const own = streamsByPod.get(key) ?? 0;
    if (streams >= maxStreams || own >= maxStreamsPerPod) {
      throw new ProblemError('rate', {
        reason: 'watch_streams',
        detail: `Too many Watch streams: the limit is ${maxStreamsPerPod} per pod and ${maxStreams} per server`,
        retryAfterSeconds: 5,
      });
    }
    streams += 1;
    streamsByPod.set(key, own + 1);
    return () => {
      streams -= 1;
      const left = streamsByPod.get(key)! - 1;
      if (left === 0) streamsByPod.delete(key);
      else streamsByPod.set(key, left);
    };
  };
  return (findCaller) => {
    const receive = (name: string, peer: string, request: Buffer, metadata: Metadata): AgentCall => {
      const caller = findCaller(peer);
      if (caller === undefined) throw new ProblemError('bad_proof', { reason: 'client_key' });
      // Refuse before any signature is verified, so that a full replica spends little on the agents that it turns away.
      limit.requireRoom(caller);
      calls.checkCaller(caller);
      requireSmallMetadata(metadata);
      const body = decodeDocument(request);
      return {
        requestId: randomUUID(),
        path: getMethodPath(name),
        body,
        bodyHash: hash('sha256', body, 'base64url'),
        // A missing proof is normal on an agent's first call, because the agent has no nonce to sign yet. The error
        // response gives it one.
        proof: readSingleEntry(metadata, proofKey, limits.proofBytes),
        writerToken: readSingleEntry(metadata, headerNames.writerToken, limits.tokenBytes),
        wantsPlans: metadata.get(headerNames.plans).length > 0,
        caller,
      };
    };
    const refuse = (error: unknown, name: string, peer: string): StatusObject => {
      const problem = toProblem(error);
      const { code, reason } = problem;
      if (failedProofCodes.has(code)) calls.proofFailed(findCaller(peer));
      // A revoked key must not keep its place in the limit on agents.
      if (reason === 'workload_revoked') findCaller(peer)?.closeSoon();
      // Thousands of agents may retry at a full replica. A metric counts those refusals.
      const isRoutine = code === 'bad_nonce' || reason === 'agent_limit';
      const level = code === 'internal' ? 'error' : isRoutine ? 'debug' : 'info';
      log[level]({ method: name, code, reason, error }, 'Refused an agent');
      return withNonce(problemToStatus(problem));
    };
    const withNonce = (result: StatusObject): StatusObject => {
      result.metadata.set(headerNames.replayNonce, calls.issueNonce());
      return result;
    };
    const unary = (name: AgentMethod) => (call: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>) => {
      const run = async (): Promise<void> => {
        let response: string;
        try {
          const received = receive(name, call.getPeer(), call.request, call.metadata);
          requireProof(received);
          response = await calls.handle(name, received);
          if (limit.take(received.caller)) received.caller.markAuthenticated();
        } catch (error) {
          done(refuse(error, name, call.getPeer()));
          return;
        }
        const trailer = new Metadata();
        trailer.set(headerNames.replayNonce, calls.issueNonce());
        done(null, encodeDocument(Buffer.from(response)), trailer);
      };
      void run();
    };
    const watch = (call: ServerWritableStream<Buffer, Buffer>): void => {
      const stop = new AbortController();
      // grpc-js closes every stream eventually, even one that was cancelled, failed or lost its connection.
      call.once('close', () => stop.abort());
      const run = async (): Promise<void> => {
        try {
          const received = receive('Watch', call.getPeer(), call.request, call.metadata);
          requireProof(received);
          const leave = takeStream(received.caller.thumbprint);
          try {
            const emit = (event: WatchEvent): void => {
              limit.requireRoom(received.caller);
              limit.take(received.caller);
              received.caller.markAuthenticated();
              call.write(toBuffer(encodeEvent(event)));
            };
            await calls.watch(received, emit, stop.signal);
          } finally {
            leave();
          }
          call.end(withNonce({ code: status.OK, details: '', metadata: new Metadata() }).metadata);
        } catch (error) {
          if (stop.signal.aborted) call.end();
          else call.emit('error', refuse(error, 'Watch', call.getPeer()));
        }
      };
      void run();
    };
    const implementation = { ...Object.fromEntries(methods.map((name) => [name, unary(name)])), Watch: watch };
    return { definition, implementation };
  };
}

/**
 * Checks that a gRPC call has a proof (the agent's signature over the call and a server nonce).
 * @throws 'bad_nonce' if the proof is missing. The response carries a nonce, with which the agent retries.
 */
function requireProof({ proof }: AgentCall): void {
  if (proof === undefined) throw new ProblemError('bad_nonce', { reason: 'proof_missing' });
}

/**
 * Reads a metadata entry that may occur at most once.
 * @throws 'bad_proof' if the entry is repeated, or 'too_large'.
 */
function readSingleEntry(metadata: Metadata, key: string, limitBytes: number): string | undefined {
  const [value, ...more] = metadata.get(key);
  if (value === undefined) return undefined;
  // A comma also means that the entry was repeated: Node joins repeated headers with commas, and a valid proof or token
  // never contains a comma.
  if (more.length > 0 || typeof value !== 'string' || value.includes(',')) {
    throw new ProblemError('bad_proof', { reason: 'proof_duplicate' });
  }
  if (value.length > limitBytes) {
    throw new ProblemError('too_large', { reason: 'metadata', detail: `${key} is longer than ${limitBytes} bytes` });
  }
  return value;
}
