/** Excludes that are paths of this host. They would silently match nothing. */
import { posix } from "node:path";
import { hostEntry, locationsOf } from "./host-volume.js";

/** The tree from which the patterns of a command count. */
export interface PatternRoot {
  /** Its path in the volume. */
  readonly path: string;
  /** The local directory, for a command that copies. */
  readonly local?: string;
}

/** For a path of this host that lies in the tree, as restic takes it: the pattern that counts from the tree. */
export function fromHostPath(pattern: string, { path, local }: PatternRoot): string | undefined {
  if (!pattern.startsWith("/")) return undefined;
  const below = (top: string, whole: string) => (whole.startsWith(`${top}/`) ? whole.slice(top.length) : undefined);
  const end = pattern.endsWith("/") ? "/" : "";
  const locations = locationsOf(posix.resolve(pattern));
  const inVolumes = locations.map((location) => below(path && `/${path}`, `/${location.path}${end}`));
  // In a tree at /app, the line /app/cache may well mean its own directory app.
  const tops = [...(local === undefined ? [] : [local]), ...locations.map(({ root }) => posix.join(root, path))];
  if (tops.some((top) => hostEntry(top, posix.resolve(top)))) return undefined;
  const readings = [local === undefined ? undefined : below(posix.resolve(local), pattern), ...inVolumes];
  return readings.find((rest) => rest !== undefined && rest !== pattern && /[^/*]/.test(rest));
}
