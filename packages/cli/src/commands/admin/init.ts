/**
 * `letterlock init admin` creates an admin's key and certificate. `letterlock init` initialises a durable service with
 * those certificates. It then pins the service, but only if the server process has the boot fingerprint that the admin
 * read in the server's log.
 * @module
 */
import { inspectServer, type Identity } from '@letterlock/client';
import { limits } from '@letterlock/protocol';
import { suggest } from '../../errors/suggested-commands.ts';
import { noteBackups, runOrWarn } from '../../errors/after-success.ts';
import { verifyStaticIdentity, pinBootIdentities } from '../../admin/boot-identities.ts';
import { checkOwnShare, pinReplicas } from '../../admin/check-own-share.ts';
import { confirmInitialAdmins, readLoggedBoot } from '../../admin/init-settings.ts';
import { pinInstallation, type AdminRoute } from '../../connection/admin-cluster-route.ts';
import { openAdminRoute } from '../../connection/admin-route.ts';
import { isAdminRouteThroughKubectl } from '../../connection/route.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import type { Row } from '../../terminal/output.ts';
import {
  checkFingerprint,
  createConnected,
  createPinMismatchError,
  pinServer,
  readIdentity,
  createClientForIdentity,
} from '../../connection/connect.ts';
import type { Context } from '../../program/context.ts';
import { CommandError, createUsageError, toExitReport } from '../../errors/exit-status.ts';
import { isAdminName, createAdminFiles, pinAdminNames, readAdminCertificates } from '../../files/admin-files.ts';
import { formatNameAndId, requireOption } from '../../identities/other-identities.ts';
import { buildService, type Service } from '../../connection/service.ts';
import { storeOrWarn } from '../../state/own-folder.ts';
import { defineCommand } from '../../program/command.ts';

const cardExample = 'pkcs11:token=alice;object=admin?module-path=/usr/lib/x86_64-linux-gnu/opensc-pkcs11.so';

export const initCommand = defineCommand({
  description:
    'Run this once, after you first start a service that stores its data in etcd or SQLite. For a single server, ' +
    '"letterlock init server" does the whole setup instead.\n\nThe service creates its master ' +
    'key and splits it into one share for each admin. Your key must belong to one of the admin certificates in ' +
    "the server's configuration. A transient (in-memory) service initialises itself.\n\n" +
    "Without an address, the command reaches a server pod through kubectl, and reads the pod's boot fingerprint " +
    "from its log. It asks you to confirm the chart's admins and threshold, unless you give both. It then checks " +
    'your own share, and pins the cluster.\n\n' +
    "With an address, copy the boot fingerprint, which identifies the server process, from the server's log. Do not take it from " +
    'the network.\n\n' +
    'Choose the threshold with care: a quorum of admins can unseal the service, and can also use a copy of the ' +
    'store, such as a backup, to read the secrets whose key the service holds for pods.',
  options: {
    '--certificates <file...>':
      'the PEM certificates of all admins; default through kubectl: those in the chart’s values',
    '--threshold <number>':
      "number of admins needed to unseal; must match the server's configuration; default: 1, or the chart's value through kubectl",
    '--boot <fingerprint>': "the boot fingerprint from the server's log; default through kubectl: read it from the log",
    '--trust-boot <fingerprint...>':
      'fingerprints of the static identities (long-lived keys that attest the replicas) to pin; default: the static identity of the server being initialised',
    ...clusterOptions,
  },
  examples: {
    'kubectl letterlock init --key alice.key':
      "initialise the service in kubectl's cluster, after you confirm its admins",
    'kubectl letterlock init --certificates alice.crt bob.crt carol.crt --threshold 2 --key alice.key':
      'do the same without a prompt',
    'letterlock init --certificates alice.crt bob.crt carol.crt --boot FINGERPRINT --key alice.key':
      'initialise as alice, so that any one of three admins can unseal',
    'letterlock init --certificates alice.crt bob.crt carol.crt --threshold 2 --boot FINGERPRINT --key alice.key':
      'require any two of the three admins to unseal',
    [`letterlock init --certificates alice.crt --boot FINGERPRINT --key '${cardExample}'`]:
      'initialise as an admin whose key is on a smart card',
  },
  async run(context, { options }) {
    const isThroughKubectl = await isAdminRouteThroughKubectl(context, options);
    if (!isThroughKubectl)
      requireOption(options.boot, '--boot', 'the boot fingerprint that the server printed at start');
    if (options.boot !== undefined) checkFingerprint(options.boot, '--boot');
    const trusted = options.trustBoot ?? [];
    for (const fingerprint of trusted) checkFingerprint(fingerprint, '--trust-boot');
    if (options.certificates === undefined && !isThroughKubectl)
      throw createUsageError('Cannot initialise: --certificates is missing', 'name the certificates of all admins');
    const given = {
      admins: readAdminCertificates(options.certificates ?? []),
      threshold: options.threshold === undefined ? undefined : Number(options.threshold),
    };
    const maxThreshold = given.admins.length || limits.admins;
    if (
      given.threshold !== undefined &&
      !(Number.isInteger(given.threshold) && given.threshold >= 1 && given.threshold <= maxThreshold)
    )
      throw createUsageError(`Cannot initialise: --threshold must be a number from 1 to ${maxThreshold}`);
    const identity = await readIdentity(context);
    using route = await openAdminRoute(context, options);
    const { through } = route;
    // Only one replica is initialised. If several addresses are given, the first address is used.
    const place = route.service.parts[0]!;
    const { address } = place;
    const origin = through?.pods[0].name ?? place.shown;
    const before = await inspectServer(address, { signal: context.signal });
    if (before.state !== 'uninitialised') {
      throw new CommandError(
        'usage',
        `Cannot initialise ${origin}: it is ${before.state}`,
        `the service is already initialised, so ${through ? `check your share with "${suggest('share check')}"` : `pin it with "${suggest('trust add')}"`}`,
      );
    }
    const boot = options.boot ?? (await readLoggedBoot(through!));
    const { admins, threshold = 1 } =
      through === undefined ? given : await confirmInitialAdmins(context, through, given);
    using client = createClientForIdentity(identity, { address, trust: { onFirstContact: () => false } });
    // Read this machine's files of pinned fingerprints and names now, so that a corrupt file stops the command before
    // it initialises the service. A service can be initialised only once, so the admin could not simply repeat the
    // command after such a failure.
    context.knownServers.all();
    context.knownIdentities.names();
    await context.progress(
      'Initialising',
      client.initialise({ boot, admins: admins.map(({ der }) => der), k: threshold, signal: context.signal }),
    );
    runOrWarn(context, () => pinAdminNames(context, admins));
    await pinInitialisedService(context, { route, place, identity, boot, trusted, holders: admins.length, threshold });
  },
});

const unattestedText = "no, so each time you unseal, compare the boot fingerprint with the one in the server's log";
const clusterAttestedText =
  'by its Kubernetes cluster: each admin must pin the cluster with "letterlock trust cluster"';

interface Initialised {
  readonly route: AdminRoute;
  /** The replica that was initialised. */
  readonly place: Service['parts'][number];
  readonly identity: Identity;
  readonly boot: string;
  readonly trusted: readonly string[];
}

async function pinInitialisedService(
  context: Context,
  initialised: Initialised & { readonly holders: number; readonly threshold: number },
): Promise<void> {
  const { route, place, holders, threshold } = initialised;
  const inspection = await inspectServer(place.address, { signal: context.signal });
  const origin = inspection.address;
  const { fingerprint } = inspection;
  if (fingerprint === undefined || !inspection.isSigned)
    throw new CommandError('integrity', 'Cannot pin the service: it did not prove its identity after initialisation');
  const { trust } = await context.settings();
  if (trust !== undefined && trust !== fingerprint) throw createPinMismatchError(origin, trust, fingerprint);
  context.output.note(`Initialised. Unsealing needs ${threshold} of ${holders} admins.`);
  const { attested, isClusterAttested } = await verifyBootFingerprint(context, initialised, fingerprint);
  const identities = attested === undefined ? [] : [...new Set([attested, ...initialised.trusted])];
  // The service is already initialised at this point, so a failure to save its fingerprint on this machine is only a
  // warning. The command continues, and prints the fingerprint for the admin to write down.
  const isPinned = storeOrWarn(
    (text) => context.output.warn(text),
    'The service is not pinned on this machine, so write down its fingerprint',
    () => {
      if (route.through === undefined) pinServer(context, inspection, fingerprint);
      else pinInstallation(context, route.through.installation, inspection, fingerprint);
      pinBootIdentities(context, fingerprint, identities);
    },
  );
  const result = { address: origin, fingerprint, admins: holders, threshold, bootIdentities: identities };
  if (route.through !== undefined) {
    context.output.result(result, [
      ['fingerprint', fingerprint],
      ...(await finishThroughKubectl(context, initialised, fingerprint)),
    ]);
    return;
  }
  context.output.result(result, [
    ['fingerprint', fingerprint],
    ['pinned for', isPinned ? origin : undefined],
    ['attested by', identities],
    ['attested', identities.length > 0 ? undefined : isClusterAttested ? clusterAttestedText : unattestedText],
    [
      'next',
      'each admin runs "letterlock trust add" and "letterlock share check"; the service stores no secrets until all admins have done so',
    ],
    ['then', 'test the shares once with "letterlock seal" and "letterlock unseal"'],
  ]);
}

/** Checks the admin's own share and pins the cluster, and returns the rows that say who must act next. */
async function finishThroughKubectl(
  context: Context,
  { route: all, place, identity }: Initialised,
  fingerprint: string,
): Promise<readonly Row[]> {
  // Use only the initialised replica, because the others may not have noticed the initialisation yet.
  const route = { ...all, service: buildService(place.address), [Symbol.dispose]: () => undefined };
  using connected = { ...createConnected(context, route, identity, fingerprint), route };
  const command = `kubectl letterlock share check --trust ${fingerprint} --key KEY`;
  try {
    const { newCluster } = await pinReplicas(context, connected);
    const { missing = [] } = await checkOwnShare(context, connected, false);
    return [
      ['share', 'opens, and is now pinned'],
      ['cluster', newCluster && `${newCluster.issuer} is now pinned`],
      ['image', newCluster?.images],
      ['missing', missing.map((id) => formatNameAndId(context, id))],
      [
        'next',
        missing.length === 0 ? undefined : `the service stores no secrets until each of them has run: ${command}`,
      ],
    ];
  } catch (error) {
    // The service cannot be initialised again, so the fingerprint must be printed whatever happens here.
    context.output.warn(`Your share was not checked. ${toExitReport(error).line}`);
    return [['next', `the service stores no secrets until every admin has run: ${command}`]];
  }
}

/**
 * Checks that the server that responds after initialisation has the boot fingerprint that the admin copied from the
 * server's log (--boot). The server signs this connection with the service's new instance key, and reports its boot
 * fingerprint over it. If the boot fingerprints match, this machine can therefore trust that instance key, and also any
 * static identity (long-lived replica key) that the server presents.
 * @returns The fingerprint of the static identity, if any, and whether a Kubernetes cluster attests the process
 * instead.
 */
async function verifyBootFingerprint(context: Context, initialised: Initialised, fingerprint: string) {
  const { place } = initialised;
  using client = createClientForIdentity(initialised.identity, {
    address: place.address,
    trust: { pinned: fingerprint },
  });
  const status = await client.unsealStatus({ signal: context.signal });
  const { boot, token, trustDomain } = status;
  if (boot === initialised.boot) {
    const attested = verifyStaticIdentity(
      context,
      { pinned: [], trusted: initialised.trusted },
      { boot, token, trustDomain },
    );
    return { attested, isClusterAttested: attested === undefined && token !== undefined };
  }
  throw new CommandError(
    'integrity',
    `Cannot pin ${place.shown}: the server process that responds is not the one that was initialised`,
    'compare the boot fingerprints in the logs of all servers behind this address',
  );
}

const kinds = ['P-256', 'P-384', 'RSA'] as const;

export const initAdminCommand = defineCommand({
  description:
    "Writes a private key and a self-signed certificate. Only the certificate goes into the server's " +
    'configuration. The key lets its holder take part in unsealing and administer the service, but does not ' +
    'decrypt the secrets that people send each other.\n\n' +
    'Each admin should run this on their own machine, so that the key never has to be copied.',
  options: {
    '--name <name>': "the admin's name; the files are called NAME.key and NAME.crt",
    '--folder <folder>': 'folder to write the files to; default: the current folder',
    '--kind <kind>': `key type: ${kinds.join(', ')}; default: P-256`,
    '--force': 'replace existing files, and save the old ones as NAME.key.old-1 and NAME.crt.old-1',
  },
  examples: { 'letterlock init admin --name alice': 'write alice.key and alice.crt' },
  async run(context, { options }) {
    const name = requireOption(options.name, '--name', 'the name of the admin');
    if (!isAdminName(name))
      throw createUsageError('Cannot use --name: it must be usable as a file name', 'use letters, digits and . _ - @');
    const kind = kinds.find((known) => known === (options.kind ?? 'P-256'));
    if (kind === undefined)
      throw createUsageError('Cannot create a key: --kind is not a known key type', `choose from: ${kinds.join(', ')}`);
    const { id, keyFile, certificateFile, kept } = createAdminFiles({
      name,
      kind,
      folder: options.folder ?? '.',
      isReplacing: options.force,
      nowSeconds: context.now(),
    });
    context.output.result({ id, key: keyFile, certificate: certificateFile }, [
      ['id', id],
      ['key', `${keyFile} (keep it private; you need it to unseal)`],
      ['certificate', `${certificateFile} (add it to the server's configuration)`],
    ]);
    noteBackups(context, kept);
  },
});
