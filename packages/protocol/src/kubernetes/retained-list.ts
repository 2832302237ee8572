/**
 * The ConfigMap in which the service lists the values that it retains from a namespace's deleted bindings. The list is
 * only informative: users can edit it, so no security decision may depend on it.
 * @module
 */
import { array, integer, oneOf, openObject, optional, text } from '../encoding/shape.ts';

export const retainedConfigMap = { name: 'letterlock-retained', entry: 'retained.json' } as const;

const retainedSecret = openObject({
  name: text(63),
  /** The number of the latest version. */
  version: integer(1),
  /** Absent if keepers or readers hold the key, because a stored version does not say which of the two they are. */
  keyHeldBy: optional(oneOf('Service')),
});

/** Reads the JSON in the ConfigMap's entry. */
export const readRetainedList = openObject({
  /** The deleted bindings. Those whose values are destroyed first come first. */
  bindings: array(
    openObject({
      name: text(63),
      /** The time of destruction in RFC 3339. Absent if no deletion was seen, or while the clock is in doubt. */
      destroyAt: optional(text(32)),
      secrets: array(retainedSecret, Infinity),
    }),
    Infinity,
  ),
  /** The number of further bindings that did not fit into the ConfigMap. */
  omitted: optional(integer(1)),
});
export type RetainedList = ReturnType<typeof readRetainedList>;
