/**
 * Runs the real service in this process, for testing applications. The service is transient, listens on a loopback
 * port, and has newly generated admins. All of its keys are lost when the process exits.
 * @module
 */
import { certificatePem, createSelfSignedCertificate } from '@letterlock/crypto';
import { encodeBase64url, type Grant } from '@letterlock/protocol';
import { loadConfig, type LoadConfigOptions } from '@letterlock/server/config';
import { startServer } from '@letterlock/server/main';
import { LetterlockClient } from './client.ts';
import type { ClientOptions } from './client-options.ts';
import { createIdentity, type Identity } from './identities/identity.ts';

export interface TestServerOptions {
  /** The number of admins. By default there are 2, and each admin can unseal the service alone. */
  readonly admins?: number;
  /** The identities to register at startup. */
  readonly identities?: readonly Identity[];
  /** The grants to create at startup. */
  readonly grants?: readonly Grant[];
  /** Additional server settings, by flag name. */
  readonly flags?: LoadConfigOptions['flags'];
  /**
   * Whether the service starts initialised. If false, the service waits for an admin to call `initialise`. Default:
   * true.
   */
  readonly isInitialised?: boolean;
}

/** A grant without its `who` field. `TestServer.createIdentity` sets that field to the new identity. */
export type TestGrant = Omit<Grant, 'who'>;

/** A service that runs in this process. */
export interface TestServer extends AsyncDisposable {
  /** The service's origin, `https://127.0.0.1:<port>`. */
  readonly address: string;
  /** The URL of the page that opens links. Undefined unless `flags` sets `listen-web`. */
  readonly pageUrl: string | undefined;
  /** The fingerprint that clients pin. Reading it before the service is initialised throws a TypeError. */
  readonly fingerprint: string;
  /** The fingerprint of this server process, which `initialise` and `giveShare` need as `boot`. */
  readonly bootFingerprint: string;
  /** The server's certificate in PEM, for `curl --cacert`. */
  readonly certificate: string;
  /** The first admin. */
  readonly admin: Identity;
  readonly admins: readonly Identity[];
  /** The admins' certificates, as DER in base64url. */
  readonly adminCertificates: readonly string[];
  /** Creates an identity, registers it, and gives it the grants. */
  createIdentity(name: string, grants?: readonly TestGrant[]): Promise<Identity>;
  /**
   * Creates a client that pins this service's fingerprint, and that is closed when the service closes. A client that is
   * created before initialisation has no fingerprint to pin, and never trusts the service.
   */
  client(identity?: Identity, options?: Partial<ClientOptions>): LetterlockClient;
  /** Returns the raw records in the store, still encrypted as they are at rest. */
  dump(): Iterable<{ readonly key: string; readonly value: Uint8Array }>;
  close(): Promise<void>;
}

const certificateSeconds = 86_400;

/**
 * Starts a test service in this process. The service is unsealed unless `isInitialised` is false, and holds only the
 * identities and grants in `options`. Close it with `close()` or `await using`.
 */
export async function startTestServer(options: TestServerOptions = {}): Promise<TestServer> {
  const admins = Array.from({ length: options.admins ?? 2 }, (_, index) =>
    createIdentity({ name: `admin ${index + 1}`, isSingleKey: true }),
  );
  const certificates = admins.map((admin) => createInitCertificate(admin));
  const running = await startServer(
    loadConfig({
      flags: {
        'trust-domain': 'test.example',
        store: 'memory',
        'listen-direct': '127.0.0.1:0',
        'listen-health': 'none',
        'log-level': 'silent',
        'init-certificates': certificates.map((der) => certificatePem(der)),
        ...(admins.length === 1 ? { 'init-accept-single-holder': true } : {}),
        ...(options.identities === undefined ? {} : { identities: options.identities.map(({ keyset }) => keyset!) }),
        ...(options.grants === undefined ? {} : { grants: JSON.stringify(options.grants) }),
        ...options.flags,
      },
    }),
    { waitsForInitialisation: options.isInitialised === false },
  );
  const address = running.origin.replace('//localhost', '//127.0.0.1');
  const clients: LetterlockClient[] = [];
  const client = (identity?: Identity, overrides: Partial<ClientOptions> = {}): LetterlockClient => {
    const { fingerprint } = running;
    const trust = fingerprint === undefined ? { onFirstContact: () => false } : { pinned: fingerprint };
    const created = new LetterlockClient({ address, trust, identity, ...overrides });
    clients.push(created);
    return created;
  };
  let administration: LetterlockClient | undefined;
  const close = async (): Promise<void> => {
    for (const each of clients) each.close();
    await running.close();
  };
  return {
    address,
    pageUrl: running.pageUrl,
    get fingerprint() {
      if (running.fingerprint === undefined) throw new TypeError('Cannot pin the service: it is not initialised');
      return running.fingerprint;
    },
    bootFingerprint: running.bootFingerprint,
    certificate: running.certificate,
    admin: admins[0]!,
    admins,
    adminCertificates: certificates.map((der) => encodeBase64url(der)),
    client,
    createIdentity: async (name, grants = []) => {
      const identity = createIdentity({ name });
      administration ??= client(admins[0]);
      const evidence = {
        t: 'op',
        jws: await administration.signOperation('identity.put', { id: identity.id }),
      } as const;
      using registering = client(identity);
      await registering.register({ evidence });
      for (const grant of grants) await administration.operate('grant.put', { ...grant, who: identity.id });
      return identity;
    },
    dump: () => running.store.dump(),
    close,
    [Symbol.asyncDispose]: close,
  };
}

/** Creates a self-signed certificate for an admin's key, in the form that `letterlock init` accepts. */
function createInitCertificate(admin: Identity): Uint8Array {
  const nowSeconds = Math.floor(Date.now() / 1000);
  return createSelfSignedCertificate({
    key: admin.signingKey,
    commonName: 'Test admin',
    notBeforeSeconds: nowSeconds - certificateSeconds,
    notAfterSeconds: nowSeconds + certificateSeconds,
  });
}
