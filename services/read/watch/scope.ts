import { type FilePath, isWithin, parentOf } from "../../model/path.js";

/** What a watch covers: a path and its direct entries, or with `recursive` everything below it. "" is the root. */
export interface WatchScope {
  readonly path: FilePath | "";
  readonly recursive: boolean;
  /** A change that is not shown is none for the watch: it neither delays a heartbeat nor causes a gap. */
  readonly isShown?: (path: FilePath) => boolean;
}

export function covers({ path, recursive, isShown }: WatchScope, changed: FilePath): boolean {
  const isInside = recursive ? isWithin(changed, path) : changed === path || parentOf(changed) === path;
  return isInside && (isShown?.(changed) ?? true);
}
