/**
 * Runs `make demo`, which sends and opens one-time secrets with the real programs over TLS on loopback. It also shows
 * what happens when things go wrong.
 * @module
 */
import { copyFileSync, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { startTestServer } from '@letterlock/client/testing';
import { reservePort } from '@letterlock/server/testing/ports';
import { startCuttingProxy } from './cutting-proxy.ts';
import { showDurable } from './durable.ts';
import { printChapter, printDetail, confirm, print, Stage, type Person } from './stage.ts';

/** Candidates for the demo's secret: binary files that nearly every machine has. */
const sampleFiles = ['/bin/ls', '/usr/bin/env', '/bin/cat', '/bin/sh'];
const smallestSample = 50 * 1024;
const largestSample = 500 * 1024;

const started = Date.now();
await using stage = new Stage();
const operator = stage.person('operator');
const walter = stage.person('walter');
const rita = stage.person('rita');

const sample = sampleFiles.find((file) => {
  const size = existsSync(file) ? statSync(file).size : 0;
  return size > smallestSample && size < largestSample;
});
if (sample === undefined) {
  throw new Error(`Cannot run the demo: it needs a file of 50 to 500 KiB, and tried ${sampleFiles.join(', ')}`);
}
copyFileSync(sample, stage.path('ledger.bin'));
const content = readFileSync(stage.path('ledger.bin'));

print('This demo runs the real Letterlock programs over TLS on this machine. Set VERBOSE=1 to see every command.');
printDetail('\n── Setup: an in-memory service, two admins, a writer (walter) and a reader (rita)');
for (const name of ['anna', 'ben']) await operator.letterlock(`init admin --name ${name}`, { isDetail: true });
const [port, proxyPort] = [await reservePort(), await reservePort()];
const address = `https://127.0.0.1:${port}`;
const proxied = `https://127.0.0.1:${proxyPort}`;
const { fingerprint, boot } = await stage.startServer(
  `--trust-domain demo.example --store memory --init-certificates anna.crt,ben.crt ` +
    `--listen-direct 127.0.0.1:${port} --listen-health none --public-origins ${address},${proxied}`,
);
printDetail(`   fingerprint ${fingerprint}\n   boot        ${boot}`);
for (const person of [operator, walter, rita]) {
  person.export({ LETTERLOCK_ADDRESS: address });
  await person.letterlock(`trust add --trust ${fingerprint}`, { isDetail: true });
}
await operator.letterlock('share check --key ben.key', { isDetail: true });

const walterId = await enrol(walter);
const ritaId = await enrol(rita);
await operator.letterlock(`grant put --who ${walterId} --verbs wrap --path team-a --key anna.key`, { isDetail: true });
await walter.letterlock(`identity show ${ritaId} --pin rita`, { isDetail: true });

printChapter(
  'A one-time secret can be opened only once',
  'Walter encrypts a file on his machine to Rita’s key, so the service cannot read it.',
);
printDetail(`   ledger.bin is a copy of ${sample} (${content.length} bytes)`);
const first = await wrap();
await walter.letterlock(`lookup ${first}`, { isDetail: true });
await rita.letterlock(`open ${first} --out received.bin`, { shows: /^state/ });
confirm(readFileSync(stage.path('received.bin')).equals(content), 'received.bin is identical to ledger.bin');
const again = await rita.letterlock(`open ${first} --out again.bin`, { expect: 5 });
confirm(again.stderr.includes(ritaId.slice(0, 8)), 'the second attempt is refused, and the error says who opened it');
await walter.letterlock(`lookup ${first}`, { shows: /^(state|opening)/ });

printChapter(
  'The connection breaks while a secret is being opened',
  'The client saves its claim on the secret to disk before sending it, so running the same command again resumes.',
);
const second = await wrap();
const proxy = await startCuttingProxy({ port: proxyPort, to: port, afterBytes: 40_000 });
const throughProxy = { LETTERLOCK_ADDRESS: proxied, LETTERLOCK_TRUST: fingerprint };
await rita.letterlock(`open ${second} --out second.bin`, { expect: 7, variables: throughProxy });
confirm(proxy.cuts > 0, `a proxy cut ${proxy.cuts} responses after 40,000 bytes`);
confirm(!existsSync(stage.path('second.bin')), 'no partial file was left behind');
proxy.repair();
await rita.letterlock(`open ${second} --out second.bin`, { variables: throughProxy, shows: /^(deliveries|state)/ });
await proxy.close();
confirm(
  readFileSync(stage.path('second.bin')).equals(content),
  'the second run reused the claim and received the whole file',
);

printChapter(
  'A captured request cannot be replayed',
  'There is no bearer token to steal. Each signature is valid for one request on one connection.',
);
await rita.letterlock('key certificate --key rita.key --out rita.crt', { isDetail: true });
const url = `${address}/v1/wraps/${second}/status`;
const { stdout: header } = await rita.letterlock(`proof --method GET --url ${url}`);
print(`rita$ # sends the same request twice, with this header and her TLS client certificate`);
const statuses = [await send(url, header), await send(url, header)];
print(`   ${statuses.join('\n   ')}`);
confirm(statuses[0]!.startsWith('200') && statuses[1]!.includes('bad_nonce'), 'the replay is refused');

printChapter(
  'A copy of the store reveals no secrets',
  'An attacker who copies the store can read neither contents nor names.',
);
await scanStore();

printChapter(
  'Sealing and unsealing the service',
  'A sealed service has no keys in memory until an admin unseals it. There is no root token.',
);
await operator.letterlock('seal --key anna.key', { shows: /^state/ });
await walter.letterlock('wrap --to rita --path team-a/ledger --file ledger.bin', { expect: 6 });
await operator.letterlock(`unseal --key ben.key --boot ${boot}`, { shows: /^(state|unsealed by)/ });
const third = await wrap();
await rita.letterlock(`open ${third} --out third.bin`, { shows: /^state/ });
confirm(
  readFileSync(stage.path('third.bin')).equals(content),
  'after one admin unsealed the service, a new secret can be sent and opened',
);

await showDurable(stage, { walter, rita, walterId, ritaId, content });

print(`
Done in ${Math.round((Date.now() - started) / 1000)} s. What to try next:
  packages/cli/bin/letterlock dev            start a local service to experiment with
  packages/cli/bin/letterlock --help         list every command, with examples
  docs/tutorials/send-a-one-time-secret.md   send a secret yourself, in five minutes
  docs/how-to/set-up-a-quorum.md             run several replicas on etcd, with a quorum of admins
  packages/client/README.md                  use Letterlock from TypeScript
  THREAT_MODEL.md                            see what is protected, and what is not`);

/** Generates a key for a person, has an admin admit it, and registers it. Returns the id of the new identity. */
async function enrol(person: Person): Promise<string> {
  await person.letterlock(`key generate --out ${person.name}.key`, { isDetail: true });
  person.export({ LETTERLOCK_KEY: `${person.name}.key` });
  const id = (await person.letterlock('key show --quiet', { isDetail: true })).stdout.trim();
  await operator.letterlock(`identity admit ${id} --key anna.key`, { isDetail: true });
  await person.letterlock(`identity register --name ${person.name}`, { isDetail: true });
  return id;
}

async function wrap(): Promise<string> {
  const { stdout } = await walter.letterlock('wrap --to rita --path team-a/ledger --file ledger.bin --quiet');
  return stdout.trim();
}

/** Sends one request on a new connection with Rita's client certificate, and returns the status and error code. */
function send(target: string, authorization: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const outgoing = request(
      target,
      {
        agent: false,
        rejectUnauthorized: false, // The demo started this server itself. The CLI does check the pinned fingerprint.
        cert: readFileSync(stage.path('rita.crt')),
        key: readFileSync(stage.path('rita.key'))
          .toString()
          .split(/(?<=-----END PRIVATE KEY-----\n)/)[0],
        headers: { authorization: authorization.trim().replace(/^authorization: /i, '') },
      },
      (incoming) => {
        let body = '';
        incoming.on('data', (chunk: Buffer) => (body += chunk.toString()));
        incoming.on('end', () => {
          const { code } = JSON.parse(body) as { readonly code?: string };
          resolve(`${incoming.statusCode} ${code ?? 'ok'}`);
        });
      },
    );
    outgoing.on('error', reject);
    outgoing.end();
  });
}

/**
 * Searches a store's raw bytes for the secret. This server runs in the demo's process, so that its store is readable.
 */
async function scanStore(): Promise<void> {
  await using server = await startTestServer();
  const writer = await server.createIdentity('walter', [{ verbs: ['wrap'], path: 'team-a' }]);
  const reader = await server.createIdentity('rita');
  const { id } = await server
    .client(writer)
    .wrap({ to: reader.id, path: 'team-a/ledger', content, name: 'ledger.bin' });
  const raw = Buffer.concat([...server.dump()].flatMap(({ key, value }) => [Buffer.from(key), value]));
  writeFileSync(stage.path('store.raw'), raw);
  print(`   A test server stored the same secret. Its store now holds ${raw.length} bytes of keys and values.`);
  const slice = content.subarray(4096, 4128);
  confirm(content.includes(slice) && !raw.includes(slice), 'a 32-byte sample of the file is not in the store');
  const names = ['team-a', 'ledger', 'walter', 'rita', id, writer.id, reader.id];
  confirm(
    names.every((name) => !raw.includes(name)),
    `the names (${names.slice(0, 4).join(', ')}) and the ids are not in the store either`,
  );
  confirm(
    raw.includes('"scheme":"any"'),
    'the same search does find the seal configuration, which is public by design',
  );
}
