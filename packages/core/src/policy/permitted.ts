/**
 * Defines `Permitted`, the evidence that an action was authorised. Only `decide` creates such a value.
 * @module
 */
import type { Verb } from '@letterlock/protocol';
import type { Caller } from '../proof/proven.ts';
import type { ActionName, ActionOf } from './actions.ts';
import type { LiveBinding } from './live-binding.ts';

declare const permittedMark: unique symbol;
/** An action that an authenticated caller is permitted to perform. */
export interface Permitted<N extends ActionName> {
  readonly caller: Caller;
  readonly action: ActionOf<N>;
  /**
   * Checks whether the caller's grants give a verb on a path that was not yet known when the action was authorised. For
   * example, revoking a one-time secret can require `destroy` on its path, which is known only once its record is read.
   */
  readonly allows: (verb: Verb, path: string) => boolean;
  /** Returns a path on which the caller's grants give a verb, or undefined if there is none. */
  readonly findGrantedPath: (verb: Verb) => string | undefined;
  /** Checks whether a listing may show a path, because the caller may list, read or write at or below that path. */
  readonly mayList: (path: string) => boolean;
  /** Returns the live binding with this `<namespace>/<name>`, or undefined if there is none. */
  readonly findBinding: (binding: string) => LiveBinding | undefined;
  /**
   * Returns the name under which a binding's envelopes list the calling pod as a recipient, which is the SPIFFE id of
   * the pod's ServiceAccount. Returns undefined if the binding does not select the pod.
   * @param binding - The binding's `<namespace>/<name>`.
   */
  readonly findRecipientName: (binding: string) => string | undefined;
  /**
   * Returns the ids of the keepers or readers to whose keys a binding's secrets are encrypted. Returns undefined if the
   * service itself holds the key that decrypts those secrets.
   * @param binding - The binding's `<namespace>/<name>`.
   */
  readonly listKeyHolders: (binding: string) => readonly string[] | undefined;
  /**
   * Returns the maximum lifetime in seconds of a one-time secret at this path, or undefined if no binding sets a limit.
   */
  readonly findOnceLifetime: (path: string) => number | undefined;
  /** Whether the caller is the publisher, which may read the latest version of each published secret. */
  readonly isPublisher: boolean;
  /** Checks whether the secret at a path is published as a Kubernetes Secret. */
  readonly isPublished: (path: string) => boolean;
  readonly [permittedMark]: N;
}

/** The permission to read a secret. */
export type ReadPermission = Permitted<'secret.read'>;
