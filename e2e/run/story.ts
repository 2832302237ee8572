/** Defines a story: numbered files of steps, which run in order on a real cluster and share one world. @module */
import type { World } from './world.ts';

/** One check of a story. */
export interface Step {
  /** The expected outcome and its condition, such as "pods restart when a killed node is restored". */
  readonly title: string;
  /** Performs the check, and throws if it fails. */
  readonly run: (world: World) => Promise<void> | void;
  /** Returns why the step cannot run on this cluster, or undefined if it can. By default, it runs on any. */
  readonly skipReason?: (world: World) => string | undefined;
  /** The step's timeout in seconds. The default is 180. */
  readonly seconds?: number;
  /**
   * Whether the step is a table row. No other step may depend on a row, so `ROW=` can select it alone, and its failure
   * does not stop the story.
   */
  readonly isRow?: boolean;
}

/** A numbered file of a story. */
export interface StoryFile {
  /** The file's name without `.test.ts`. */
  readonly name: string;
  readonly steps: readonly Step[];
}

export interface Story {
  readonly name: string;
  readonly files: readonly StoryFile[];
  /** Removes everything that the steps created. It runs even if a step failed. */
  readonly teardown: (world: World) => Promise<void> | void;
  /**
   * Removes what this story shares with other stories, such as an installation. It runs after `teardown`, unless the
   * story passed and the next story has the same function.
   */
  readonly sharedTeardown?: ((world: World) => Promise<void> | void) | undefined;
}
