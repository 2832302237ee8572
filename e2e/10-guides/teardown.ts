/** Removes everything that the guides created, even if one of them failed. @module */
import { releaseDefinitions } from '../run/pages.ts';
import type { World } from '../run/world.ts';

const namespaces = ['demo', 'wiki', 'intranet', 'shop', 'ci', 'keepers', 'checkout'];

/** Uninstalls the release, and deletes the namespaces that the guides use. */
export function teardown(world: World): void {
  world.helm('uninstall letterlock --namespace letterlock-system --ignore-not-found --wait --timeout 60s', {
    seconds: 70,
  });
  // `sleep` ignores SIGTERM as process 1, so the default grace period would delay the namespaces' deletion.
  for (const namespace of namespaces)
    world.kubectl(`-n ${namespace} delete deployments,jobs,pods --all --grace-period=1 --ignore-not-found`);
  world.kubectl(`delete namespace ${namespaces.join(' ')} letterlock-system --ignore-not-found --timeout=90s`, {
    seconds: 100,
  });
  releaseDefinitions(world);
}
