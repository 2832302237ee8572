/**
 * Matches grants against a requested access, for both authorisation and `letterlock explain`. A grant can only allow
 * access, never deny it, so the order of grants does not matter.
 * @module
 */
import { isAtOrBelow, isReservedPath, type Grant, type Verb } from '@letterlock/protocol';

/** A request to use one verb on one path at a given time. */
export interface RequestedAccess {
  readonly verb: Verb;
  readonly path: string;
  readonly nowSeconds: number;
}

/** The reasons for which a grant does not cover an access. */
export type GrantViolation = 'path_not_covered' | 'verb_not_granted' | 'grant_ended';

/**
 * The checks of a grant against a requested access, in order. If no grant passes them all, `letterlock explain` reports
 * the grant that passed the most.
 */
const rules: readonly (readonly [GrantViolation, (grant: Grant, access: RequestedAccess) => boolean])[] = [
  ['path_not_covered', (grant, { path }) => !isAtOrBelow(path, grant.path)],
  ['verb_not_granted', (grant, { verb }) => !grant.verbs.includes(verb)],
  // `until` is the first second in which the grant is no longer valid.
  ['grant_ended', ({ until }, { nowSeconds }) => until !== undefined && nowSeconds >= until],
];

/** Returns the first rule that a grant violates, or undefined if the grant covers the access. */
export function findGrantViolation(grant: Grant, access: RequestedAccess): GrantViolation | undefined {
  return rules.find(([, isViolated]) => isViolated(grant, access))?.[0];
}

/**
 * The grant verbs that allow a caller to see a secret's name. They include `write`, because a writer needs to know the
 * current version number.
 */
export const listingVerbs: readonly Verb[] = ['list', 'read', 'write'];

/** Finds a grant that gives `list`, `read` or `write` on the path, or on any path below it. */
export function findListingGrant(grants: readonly Grant[], path: string, nowSeconds: number): Grant | undefined {
  return grants.find((grant) =>
    listingVerbs.some((verb) => {
      const requested = isAtOrBelow(grant.path, path) ? grant.path : path;
      return findGrantViolation(grant, { verb, path: requested, nowSeconds }) === undefined;
    }),
  );
}

/** Checks whether the grants allow the caller to list a path. */
export function mayList(grants: readonly Grant[], path: string, nowSeconds: number): boolean {
  return findListingGrant(grants, path, nowSeconds) !== undefined;
}

/** Returns the first path, in alphabetical order, on which the grants give a verb. Reserved paths do not count. */
export function findGrantedPath(grants: readonly Grant[], verb: Verb, nowSeconds: number): string | undefined {
  return grants
    .filter((grant) => findGrantViolation(grant, { verb, path: grant.path, nowSeconds }) === undefined)
    .map(({ path }) => path)
    .toSorted()
    .find((path) => !isReservedPath(path));
}

/** The result of matching a caller's grants against an access. */
export type GrantMatch =
  | { readonly allowed: true; readonly grant: Grant }
  | { readonly allowed: false; readonly nearest?: { readonly grant: Grant; readonly violation: GrantViolation } };

/**
 * Finds a grant that allows an access. If there is none, returns the closest grant and the reason why it falls short.
 */
export function findGrant(grants: readonly Grant[], access: RequestedAccess): GrantMatch {
  let nearest: { readonly grant: Grant; readonly violation: GrantViolation; readonly distance: Distance } | undefined;
  for (const grant of grants) {
    const violation = findGrantViolation(grant, access);
    if (violation === undefined) return { allowed: true, grant };
    const distance = measureMatch(grant, violation, access);
    if (nearest === undefined || isNearer(distance, nearest.distance)) nearest = { grant, violation, distance };
  }
  return nearest === undefined
    ? { allowed: false }
    : { allowed: false, nearest: { grant: nearest.grant, violation: nearest.violation } };
}

/**
 * How closely a grant matches a requested access. Grants are compared first by the number of checks in `rules` that
 * they pass, and then by the number of leading segments that their path shares with the requested path.
 */
type Distance = readonly [passed: number, shared: number];

function measureMatch(grant: Grant, violation: GrantViolation, { path }: RequestedAccess): Distance {
  const requested = path.split('/');
  const differing = grant.path.split('/').findIndex((segment, index) => segment !== requested[index]);
  return [rules.findIndex(([name]) => name === violation), differing === -1 ? requested.length : differing];
}

function isNearer(one: Distance, other: Distance): boolean {
  return one[0] === other[0] ? one[1] > other[1] : one[0] > other[0];
}
