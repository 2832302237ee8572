/** `letterlock status`: shows the state of a service, and checks it against the pinned fingerprint. @module */
import { inspectServer } from '@letterlock/client';
import { suggest } from '../../errors/suggested-commands.ts';
import { checkFingerprint, createPinMismatchError, warnOfUnknownAddress } from '../../connection/connect.ts';
import { rolledBackText } from '../doctor.ts';
import { exitStatus } from '../../errors/exit-status.ts';
import { followRotation } from '../../connection/follow-rotation.ts';
import { openRoute } from '../../connection/route.ts';
import { findPinnedServer, type Service } from '../../connection/service.ts';
import { clusterOptions } from '../../kubernetes/kubectl.ts';
import { formatTime } from '../../terminal/time-text.ts';
import { defineCommand } from '../../program/command.ts';

export const statusCommand = defineCommand({
  description:
    'You need no key for this command. The fingerprint identifies the service: it is the thumbprint of the ' +
    "service's instance key. A sealed service reports its fingerprint but cannot prove it.\n\n" +
    "Without an address, the command reaches the service in kubectl's cluster.\n\n" +
    'The exit status is 6 if the service is sealed or not initialised, and 8 if its fingerprint is not the ' +
    'pinned one.',
  options: clusterOptions,
  examples: { 'letterlock status --address https://letterlock.example.com:8443': 'show state and fingerprint' },
  async run(context, { options }) {
    const { trust } = await context.settings();
    if (trust !== undefined) checkFingerprint(trust);
    using route = await openRoute(context, options);
    const { service, cluster } = route;
    const { signal } = context;
    const names = service.origins.join(', ');
    const inspection = await context.progress(`Connecting to ${names}`, inspectServer(service.address, { signal }));
    const origin = inspection.address;
    const known = cluster || trust !== undefined ? undefined : findPinnedServer(context, service);
    const pinned = trust ?? route.fingerprint ?? (known && followRotation(context, known.fingerprint, inspection));
    const replicas =
      service.parts.length === 1
        ? []
        : await context.progress('Checking replicas', fetchReplicaStates(service, signal));
    if (pinned !== undefined && inspection.fingerprint !== undefined && inspection.fingerprint !== pinned) {
      throw createPinMismatchError(origin, pinned, inspection.fingerprint);
    }
    const isVerified = inspection.isSigned && pinned !== undefined;
    context.output.result(
      {
        address: origin,
        state: inspection.state,
        isRolledBack: inspection.isRolledBack,
        trustDomain: inspection.trustDomain,
        fingerprint: inspection.fingerprint,
        instance: inspection.instance,
        isPinned: pinned !== undefined,
        isVerified,
        serverTime: inspection.serverSeconds,
        isAddressKnown: inspection.unknownAddress === undefined,
        ...(replicas.length === 0 ? {} : { replicas }),
      },
      [
        ['state', inspection.state],
        ['why', inspection.isRolledBack ? rolledBackText : undefined],
        ['address', origin],
        ['trust domain', inspection.trustDomain],
        ['fingerprint', inspection.fingerprint ?? 'none before initialisation'],
        ['pin', cluster ? describeClusterPin(isVerified) : describePin(pinned !== undefined, inspection.isSigned)],
        ['server time', inspection.serverSeconds === undefined ? undefined : formatTime(inspection.serverSeconds)],
        ['replica', replicas.map(({ address, state }) => `${address} ${state}`)],
      ],
    );
    warnOfUnknownAddress(context, inspection);
    // The result is printed whether or not the service is unsealed. Scripts detect a sealed or uninitialised service by
    // the exit status.
    if (inspection.state === 'sealed' || inspection.state === 'uninitialised') process.exitCode = exitStatus.sealed;
  },
});

/**
 * Fetches the state (such as `sealed`) that each address of the service reports, without checking the pinned
 * fingerprint.
 */
async function fetchReplicaStates(service: Service, signal: AbortSignal) {
  return Promise.all(
    service.parts.map(async ({ shown: address, address: part }) => ({
      address,
      state: await inspectServer(part, { signal }).then(
        ({ state }) => state as string,
        () => 'not reached',
      ),
    })),
  );
}

function describeClusterPin(isVerified: boolean): string {
  return isVerified
    ? 'published by the cluster, and proved by the service’s signature on this connection'
    : 'not checked, because a sealed service cannot prove its identity';
}

function describePin(isPinned: boolean, isSigned: boolean): string {
  if (!isPinned) return `not pinned: compare the fingerprint, then "${suggest('trust add')}"`;
  return isSigned
    ? 'pinned, and proved by the service’s signature on this connection'
    : 'pinned, but a sealed service cannot prove its identity';
}
