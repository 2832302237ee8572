/**
 * Exports audit records, the trail that numbers them, checkpoints, news for other replicas, and the sink interface.
 * @module
 */
export * from './audit-sink.ts';
export * from './audit-trail.ts';
export { checkpointPaths, shortestKeepSeconds } from './checkpoint-chain.ts';
export * from './checkpoints.ts';
export * from './record.ts';
export { forgetChanged, forgetEverything, NewsFollower, newsParent, outdatedBy, type KeptAnswers } from './news.ts';
export { LeftRecords, quietSeconds } from './left-records.ts';
export { recordingRefusal, recordRefusal } from './refusals.ts';
export { Retention } from './retention.ts';
export * from './settled-prefix.ts';
export { commitChange, retrying, type Change, type ChangeOutcome } from './commit-change.ts';
