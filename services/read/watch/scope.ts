import { type FilePath, isWithin, parentOf } from "../../model/path.js";

/** What a watch covers: a path and its direct entries, or with `recursive` everything below it. "" is the root. */
export interface WatchScope {
  readonly path: FilePath | "";
  readonly recursive: boolean;
}

export function covers({ path, recursive }: WatchScope, changed: FilePath): boolean {
  if (changed === path || parentOf(changed) === path) return true;
  return recursive && isWithin(changed, path);
}
