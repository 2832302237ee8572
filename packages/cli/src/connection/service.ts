/**
 * Resolves the addresses of the selected service, and the pinned fingerprint that they share. Addresses with different
 * pinned fingerprints are never treated as one service.
 * @module
 */
import { parseEndpoints, type ServiceAddress } from '@letterlock/client';
import type { Context } from '../program/context.ts';
import { CommandError, createUsageError } from '../errors/exit-status.ts';
import type { Settings } from '../config/settings.ts';
import type { KnownServer } from '../state/known-servers.ts';

export interface Service {
  /**
   * The service's origins. The first origin is displayed wherever only one address is shown, and is recorded in the
   * files that let an interrupted `open` resume.
   */
  readonly origins: readonly [string, ...string[]];
  /** The addresses of all replicas, combined into the single `address` option of the SDK's client. */
  readonly address: ServiceAddress;
  /**
   * One entry for each address that the user gave, so that replicas can be contacted one by one. `shown` is the text to
   * display for the address.
   */
  readonly parts: readonly { readonly shown: string; readonly address: ServiceAddress }[];
  /** The name of the pod behind each local `host:port`, if the service is reached through kubectl. */
  readonly podNames?: ReadonlyMap<string, string>;
}

/**
 * Returns the addresses of the service that the flags, the environment, the profile or `trust add` selected.
 * @throws A usage error if no address is given, or if an address is invalid.
 */
export async function readService(context: Context): Promise<Service> {
  const settings = await context.settings();
  const { addresses, dial } = settings.addresses.length > 0 ? settings : findDefaultAddresses(context, settings);
  const first = addresses[0]!;
  if (dial.length > 0 && addresses.length > 1) {
    throw createUsageError(
      'Cannot connect: --dial requires a single --address',
      'give only the origin that all replicas share',
    );
  }
  try {
    return buildService(dial.length === 0 ? addresses : { origin: first, addresses: dial });
  } catch (cause) {
    throw createUsageError((cause as Error).message);
  }
}

/**
 * Returns the addresses that `trust add --address` saved. If several services are saved, the fingerprint in `--trust`
 * must select one of them. Without such a match, the function throws instead of guessing.
 */
function findDefaultAddresses(
  { knownServers }: Context,
  { trust, dial }: Settings,
): Pick<Settings, 'addresses' | 'dial'> {
  const all = knownServers.remembered();
  const matching = all.filter(({ fingerprint }) => fingerprint === trust);
  const [service, ...others] = matching.length > 0 ? matching : all;
  if (service === undefined) {
    throw createUsageError(
      'Cannot connect: no address is given',
      'give --address, LETTERLOCK_ADDRESS, or a profile in config.yaml; "letterlock trust add --address URL" saves the address for later commands',
    );
  }
  if (others.length > 0) {
    throw createUsageError(
      `Cannot connect: no address is given, and several services are remembered (${all.map(({ addresses }) => addresses[0]).join(', ')})`,
      'give --address, or choose one for later commands with "letterlock trust add --default --address URL"',
    );
  }
  return { addresses: service.addresses, dial: dial.length > 0 ? dial : service.dial };
}

/**
 * Builds a `Service` from an SDK address.
 * @throws TypeError if the address is invalid.
 */
export function buildService(address: ServiceAddress): Service {
  const endpoints = parseEndpoints(address);
  const [first, ...rest] = endpoints.map((endpoint) => endpoint.address.origin);
  return {
    origins: [first!, ...new Set(rest.filter((origin) => origin !== first))],
    address,
    parts:
      typeof address === 'object' && 'origin' in address
        ? address.addresses.map((shown) => ({ shown, address: { origin: address.origin, addresses: [shown] } }))
        : endpoints.map((endpoint) => ({ shown: endpoint.address.origin, address: endpoint.address.origin })),
  };
}

/**
 * Returns the `known-servers.json` entry for a service, or undefined if none of the service's addresses has a pinned
 * fingerprint.
 * @throws An integrity error if the addresses have different pinned fingerprints.
 */
export function findPinnedServer(context: Context, { origins }: Pick<Service, 'origins'>): KnownServer | undefined {
  const [first, ...others] = origins.flatMap((origin) => context.knownServers.find(origin) ?? []);
  if (first === undefined || others.every(({ fingerprint }) => fingerprint === first.fingerprint)) return first;
  throw new CommandError(
    'integrity',
    'Cannot trust these addresses as one service: different fingerprints are pinned for them',
    'see "letterlock trust list"',
  );
}
