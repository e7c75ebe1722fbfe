/**
 * A *capture* scans a tree, and records the changes that other programs have made. These types describe completed
 * captures, and are stored as JSON in the catalog (docs/internals/captured-states.md).
 */
import type { OperationId } from "./operation.js";

/** The parts of its tree that a capture has not recorded. */
export interface UncapturedPaths {
  /**
   * The files and subtrees that the capture has skipped. Their state on disk may have differed from their history. The
   * capture has seen the rest of the tree, so a path there that has no revision did not exist.
   */
  readonly uncaptured: readonly string[];
  /** The number of entries that the capture could not record, such as unreadable files. */
  readonly leftOut: number;
}

/**
 * The state of a tree as one complete capture saw it. Later captures that find no change extend the same state, and
 * form a *run* with the first capture. The four times, in order:
 *
 * - `beginMs`: when the first capture wrote its first record.
 * - `timeMs`: when it wrote its last entry in the operation log. The state is valid from this time on.
 * - `endMs`: when it ended. Changes found until then belong to the state, even if another capture recorded them. A
 *   change found later is dated by when it was found.
 * - `lastMs`: when the last capture of the run ended.
 */
export interface CapturedState extends UncapturedPaths {
  readonly beginMs: number;
  readonly timeMs: number;
  readonly endMs: number;
  readonly lastMs: number;
  /** The capture's last entry in the log; undefined if it found no change. */
  readonly operation?: OperationId | undefined;
  /** The changes that the run's first capture found. Undefined if several old states were merged into this one. */
  readonly counts?: { readonly added: number; readonly changed: number; readonly deleted: number } | undefined;
}

/** The captures of one file or tree with the same excludes. */
export interface CapturedTree {
  readonly path: string;
  readonly exclude: readonly string[];
  /** Oldest first, and never empty. */
  readonly states: readonly CapturedState[];
}

/** Finds the captured trees of a volume. */
export interface CapturedTrees {
  /** Those of `path` and of the trees above it. Neighbouring paths mostly get the same array. */
  capturesAbove(path: string): Promise<readonly CapturedTree[]>;
  /** Those at, above and below `tree`. */
  capturesAround(tree: string): AsyncIterable<CapturedTree> | Iterable<CapturedTree>;
}

/** Finds only these trees, also those that lie elsewhere than it is asked for. */
export const amongTrees = (trees: readonly CapturedTree[]): CapturedTrees => ({
  capturesAbove: async () => trees,
  capturesAround: () => trees,
});

/**
 * Returns `trees` with only the states whose first capture had ended by `timeMs`. Trees without such a state are
 * dropped. The mirror, for example, uses this so that it lists no state whose revisions it may lack.
 */
export const capturedUntil = (trees: readonly CapturedTree[], timeMs: number): CapturedTree[] =>
  trees
    .map((tree) => ({ ...tree, states: tree.states.filter(({ endMs }) => endMs <= timeMs) }))
    .filter(({ states }) => states.length > 0);
