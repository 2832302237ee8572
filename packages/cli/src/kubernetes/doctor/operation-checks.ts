/** Lists the checks of `doctor` that cover the operation of a durable installation. @module */
import type { ClusterCheck } from './cluster-check.ts';

/** The checks in the order of their findings. A cause comes before its effects. */
export const operationChecks: readonly ClusterCheck[] = [];
