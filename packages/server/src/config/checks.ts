/** Checks that the settings agree with each other and with this machine, before the server starts. @module */
import type { RotationTimes } from '@letterlock/core';
import { readCertificate } from '@letterlock/crypto';
import { isLoopback } from '../process/address.ts';
import type { MachineFacts } from '../process/machine-facts.ts';
import type { ConfigFault } from './faults.ts';
import type { SettingValues } from './settings.ts';

/**
 * Checks the settings against each other and against this machine, and returns one entry for each problem.
 * @param ca - The rotation times derived from the `ca.*` settings.
 */
export function checkSettings(
  settings: SettingValues,
  ca: RotationTimes,
  machine: MachineFacts,
): readonly ConfigFault[] {
  const [hasCluster, hasWebhook] = [
    settings['kubernetes.access'] !== undefined,
    settings['listen.webhook'] !== undefined,
  ];
  const [staticKey, fingerprints] = [settings['attest.static.keyFile'], settings['attest.static.fingerprints']];
  const container = settings['attest.kubernetes.container'];
  // In Kubernetes, the gRPC listener also serves agents, so enabling that listener does not imply that there are other
  // replicas.
  const isForReplicas = settings.peers.length > 0 || (settings['listen.grpc'] !== undefined && !hasCluster);
  const certificates = settings['init.certificates'];
  const adminKeys = new Set(certificates.map((pem) => readCertificate(pem).key.thumbprint));
  // The next workload CA must be published early enough. After that, the current CA still issues certificates for
  // `ca.overlap`, and must then stay valid until the last of those certificates has expired.
  const minRenewal = ca.published + ca.leaf;
  const minLifetime = ca.renewBefore + ca.published;
  const isSwapped = (machine.swappedBytes ?? 0) > 0;
  const swap = isSwapped ? 'is swapped out' : `can be swapped out to ${machine.swapDisks.join(' and ')}`;

  const faults = [
    ...checkPorts(settings, machine.firstBindablePort),
    ...checkFilePair(settings, 'tls.certFile', 'tls.keyFile'),
    ...checkFilePair(settings, 'web.certFile', 'web.keyFile'),
    ...checkFilePair(settings, 'kubernetes.webhook.certFile', 'kubernetes.webhook.keyFile'),
  ];
  const refuse = (at: string, message: string): void => {
    faults.push({ at, message });
  };
  if (hasWebhook && !hasCluster)
    refuse('kubernetes.access', 'is missing: listen.webhook requires access to the Kubernetes API server');
  if (hasWebhook && settings['kubernetes.agent.image'] === undefined)
    refuse('kubernetes.agent.image', 'is missing: listen.webhook needs it to inject the agent into pods');
  if (isForReplicas && staticKey === undefined && container === undefined)
    refuse(
      hasCluster ? 'attest.kubernetes.container' : 'attest.static.keyFile',
      "is missing: replicas need this setting to verify each other's identity (attestation)",
    );
  if (staticKey !== undefined && container !== undefined)
    refuse('attest', 'expected either attest.static or attest.kubernetes, not both');
  if (container !== undefined && !hasCluster)
    refuse('kubernetes.access', 'is missing: attest.kubernetes requires access to the Kubernetes API server');
  if (container === undefined && settings['attest.kubernetes.images'].length > 0)
    refuse('attest.kubernetes.container', 'is missing: attest.kubernetes.images has no effect without this setting');
  if (staticKey === undefined && fingerprints.length > 0)
    refuse('attest.static.keyFile', 'is missing: attest.static.fingerprints requires it');
  if (staticKey !== undefined && fingerprints.length === 0)
    refuse('attest.static.fingerprints', 'is missing: attest.static.keyFile requires it');
  if (settings.peers.length > 0 && settings.store !== 'etcd')
    refuse(
      'peers',
      `requires the etcd store: replicas cannot share ${settings.store === 'memory' ? 'an in-memory store' : 'an SQLite file'}`,
    );
  if (settings.threads > machine.maxThreads)
    refuse(
      'threads',
      `expected at most ${machine.maxThreads}: the single executable supports one thread, and systems other than Linux support two`,
    );
  if (ca.renewBefore < minRenewal)
    refuse(
      'ca.renewBefore',
      `expected at least ca.overlap plus ca.leafTTL (${minRenewal}s), but it is ${ca.renewBefore}s`,
    );
  if (ca.lifetime < minLifetime)
    refuse(
      'ca.authorityTTL',
      `expected at least ca.renewBefore plus ca.overlap (${minLifetime}s), but it is ${ca.lifetime}s`,
    );
  if (settings.publicOrigins.length === 0 && !isLoopback(settings['listen.direct'].host))
    refuse(
      'publicOrigins',
      "is missing: it is required unless listen.direct is a loopback address, because the server must check the origin in each client's signed request",
    );
  const web = settings['listen.web'];
  if (web !== undefined && settings['web.origin'] === undefined && !isLoopback(web.host))
    refuse('web.origin', 'is missing: links contain it, so it is required unless listen.web is a loopback address');
  if (
    web === undefined &&
    (settings['web.origin'] ?? settings['web.pageUrl'] ?? settings['web.certFile']) !== undefined
  )
    refuse('listen.web', 'is missing: the web settings have no effect without it');
  if (adminKeys.size < certificates.length)
    refuse('init.certificates', 'expected a different key for each admin, but two certificates have the same key');
  if (settings['init.threshold'] > certificates.length)
    refuse('init.threshold', `expected at most the number of admins in init.certificates (${certificates.length})`);
  if (certificates.length === 1 && !settings['init.acceptSingleHolder'])
    refuse(
      'init.certificates',
      'expected at least two, because losing the only admin key would lose all data; set init.acceptSingleHolder to accept this risk',
    );
  if (settings['store.memory.refuseSwap'] && (isSwapped || machine.swapDisks.length > 0))
    refuse(
      'store.memory.refuseSwap',
      `this process's memory ${swap}: run "swapoff -a", or disable swap for this service (systemd: MemorySwapMax=0)`,
    );
  return faults;
}

function checkPorts(settings: SettingValues, firstFreePort: number): readonly ConfigFault[] {
  const listeners = (['listen.direct', 'listen.grpc', 'listen.webhook', 'listen.web', 'listen.health'] as const)
    .map((at) => ({ at, port: settings[at]?.port ?? 0 }))
    .filter(({ port }) => port !== 0);
  return listeners.flatMap(({ at, port }, index) => {
    const other = listeners.slice(0, index).find((each) => each.port === port);
    return [
      ...(other === undefined ? [] : [{ at, message: `expected a different port from ${other.at}` }]),
      ...(port >= firstFreePort
        ? []
        : [{ at, message: `expected port ${firstFreePort} or higher: lower ports require privileges` }]),
    ];
  });
}

function checkFilePair<K extends `${'tls' | 'web' | 'kubernetes.webhook'}.${'certFile' | 'keyFile'}`>(
  settings: SettingValues,
  ...pair: readonly [K, K]
): readonly ConfigFault[] {
  const missing = pair.filter((key) => settings[key] === undefined);
  return missing.length === 1
    ? [{ at: missing[0]!, message: 'is missing: set both the certificate file and the key file, or neither' }]
    : [];
}
