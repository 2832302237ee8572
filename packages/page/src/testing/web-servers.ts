/** Runs the web servers that operators put in front of the page, on loopback. @module */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer, request as forward, type RequestListener, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { extname } from 'node:path';

/** A server that is listening. */
export interface WebServer extends Disposable {
  readonly port: number;
}

const mediaTypes: Readonly<Record<string, string>> = {
  '.css': 'text/css',
  '.html': 'text/html',
  '.js': 'text/javascript',
  '.json': 'application/json',
  '.svg': 'image/svg+xml',
};

/** Serves files under `/letterlock/` with no security headers, as a simple static host does. */
export function startStaticHost(files: Readonly<Record<string, string>>): Promise<WebServer> {
  const server = createServer(({ url = '' }, response) => {
    const name = url.replace('/letterlock/', '') || 'index.html';
    const text = files[name];
    if (text === undefined) response.writeHead(404).end();
    else response.writeHead(200, { 'Content-Type': mediaTypes[extname(name)]! }).end(text);
  });
  return listen(server);
}

/** Terminates TLS with a self-signed certificate, and forwards each request as an Ingress does. */
export function startTlsProxy(port: number): Promise<WebServer> {
  const command = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=secrets.test -keyout -';
  const pem = execFileSync('openssl', command.split(' '), { stdio: 'pipe' });
  const relay: RequestListener = (request, response) => {
    const headers = { ...request.headers, 'x-forwarded-for': '127.0.0.1', 'x-forwarded-proto': 'https' };
    const options = { host: '127.0.0.1', port, method: request.method, path: request.url, headers };
    const upstream = forward(options, (reply) => reply.pipe(response.writeHead(reply.statusCode!, reply.headers)));
    request.pipe(upstream.on('error', () => response.destroy()));
  };
  return listen(createHttpsServer({ cert: pem, key: pem }, relay));
}

async function listen(server: Server): Promise<WebServer> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  };
}
