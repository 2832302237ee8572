/** Keeps one SDK client for each server, so that a poll needs no new TLS handshake. @module */
import type { Identity, LetterlockClient } from '@letterlock/client';
import type { ReplicaAddress } from '../admin/unseal-replicas.ts';
import { createClientForIdentity } from '../connection/connect.ts';

export interface ServerConnection {
  /** The server's address, as messages name it. */
  readonly shown: string;
  readonly client: LetterlockClient;
}

export class ServerConnections implements Disposable {
  readonly #identity: Identity;
  #open = new Map<string, ServerConnection>();

  constructor(identity: Identity) {
    this.#identity = identity;
  }

  /** Returns a connection for each address, and closes the connections to all other addresses. */
  connect(addresses: readonly ReplicaAddress[], fingerprint: string): readonly ServerConnection[] {
    const before = this.#open;
    this.#open = new Map();
    for (const { shown, address } of addresses) {
      const key = `${fingerprint} ${address.origin} ${address.addresses.join()}`;
      // The SDK must not retry. A server takes a repeated request as the confirmation that its hold has been stored.
      const options = { address, trust: { pinned: fingerprint }, attempts: 1 };
      this.#open.set(key, before.get(key) ?? { shown, client: createClientForIdentity(this.#identity, options) });
      before.delete(key);
    }
    for (const { client } of before.values()) client.close();
    return [...this.#open.values()];
  }

  /** Closes a connection, so that the next poll verifies the server from the start. */
  drop(connection: ServerConnection): void {
    connection.client.close();
    for (const [key, each] of this.#open) if (each === connection) this.#open.delete(key);
  }

  [Symbol.dispose](): void {
    for (const connection of this.#open.values()) this.drop(connection);
  }
}
