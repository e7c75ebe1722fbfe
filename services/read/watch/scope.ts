import type { LogEntry } from "../../index/redis/changes.js";
import { type FilePath, isWithin, parentOf } from "../../model/paths/path.js";

/** What a watch covers: a path and its direct entries, or with `recursive` everything below it. "" is the root. */
export interface WatchScope {
  readonly path: FilePath | "";
  readonly recursive: boolean;
  /**
   * Returns false for paths that the client may not see. Their changes are ignored before they are queued, so that the
   * client cannot infer them from the timing of other events.
   */
  readonly isShown?: (path: FilePath) => boolean;
  /** Paths outside of the scope whose changes are wanted, too. */
  readonly isRelated?: (path: FilePath) => boolean;
  /** Whether the end of a capture of this tree becomes a gap event. */
  readonly hasGapAfter?: (captured: FilePath | "") => boolean;
}

export const isInside = ({ path, recursive }: WatchScope, changed: FilePath): boolean =>
  recursive ? isWithin(changed, path) : changed === path || parentOf(changed) === path;

export const isInScope = (scope: WatchScope, changed: FilePath): boolean =>
  (isInside(scope, changed) || scope.isRelated?.(changed) === true) && (scope.isShown?.(changed) ?? true);

export const isWanted = (scope: WatchScope, entry: LogEntry): boolean =>
  "tree" in entry ? scope.hasGapAfter?.(entry.tree) === true : isInScope(scope, entry.path);
