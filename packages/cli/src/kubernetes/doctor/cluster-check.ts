/** Defines the interface of a check of `kubectl letterlock doctor`. @module */
import { kubernetesGroup } from '@letterlock/protocol';
import { warn, type Finding } from '../../terminal/findings.ts';
import type { Kubectl } from '../kubectl.ts';
import type { Pod, StatefulSet } from '../objects.ts';
import type { ServerMetrics } from './server-metrics.ts';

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
  /** Reads the metrics of the servers that can be reached, once for all checks. */
  readonly readServerMetrics: () => Promise<readonly ServerMetrics[]>;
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

export function isDurable({ installation }: Pick<Examined, 'installation'>): boolean {
  return installation.metadata.labels?.[`${kubernetesGroup}/mode`] === 'durable';
}

/** Explains why a check found none of the metrics that it needs. */
export function reportMissingMetrics(check: string, metrics: readonly ServerMetrics[]): Finding {
  return metrics.length > 0
    ? warn(check, 'not checked: no server has measured it yet', 'run this command again in a minute')
    : warn(
        check,
        "not checked: cannot read any server's metrics",
        'a server must be running, and you must be allowed to forward a port to it',
      );
}
