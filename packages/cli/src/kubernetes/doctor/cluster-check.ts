/** Defines the interface of a check of `kubectl letterlock doctor`. @module */
import type { Finding } from '../../terminal/findings.ts';
import type { Kubectl } from '../kubectl.ts';
import type { Pod, StatefulSet } from '../objects.ts';

/** The installation that `doctor` examines. */
export interface Examined {
  readonly kubectl: Kubectl;
  /** The servers' StatefulSet. */
  readonly installation: StatefulSet;
  /** The namespace in which Letterlock is installed. */
  readonly namespace: string;
  /** The servers' pods, in any phase. */
  readonly servers: readonly Pod[];
  /** Reads this machine's clock, in seconds since 1970. */
  readonly now: () => number;
}

/**
 * One check of `doctor`. Checks run concurrently, and must not change the cluster. If the cluster denies one of a
 * check's reads, `doctor` reports a warning under the check's name and continues.
 */
export interface ClusterCheck {
  readonly name: string;
  /** Returns the findings, or an empty list if the check does not apply to this installation. */
  readonly run: (examined: Examined) => Promise<readonly Finding[]>;
}
