/** An API server for tests of keepers: objects and logs by their paths. As a port, as the program kubectl, and as a server that believes one token. @module */
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { makePod } from '@letterlock/core/testing';
import { certificatePem, createSelfSignedCertificate, generateSigningKey } from '@letterlock/crypto';
import { agentContainerName } from '@letterlock/protocol';
import { KeeperError } from '../keeper-error.ts';
import type { ReadApi } from '../read-api.ts';

const bindingsOf = (namespace: string): string =>
  `/apis/letterlock.dev/v1alpha1/namespaces/${namespace}/secretbindings`;
const podsOf = (namespace: string): string => `/api/v1/namespaces/${namespace}/pods`;
const logQuery = `/log?container=${agentContainerName}&tailLines=10000`;

/** Of every fake cluster: it has made the pods that core's `podOf` gives, where they name it as their owner. */
export const replicaSet = {
  apiVersion: 'apps/v1',
  kind: 'ReplicaSet',
  name: 'orders-7c9d',
  uid: 'u-7c9d',
  controller: true,
};
const replicaSetPath = `/apis/apps/v1/namespaces/shop/replicasets/${replicaSet.name}`;

interface Named {
  readonly metadata: { readonly name: string; readonly namespace: string };
}

export class FakeApiServer {
  readonly texts = new Map([
    [replicaSetPath, JSON.stringify({ metadata: { uid: replicaSet.uid }, spec: { template: makePod() } })],
  ]);
  isDenying = false;
  /** Paths that were read. */
  readonly asked: string[] = [];

  putBinding(binding: Named): void {
    this.texts.set(`${bindingsOf(binding.metadata.namespace)}/${binding.metadata.name}`, JSON.stringify(binding));
  }

  putPod({ metadata }: Named, pod: object, log: readonly object[] = []): void {
    const path = `${podsOf(metadata.namespace)}/${metadata.name}`;
    this.texts.set(path, JSON.stringify(pod));
    this.texts.set(`${path}${logQuery}`, log.map((line) => `${JSON.stringify(line)}\n`).join(''));
  }

  /** What the chart has installed, for kubectl. */
  putInstallation(agentDigest: string): void {
    const metadata = { name: 'letterlock-server', namespace: 'll' };
    const sets = { items: [{ metadata, spec: { template: { spec: { containers: [] } } } }] };
    const data = { 'letterlock.yaml': `kubernetes: { agent: { digests: ["${agentDigest}"] } }` };
    this.texts.set('get statefulsets -A -l app.kubernetes.io/name=letterlock -o json', JSON.stringify(sets));
    this.texts.set('get configmap letterlock-server -n ll -o json', JSON.stringify({ metadata, data }));
  }

  readonly read: ReadApi = async (path) => {
    this.asked.push(path);
    if (this.isDenying) throw new KeeperError('denied', `Cannot read ${path} of the cluster: forbidden`);
    return this.texts.get(path);
  };

  /** Puts a program `kubectl` into a folder that answers with what is known now. */
  writeKubectl(folder: string): void {
    mkdirSync(folder, { recursive: true });
    const texts = JSON.stringify(Object.fromEntries(this.texts));
    const program = `#!${process.execPath}
const [texts, words] = [${texts}, process.argv.slice(2)];
const text = texts[words[1] === '--raw' ? words[2] : words.join(' ')];
if (${this.isDenying}) console.error('Error from server (Forbidden): pods is forbidden');
else if (text === undefined) console.error('Error from server (NotFound): not found');
else process.stdout.write(text);
process.exitCode = text === undefined || ${this.isDenying} ? 1 : 0;
`;
    writeFileSync(join(folder, 'kubectl'), program);
    chmodSync(join(folder, 'kubectl'), 0o755);
  }

  /** Serves it on loopback. @param folder - gets the token and the authority, as a pod has them. @returns the variables of a pod */
  async serve(folder: string): Promise<{ readonly environment: Record<string, string>; readonly close: () => void }> {
    const key = generateSigningKey('P-256');
    const nowSeconds = Math.floor(Date.now() / 1000);
    const dates = { notBeforeSeconds: nowSeconds - 60, notAfterSeconds: nowSeconds + 3600 };
    const certificate = createSelfSignedCertificate({ key, commonName: 'localhost', hosts: ['localhost'], ...dates });
    const [cert, token] = [certificatePem(certificate), 'the token of the pod'];
    const server = createServer({ cert, key: key.keyObject.export({ format: 'pem', type: 'pkcs8' }) });
    server.on('request', (request, response) => {
      const text = this.texts.get(request.url ?? '');
      const isKnown = request.headers.authorization === `Bearer ${token}`;
      response.writeHead(!isKnown || this.isDenying ? 403 : text === undefined ? 404 : 200).end(text);
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    writeFileSync(join(folder, 'ca.crt'), cert);
    writeFileSync(join(folder, 'token'), `${token}\n`);
    const { port } = server.address() as AddressInfo;
    return {
      environment: { KUBERNETES_SERVICE_HOST: 'localhost', KUBERNETES_SERVICE_PORT: String(port) },
      close: () => {
        server.closeAllConnections();
        server.close();
      },
    };
  }
}
