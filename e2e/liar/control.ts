/** Calls the controls of a lying server, which server/preload.ts defines. @module */
import { once } from 'node:events';
import { Agent, request, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Progress } from './server/liar.ts';

export class LiarControl implements Disposable {
  readonly #port: number;
  readonly #agent = new Agent({ keepAlive: true });

  constructor(port: number) {
    this.#port = port;
  }

  async call<T = void>(name: string, ...values: readonly unknown[]): Promise<T> {
    const options = { host: '127.0.0.1', port: this.#port, method: 'POST', path: `/${name}`, agent: this.#agent };
    const [response] = (await once(request(options).end(JSON.stringify(values)), 'response')) as [IncomingMessage];
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(`The liar's control ${name} failed: ${body}`);
    return JSON.parse(body) as T;
  }

  getProgress(order: string): Promise<Progress> {
    return this.call('getProgress', order);
  }

  listObtainedSecrets(): Promise<readonly string[]> {
    return this.call('listObtainedSecrets');
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }
}
