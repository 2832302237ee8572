/** What a story on a real cluster is made of: numbered files with steps, which run in order in one world. @module */
import type { World } from './world.ts';

/** One thing that must hold. */
export interface Step {
  /** What holds, such as "the node is Ready". */
  readonly title: string;
  /** Throws when it does not hold. */
  readonly run: (world: World) => Promise<void> | void;
  /** Why it cannot be tried on this cluster; undefined: it can. Default: it can on any. */
  readonly skipReason?: (world: World) => string | undefined;
  /** Default 60. */
  readonly seconds?: number;
  /** A row of a table: it needs no other row and no other needs it, so `ROW=` can choose it. Default false. */
  readonly isRow?: boolean;
}

/** A numbered file of a story. */
export interface StoryFile {
  /** Without its ending. */
  readonly name: string;
  readonly steps: readonly Step[];
}

export interface Story {
  readonly name: string;
  readonly files: readonly StoryFile[];
  /** Removes what the steps made, whatever became of them. */
  readonly teardown: (world: World) => Promise<void> | void;
  /**
   * Removes what this story shares with other stories, such as an installation. It runs after `teardown`, unless the
   * story passed and the next story has the same function.
   */
  readonly sharedTeardown?: ((world: World) => Promise<void> | void) | undefined;
}
