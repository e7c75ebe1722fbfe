/** What the manifest knows of complete captures (docs/internals/captured-states.md). All of it is stored as JSON. */
import type { OperationId } from "./operation.js";

/** What a capture has left out. */
export interface Lacking {
  /**
   * The files and trees whose live state may have differed from their recorded revisions. Outside them, a path without
   * a revision did not exist.
   */
  readonly uncaptured: readonly string[];
  /** The number of entries that were left out. */
  readonly leftOut: number;
}

/**
 * The state of a tree as seen by one complete capture, or by a run of consecutive captures. Its times, in order:
 *
 *     beginMs   the capture's first record
 *     timeMs    its last entry in the log. The state is valid from this time on
 *     endMs     its end. Changes found until then belong to the state, even if another capture recorded them
 *     lastMs    the end of the run's last capture. A change found after `endMs` is dated by when it was found
 */
export interface CapturedState extends Lacking {
  readonly beginMs: number;
  readonly timeMs: number;
  readonly endMs: number;
  readonly lastMs: number;
  /** The capture's last entry in the log; undefined if it found no change. */
  readonly operation?: OperationId | undefined;
  /** The changes that the run's first capture found; the later ones found none. Undefined for merged old states. */
  readonly counts?: { readonly added: number; readonly changed: number; readonly deleted: number } | undefined;
}

/** The captures of one file or tree with the same excludes. */
export interface CapturedTree {
  readonly path: string;
  readonly exclude: readonly string[];
  /** Oldest first, and never empty. */
  readonly states: readonly CapturedState[];
}

/** Without the states that ended after `timeMs`. Their revisions may still be in a journal only. */
export const capturedUntil = (trees: readonly CapturedTree[] | undefined, timeMs: number): CapturedTree[] | undefined =>
  trees
    ?.map((tree) => ({ ...tree, states: tree.states.filter(({ endMs }) => endMs <= timeMs) }))
    .filter(({ states }) => states.length > 0);
