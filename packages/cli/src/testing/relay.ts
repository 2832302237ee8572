/** A TCP relay between the CLI and the service, with which a test can drop requests or responses. @module */
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net';

/**
 * The action for a chunk from a client. `pass` forwards it, and `hold` drops it. `pass-without-answer` forwards it, but
 * drops all further responses on that connection.
 */
export type Verdict = 'pass' | 'pass-without-answer' | 'hold';

export class Relay {
  /** The port of the service. */
  targetPort = 0;
  /** Decides what happens to each chunk that a client sends. */
  decideChunk: () => Verdict = () => 'pass';
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor(server: Server) {
    this.#server = server;
    server.on('connection', (client) => this.#relay(client));
  }

  static async listen(): Promise<Relay> {
    const server = createServer();
    await new Promise<void>((resolve) => {
      server.listen(0, '127.0.0.1', resolve);
    });
    return new Relay(server);
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Closes all open connections. The relay still accepts new ones. */
  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.#server.close();
    this.cut();
  }

  #relay(client: Socket): void {
    const service = connect(this.targetPort, '127.0.0.1');
    let isForwardingResponses = true;
    for (const socket of [client, service]) {
      this.#sockets.add(socket);
      socket.on('error', () => undefined);
      socket.once('close', () => {
        this.#sockets.delete(socket);
        client.destroy();
        service.destroy();
      });
    }
    client.on('data', (chunk) => {
      const verdict = this.decideChunk();
      if (verdict === 'hold') return;
      if (verdict === 'pass-without-answer') isForwardingResponses = false;
      service.write(chunk);
    });
    service.on('data', (chunk) => {
      if (isForwardingResponses) client.write(chunk);
    });
  }
}
