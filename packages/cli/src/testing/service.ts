/** A real transient service in its own process, behind a TCP relay that a test can interrupt. @module */
import type { ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createIdentity, type Identity } from '@letterlock/client';
import { certificatePem, createSelfSignedCertificate } from '@letterlock/crypto';
import { reservePort } from '@letterlock/server/testing/ports';
import { writeKeyFile } from '../files/key-file.ts';
import { KnownIdentitiesFile } from '../state/known-identities.ts';
import { KnownServersFile } from '../state/known-servers.ts';
import { Relay } from './relay.ts';
import { createHome, startCli, type Home } from './run-cli.ts';

export interface TestService extends AsyncDisposable {
  /** The origin of the relay, which is the only address that clients use. */
  readonly origin: string;
  readonly fingerprint: string;
  readonly bootFingerprint: string;
  readonly relay: Relay;
  readonly people: Readonly<Record<PersonName, Identity>>;
  /** Creates a home in which the service and all people are pinned, with each person's key in NAME.key. */
  createHome(): Home;
}

const personNames = ['writer', 'reader', 'admin', 'second'] as const;
export type PersonName = (typeof personNames)[number];

/**
 * Starts a service in which `admin` and `second` are the admins, and `writer` may wrap below `team-a`.
 * @param threshold - The number of shares needed to unseal.
 */
export async function startService(threshold = 1): Promise<TestService> {
  const relay = await Relay.listen();
  relay.targetPort = await reservePort();
  const origin = `https://localhost:${relay.port}`;
  const people = Object.fromEntries(
    personNames.map((name) => [name, createIdentity({ name, isSingleKey: name === 'admin' || name === 'second' })]),
  ) as Record<PersonName, Identity>;
  const serverHome = createHome();
  for (const name of ['admin', 'second'] as const) {
    const now = Math.floor(Date.now() / 1000);
    const certificate = createSelfSignedCertificate({
      key: people[name].signingKey,
      commonName: name,
      notBeforeSeconds: now - 300,
      notAfterSeconds: now + 86_400,
    });
    writeFileSync(serverHome.path(`${name}.crt`), certificatePem(certificate));
  }
  const grants = [{ who: people.writer.id, verbs: ['wrap'], path: 'team-a' }];
  const settings = {
    'trust-domain': 'test.example',
    store: 'memory',
    'init-certificates': 'admin.crt,second.crt',
    'init-threshold': String(threshold),
    'listen-direct': `127.0.0.1:${relay.targetPort}`,
    'listen-health': 'none',
    'public-origins': origin,
    identities: `${people.writer.keyset!},${people.reader.keyset!}`,
    grants: JSON.stringify(grants),
  };
  const child = startCli(['server', ...Object.entries(settings).map(([name, value]) => `--${name}=${value}`)], {
    home: serverHome,
    timeLimitMilliseconds: 600_000,
  });
  const started = await readFingerprints(child);
  return {
    origin,
    fingerprint: started.fingerprint,
    bootFingerprint: started.boot,
    relay,
    people,
    createHome: () => createPersonHome({ origin, fingerprint: started.fingerprint, people }),
    [Symbol.asyncDispose]: async () => {
      relay.close();
      await stop(child);
      serverHome[Symbol.dispose]();
    },
  };
}

function createPersonHome(options: {
  readonly origin: string;
  readonly fingerprint: string;
  readonly people: Readonly<Record<PersonName, Identity>>;
}): Home {
  const home = createHome();
  const names = new KnownIdentitiesFile(home.config);
  for (const name of personNames) {
    writeKeyFile(home.path(`${name}.key`), options.people[name], false);
    names.pin(name, options.people[name].id, false);
  }
  new KnownServersFile(home.config).put(options.origin, {
    fingerprint: options.fingerprint,
    instance: 'AAAAAAAAAAAAAAAAAAAAAA',
    trustDomain: 'test.example',
    pinnedAt: 1_790_000_000,
  });
  return home;
}

interface Started {
  readonly fingerprint: string;
  readonly boot: string;
}

/** Waits until the server has printed its fingerprint and its boot fingerprint. */
async function readFingerprints(child: ChildProcess): Promise<Started> {
  let stderr = '';
  // Discard the log, which would otherwise fill the pipe and block the server.
  child.stdout?.resume();
  return new Promise((resolve, reject) => {
    child.stderr?.on('data', (chunk: Buffer) => {
      stderr += chunk.toString();
      const fingerprint = /^fingerprint +(\S+)$/m.exec(stderr)?.[1];
      const boot = /^boot +(\S+)$/m.exec(stderr)?.[1];
      if (boot !== undefined && fingerprint !== undefined) resolve({ boot, fingerprint });
    });
    child.once('exit', () => reject(new Error(`The server did not start: ${stderr}`)));
  });
}

async function stop(child: ChildProcess): Promise<void> {
  const exited = new Promise((resolve) => child.once('close', resolve));
  child.kill('SIGTERM');
  await exited;
}
