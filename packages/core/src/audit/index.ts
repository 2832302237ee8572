/**
 * Exports audit records, the trail that numbers them, checkpoints, change notifications for other replicas, and the
 * interface of audit sinks.
 * @module
 */
export * from './audit-sink.ts';
export * from './audit-trail.ts';
export { minRetentionSeconds } from './checkpoint-chain.ts';
export { checkpointPaths } from './checkpoint-paths.ts';
export { prepareKeyHandover } from './key-handover.ts';
export * from './checkpoints.ts';
export * from './record.ts';
export {
  invalidateChanged,
  invalidateAll,
  NewsFollower,
  newsParent,
  cacheInvalidatedBy,
  type ReplicaCaches,
} from './news.ts';
export { OrphanedRecords, quietSeconds } from './orphaned-records.ts';
export { recordingRefusal, recordRefusal } from './refusals.ts';
export { Retention } from './retention.ts';
export * from './settled-prefix.ts';
export { commitChange, retrying, type Change, type ChangeOutcome } from './commit-change.ts';
