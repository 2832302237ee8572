/**
 * Authorises the actions of authenticated callers. Access is denied by default. The functions are pure, so a decision
 * depends only on their arguments.
 * @module
 */
import {
  isReservedPath,
  ProblemError,
  type OperationArguments,
  type OperationName,
  type Verb,
} from '@letterlock/protocol';
import type { Caller, Proven } from '../proof/proven.ts';
import { actions, type ActionName, type ActionOf, type ActionRow, type OperationActionName } from './actions.ts';
import { findBindingRefusal, findCurrentBinding, listKeyHolders, findRecipientName } from './binding-rules.ts';
import { findGrant, findGrantedPath, mayList } from './grants.ts';
import { findOnceLifetime } from './live-binding.ts';
import type { Permitted } from './permitted.ts';
import { isPublished, isPublisher } from './publisher-rules.ts';
import type { Refusal, PolicyContext } from './world.ts';

/** The result of an authorisation check. `reason` says what permitted the action, or which rule refused it. */
export type Decision<N extends ActionName> =
  | { readonly permitted: true; readonly value: Permitted<N>; readonly reason: string }
  | { readonly permitted: false; readonly problem: ProblemError; readonly reason: string };

/** Decides whether the caller may perform an action. Returns a `Permitted` value, or the error to respond with. */
export function decide<N extends ActionName>(
  action: ActionOf<N>,
  proven: Proven<unknown>,
  world: PolicyContext,
): Decision<N> {
  const { caller } = proven;
  const refusal = findPolicyRefusal(action, caller, world);
  if (refusal !== undefined) {
    return { permitted: false, problem: new ProblemError(refusal.code, refusal), reason: refusal.reason };
  }
  const mayListBinding = (path: string): boolean => findBindingRefusal('list', caller, path, world) === undefined;
  const allows = (verb: Verb, path: string): boolean => {
    if (caller.isAdmin) return false;
    if (isReservedPath(path)) return verb === 'list' && mayListBinding(path);
    return findGrant(world.grants, { verb, path, nowSeconds: world.nowSeconds }).allowed;
  };
  const mayListPath = (path: string): boolean => {
    if (caller.isAdmin) return false;
    return isReservedPath(path) ? mayListBinding(path) : mayList(world.grants, path, world.nowSeconds);
  };
  const receivesAs = (binding: string): string | undefined => findRecipientName(caller, binding, world.bindings);
  const waitLimit = (path: string): number | undefined => findOnceLifetime(world.bindings, path);
  const value = {
    caller,
    action,
    allows,
    findGrantedPath: (verb: Verb) => findGrantedPath(world.grants, verb, world.nowSeconds),
    mayList: mayListPath,
    findBinding: (binding: string) => findCurrentBinding(binding, world.bindings),
    findRecipientName: receivesAs,
    listKeyHolders: (binding: string) => listKeyHolders(binding, world.bindings),
    findOnceLifetime: waitLimit,
    isPublisher: isPublisher(caller, world.bindings),
    isPublished: (path: string) => isPublished(path, world.bindings),
  } as Permitted<N>;
  return { permitted: true, value, reason: actions[action.act].basis };
}

/**
 * Returns the refusal from the first rule that the action violates, or undefined if the action is allowed. The caller
 * need not be authenticated, so `explain` can evaluate the rules for any identity.
 */
export function findPolicyRefusal<N extends ActionName>(
  action: ActionOf<N>,
  caller: Caller,
  world: PolicyContext,
): Refusal | undefined {
  // The compiler cannot infer that `action.act` is `N`.
  const { rules } = actions[action.act] as unknown as ActionRow<N>;
  for (const rule of rules) {
    const refusal = rule(caller, action, world);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

/**
 * Authorises an action, and returns the `Permitted` value that handlers require as evidence.
 * @throws A ProblemError if the action is refused, such as 'denied', 'not_found' or 'bad_envelope'.
 */
export function permit<N extends ActionName>(
  action: ActionOf<N>,
  proven: Proven<unknown>,
  world: PolicyContext,
): Permitted<N> {
  const decision = decide(action, proven, world);
  if (!decision.permitted) throw decision.problem;
  return decision.value;
}

/** The names of the arguments that say which identity or grant an admin operation applies to. */
const targetArguments: ReadonlySet<string> = new Set(['id', 'path', 'who']);

/** Returns the policy action that a signed admin operation requests. Returns undefined for the `init` operation. */
export function toOperationAction<N extends OperationName>({
  op,
  args,
}: {
  readonly op: N;
  readonly args: OperationArguments<N>;
}): ActionOf<OperationActionName> | undefined {
  if (op === 'init') return undefined;
  const named = Object.fromEntries(Object.entries(args).filter(([name]) => targetArguments.has(name)));
  return { ...named, act: op } as unknown as ActionOf<OperationActionName>;
}
