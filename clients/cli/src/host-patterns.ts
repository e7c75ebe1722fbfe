/**
 * Detects exclude patterns that were written as absolute paths of this host. A leading slash in a pattern means the
 * root of the tree, not of the host, so such a pattern would silently match nothing.
 */
import { posix } from "node:path";
import { hostEntry, locationsOf } from "./host-volume.js";

/** The tree that a command's patterns are relative to. */
export interface PatternRoot {
  /** Its path in the volume. */
  readonly path: string;
  /** The local directory, for a command that copies. */
  readonly local?: string;
}

/**
 * If `pattern` is an absolute host path inside the tree, returns the pattern that the user meant. For a tree at
 * /mnt/app, `/mnt/app/cache` gives `/cache`. Users of restic are used to writing the first form.
 */
export function fromHostPath(pattern: string, { path, local }: PatternRoot): string | undefined {
  if (!pattern.startsWith("/")) return undefined;
  const below = (top: string, whole: string) => (whole.startsWith(`${top}/`) ? whole.slice(top.length) : undefined);
  const end = pattern.endsWith("/") ? "/" : "";
  const locations = locationsOf(posix.resolve(pattern));
  const inVolumes = locations.map((location) => below(path && `/${path}`, `/${location.path}${end}`));
  // Suggest nothing if the pattern also makes sense relative to the tree. For example, if the tree at /app has a
  // subdirectory `app`, the pattern /app/cache may really mean the host's /app/app/cache.
  const tops = [...(local === undefined ? [] : [local]), ...locations.map(({ root }) => posix.join(root, path))];
  if (tops.some((top) => hostEntry(top, posix.resolve(top)))) return undefined;
  const readings = [local === undefined ? undefined : below(posix.resolve(local), pattern), ...inVolumes];
  return readings.find((rest) => rest !== undefined && rest !== pattern && /[^/*]/.test(rest));
}
