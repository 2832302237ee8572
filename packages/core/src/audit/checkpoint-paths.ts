/** Names the store keys of the audit checkpoints. @module */

/**
 * The store keys of the latest checkpoint and of checkpoint number `n`. Checkpoints are stored signed but unencrypted,
 * so that a sealed replica can still read them and return them to clients.
 *
 * When the instance key is replaced, the old key's last checkpoint and the new key's first one are also stored under
 * the fingerprints of those keys. These copies outlast the retention period.
 */
export const checkpointPaths = {
  head: 'sys/ckpt/head',
  at: (n: number): string => `sys/ckpt/${n}`,
  firstOf: (fingerprint: string): string => `sys/handover/first/${fingerprint}`,
  lastOf: (fingerprint: string): string => `sys/handover/last/${fingerprint}`,
} as const;
