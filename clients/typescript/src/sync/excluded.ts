import { posix } from "node:path";

/** Whether a path below the root of a tree is excluded, by itself or with a directory above it. */
export type IsExcluded = (relative: string, isDirectory: boolean) => boolean;

export const NONE_EXCLUDED: IsExcluded = () => false;

/**
 * Wraps the caller's predicate so that everything below an excluded directory is excluded, too. Otherwise a sync with
 * `delete` would empty that directory on the volume.
 */
export function withDescendants(isExcluded: IsExcluded | undefined): IsExcluded {
  if (!isExcluded) return NONE_EXCLUDED;
  const directories = new Map([[".", false]]);
  const extended: IsExcluded = (relative, isDirectory) => {
    const parent = posix.dirname(relative);
    if (!directories.has(parent)) directories.set(parent, extended(parent, true));
    return directories.get(parent) || isExcluded(relative, isDirectory);
  };
  return extended;
}
