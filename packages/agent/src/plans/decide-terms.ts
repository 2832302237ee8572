/**
 * Decides whether the agent may use a secret that it has decrypted, and who decides how
 * (docs/protocol.md#54-delivery-plans). All functions here are pure.
 * @module
 */
import type { SignedPlan } from '@letterlock/crypto';
import {
  compareRevisions,
  isWriterPlanned,
  type BindingDelivery,
  type DeliveryPlan,
  type PlanRequirement,
} from '@letterlock/protocol';

/** The verified facts about where a secret came from. The service cannot change any of them. */
export interface SecretOrigin {
  readonly envelopeId: string;
  readonly opens: 'Unlimited' | 'Once';
  /** False if the secret was encrypted to the service's key. */
  readonly isEndToEnd: boolean;
  readonly writer: { readonly id: string; readonly atSeconds: number };
  /** The condition that the keeper, or the writer of a secret that opens once, attached to the secret. */
  readonly requirement?: PlanRequirement | undefined;
  /** The plan that the writer of a secret that opens once encrypted with it. */
  readonly writerPlan?: SignedPlan | undefined;
}

/** How a secret is delivered: its files, the pod's behaviour, and the keys that it must have. */
export interface Terms {
  readonly delivery: BindingDelivery;
  readonly keys: readonly string[];
}

export interface PlanFacts {
  /** The keys that the pod trusts, if it has such a list. */
  readonly trusted: readonly string[] | undefined;
  /** The plans of the secret's binding, newest first. With a list of trusted keys, only plans that those signed. */
  readonly plans: readonly SignedPlan[];
  /** Whether a trusted keeper has passed a key of this binding without a plan, which only an older keeper does. */
  readonly hasOlderKeeper: boolean;
}

export type Decision =
  /** The secret is delivered according to a signed plan. */
  | { readonly use: 'plan'; readonly terms: Terms }
  /** A trusted key that predates plans vouches for the secret. The service's description is used as it is now. */
  | { readonly use: 'snapshot' }
  /** Nothing ties the secret to a plan, and the pod has no trusted keys. The agent follows the service. */
  | { readonly use: 'service' }
  /** The secret is held back. A later plan may still allow it. */
  | { readonly use: 'none'; readonly because: Obstacle };

export type Obstacle = 'plan_missing' | 'signer_not_trusted' | 'not_in_plan' | 'encrypted_to_service';

/** Decides about a secret that has just been read, or that has been held back so far. */
export function decideUse(secret: string, origin: SecretOrigin, facts: PlanFacts): Decision {
  const { trusted, plans, hasOlderKeeper } = facts;
  if (trusted === undefined) {
    return origin.requirement === undefined ? { use: 'service' } : usePlan(secret, origin, choosePlan(origin, facts));
  }
  if (!origin.isEndToEnd) return { use: 'none', because: 'encrypted_to_service' };
  const [newest] = plans;
  if (newest !== undefined) {
    const decision = usePlan(secret, origin, choosePlan(origin, facts));
    // The chosen plan can be an older one by another signer. A writer that the newest plan has removed stays removed.
    return decision.use === 'none' || allows(newest.plan, secret, origin)
      ? decision
      : { use: 'none', because: 'not_in_plan' };
  }
  // The reader has already checked that the key of a version came from a trusted keeper.
  if (origin.opens === 'Unlimited') {
    return origin.requirement === undefined ? { use: 'snapshot' } : { use: 'none', because: 'plan_missing' };
  }
  if (!hasOlderKeeper && !trusted.includes(origin.writer.id)) {
    const mayBePlanned = origin.requirement?.signers.some((signer) => trusted.includes(signer)) ?? true;
    return { use: 'none', because: mayBePlanned ? 'plan_missing' : 'signer_not_trusted' };
  }
  return origin.writerPlan === undefined ? { use: 'snapshot' } : usePlan(secret, origin, origin.writerPlan.plan);
}

/**
 * Returns the newest plan that may decide about a secret. A secret with a requirement accepts only the signers that it
 * names, so that the keeper of one binding cannot choose the files of another.
 */
export function choosePlan(
  { requirement, writerPlan }: SecretOrigin,
  { trusted, plans }: PlanFacts,
): DeliveryPlan | undefined {
  if (requirement === undefined) return trusted === undefined ? undefined : plans[0]?.plan;
  const own = trusted === undefined && writerPlan !== undefined ? [writerPlan] : [];
  return [...plans, ...own].find(
    ({ signer, plan }) => requirement.signers.includes(signer) && compareRevisions(plan, requirement) >= 0,
  )?.plan;
}

/** Returns what a plan says about one secret, or undefined if the plan does not have it. */
export function findTerms(plan: DeliveryPlan, secret: string): Terms | undefined {
  const keys = plan.secrets.find(({ name }) => name === secret)?.keys;
  if (keys === undefined) return undefined;
  const files = (plan.delivery.files ?? []).filter((file) => file.secret === secret);
  return { delivery: { ...plan.delivery, files }, keys };
}

function usePlan(secret: string, origin: SecretOrigin, plan: DeliveryPlan | undefined): Decision {
  if (plan === undefined) return { use: 'none', because: 'plan_missing' };
  if (!allows(plan, secret, origin)) return { use: 'none', because: 'not_in_plan' };
  return { use: 'plan', terms: findTerms(plan, secret)! };
}

function allows(plan: DeliveryPlan, secret: string, { opens, writer }: SecretOrigin): boolean {
  return (
    plan.secrets.some((each) => each.name === secret && each.opens === opens) && isWriterPlanned(plan, secret, writer)
  );
}
