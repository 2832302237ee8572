/**
 * Computes the status of a SecretEnvelope. Its conditions follow the conventions of kstatus, which Flux and Helm use:
 * `Reconciling` means that the service will store the envelope by itself, and `Stalled` that someone must act.
 * @module
 */
import { formatTimestamp, type Condition } from '../binding/observed-binding.ts';
import { formatCreateCommand, type EnvelopeOutcome, type EnvelopeTarget } from './envelope-outcome.ts';

export interface EnvelopeCondition extends Omit<Condition, 'type'> {
  readonly type: 'Ready' | 'Current' | 'Reconciling' | 'Stalled';
}

export interface EnvelopeStatus {
  readonly observedGeneration: number;
  readonly version?: number;
  readonly signedAt?: string;
  readonly signedBy?: string;
  readonly conditions: readonly EnvelopeCondition[];
}

type Verdict = Omit<EnvelopeCondition, 'observedGeneration' | 'lastTransitionTime'>;

/**
 * Builds the status that reports an outcome.
 * @param context - `before` holds the object's present conditions, which retain their `lastTransitionTime` unless their
 * status changes.
 */
export function buildEnvelopeStatus(
  outcome: EnvelopeOutcome,
  context: {
    readonly target: EnvelopeTarget;
    readonly generation: number;
    readonly nowSeconds: number;
    readonly before: readonly EnvelopeCondition[];
  },
): EnvelopeStatus {
  const { target, generation: observedGeneration, nowSeconds, before } = context;
  const conditions = listVerdicts(outcome, target).map((verdict) => {
    const same = before.find(({ type, status }) => type === verdict.type && status === verdict.status);
    return {
      ...verdict,
      observedGeneration,
      lastTransitionTime: same?.lastTransitionTime ?? formatTimestamp(nowSeconds),
    };
  });
  if (outcome.state !== 'stored') return { observedGeneration, conditions };
  const { version, signedBy, signedAtSeconds } = outcome;
  return { observedGeneration, version, signedAt: formatTimestamp(signedAtSeconds), signedBy, conditions };
}

function listVerdicts(outcome: EnvelopeOutcome, target: EnvelopeTarget): readonly Verdict[] {
  if (outcome.state !== 'stored') {
    const { reason, message } = outcome;
    return [
      { type: 'Ready', status: 'False', reason, message },
      { type: 'Current', status: 'False', reason, message },
      { type: outcome.state === 'refused' ? 'Stalled' : 'Reconciling', status: 'True', reason, message },
    ];
  }
  const { version, latestVersion } = outcome;
  const stored = { status: 'True', reason: 'Stored', message: `The value is stored as version ${version}` } as const;
  const overwritten = {
    status: 'False',
    reason: 'Overwritten',
    message: `A direct write has replaced this value, and pods now receive version ${latestVersion}. To put that version into Git, commit the output of: ${formatCreateCommand(target, latestVersion)}`,
  } as const;
  return [
    { type: 'Ready', ...stored },
    { type: 'Current', ...(latestVersion === version ? stored : overwritten) },
  ];
}
