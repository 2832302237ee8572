/** Exports the management of release keys and of the lowest accepted release number. @module */
export { readReleasePolicy, Releases } from './releases.ts';
export { readImageApprovals, type ImageApprovals } from './image-approvals.ts';
