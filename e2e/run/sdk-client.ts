/** Uses the SDK from outside the cluster, with a key file in the world's folder. @module */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { identityOf, LetterlockClient, parseKeyFile, type Identity } from '@letterlock/client';
import { withService } from './keepers.ts';
import type { World } from './world.ts';

/** Loads the identity in `<name>.key`. */
export function readIdentity(world: World, name: string): Identity {
  const { signingKey, openingKeys } = parseKeyFile(readFileSync(join(world.folder, `${name}.key`)));
  return identityOf(signingKey, openingKeys);
}

/**
 * Runs `work` with a client that reaches the service through a port forward.
 * @param as - `service` is the service's namespace, and `key` is the name of the key file without `.key`.
 */
export function withClient<T>(
  world: World,
  as: { readonly service: string; readonly key: string },
  work: (client: LetterlockClient) => Promise<T>,
): Promise<T> {
  return withService(world, as.service, async ({ LETTERLOCK_DIAL: address, LETTERLOCK_TRUST: pinned }) => {
    using client = new LetterlockClient({
      address: { origin: 'https://localhost:8443', addresses: [address!] },
      trust: { pinned: pinned! },
      identity: readIdentity(world, as.key),
    });
    return await work(client);
  });
}
