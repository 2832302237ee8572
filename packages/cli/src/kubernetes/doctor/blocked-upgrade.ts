/** Finds replicas that stay sealed because the admins have not approved their image, and says why. @module */
import { readRelease, type Release } from '@letterlock/crypto';
import { isProblemError, releaseAnnotations, unlistedImageReason } from '@letterlock/protocol';
import { fail, ok } from '../../terminal/findings.ts';
import { list } from '../kubectl.ts';
import { findServerImage, isReady, type Pod } from '../objects.ts';
import type { ClusterCheck } from './cluster-check.ts';

interface PodEvent {
  readonly reason?: string;
  readonly involvedObject?: { readonly uid?: string };
}

const name = 'server images';

/** Reads the events with which the unsealed replicas report, once a minute, a replica whose image they refuse. */
export const blockedUpgradeCheck: ClusterCheck = {
  name,
  async run({ kubectl, namespace, servers }) {
    const words = ['events', '-n', namespace, `--field-selector=reason=${unlistedImageReason}`];
    const events = await list<PodEvent>(kubectl, words);
    const isRefused = ({ metadata }: Pod): boolean =>
      events.some((event) => event.reason === unlistedImageReason && event.involvedObject?.uid === metadata.uid);
    const refused = servers.filter((pod) => !isReady(pod) && isRefused(pod));
    if (refused.length === 0) return [ok(name, 'no replica is blocked by its image')];
    const digests = [...new Set(servers.flatMap((pod) => findServerImage(pod) ?? []))].toSorted();
    const causes = refused.map(
      (pod) =>
        `${pod.metadata.name} (${findServerImage(pod) ?? 'not running'}) stays sealed, because its image is not on the allowlist and ${describeRelease(pod)}`,
    );
    const fix = `revert the upgrade, or set release.images to an accepted release that lists the image; or a quorum of admins runs: letterlock quorum images ${digests.join(' ')} --file images.signed`;
    return [fail(name, causes.join('; '), fix)];
  },
};

/** Describes what is wrong with the pod's signed release, as far as that is possible without an admin's key. */
function describeRelease(pod: Pod): string {
  const jws = pod.metadata.annotations?.[releaseAnnotations.server];
  if (jws === undefined) return 'it has no signed release';
  let release: Release;
  try {
    release = readRelease(jws);
  } catch (error) {
    if (!isProblemError(error)) throw error;
    return 'its signed release is damaged';
  }
  const image = findServerImage(pod);
  if (image === undefined) return `release ${release.n} is not accepted, or does not list the image`;
  return release.server.includes(image)
    ? `release ${release.n} is below the lowest accepted number, or its key ${release.key} is not approved`
    : `release ${release.n} does not list it`;
}
