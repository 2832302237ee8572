/** The error that a keeper raises when it cannot do its work. @module */

/** `denied`: a permission is missing. `unavailable`: the cluster did not respond. `usage`: a setting is wrong. */
export type KeeperErrorKind = 'denied' | 'unavailable' | 'usage';

/** A failure with its kind and the next step for the operator. Neither text contains a secret. */
export class KeeperError extends Error {
  override readonly name = 'KeeperError';
  readonly kind: KeeperErrorKind;
  readonly next: string | undefined;

  constructor(kind: KeeperErrorKind, message: string, next?: string) {
    super(message);
    this.kind = kind;
    this.next = next;
  }
}
