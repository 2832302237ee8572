/**
 * Limits the number of agents that one replica serves. An agent holds its place for as long as it has an authenticated
 * connection. Places are counted by the agent's key, so the second connection that an agent opens when it renews its
 * certificate needs no other place.
 * @module
 */
import { ProblemError } from '@letterlock/protocol';
import type { GrpcCaller } from './grpc-listener.ts';

type Connection = Pick<GrpcCaller, 'thumbprint' | 'onClose' | 'closeSoon'>;

export class AgentLimit {
  readonly max: number;
  readonly #onRefused: () => void;
  /** The authenticated connections, by the thumbprint of the agent's key. */
  readonly #places = new Map<string, Set<Connection>>();

  constructor(max: number, onRefused: () => void = () => undefined) {
    this.max = max;
    this.#onRefused = onRefused;
  }

  /** The number of agents that hold a place. */
  get count(): number {
    return this.#places.size;
  }

  /**
   * Checks that the caller has a place or could get one. It takes no place, so it is safe for unauthenticated callers.
   * @throws 'unavailable' (reason `agent_limit`). The connection is then closed.
   */
  requireRoom(connection: Connection): void {
    if (this.#admits(connection)) return;
    throw new ProblemError('unavailable', {
      reason: 'agent_limit',
      detail: `This replica already serves its limit of ${this.max} agents (agent_limit); the agent will try another replica. If all replicas are full, add replicas or memory, or raise maxAgents`,
      retryAfterSeconds: 1,
    });
  }

  /**
   * Gives an authenticated caller a place until its connection closes.
   * @returns False if other agents have taken the last places since `requireRoom`. The connection is then closed.
   */
  take(connection: Connection): boolean {
    if (!this.#admits(connection)) return false;
    const { thumbprint } = connection;
    const connections = this.#places.get(thumbprint) ?? new Set<Connection>();
    if (connections.has(connection)) return true;
    this.#places.set(thumbprint, connections.add(connection));
    connection.onClose(() => {
      connections.delete(connection);
      if (connections.size === 0) this.#places.delete(thumbprint);
    });
    return true;
  }

  #admits(connection: Connection): boolean {
    if (this.#places.size < this.max || this.#places.has(connection.thumbprint)) return true;
    this.#onRefused();
    // An agent reuses an open connection. Only a new one lets the Kubernetes Service choose another replica.
    connection.closeSoon();
    return false;
  }
}
