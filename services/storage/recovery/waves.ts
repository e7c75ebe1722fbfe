import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import { unspelled } from "../../model/paths/spelling.js";
import type { PathChange } from "../../model/record.js";

/**
 * Crash recovery restores paths in phases, called waves. A path's newest change decides its wave: file deleted
 * (`gone`), directory created (`made`), file written (`files`) or directory removed (`removed`).
 */
export type Wave = "gone" | "made" | "files" | "removed";
export type Waves = Readonly<Record<Wave, FilePath[]>>;

/** The wave of a path, given its newest committed change. `change` is undefined for a path without a history. */
export function replayWaveOf(change: Pick<PathChange, "kind" | "content"> | undefined): Wave {
  if (change?.kind === "MAKE_DIRECTORY") return "made";
  if (change?.kind === "REMOVE_DIRECTORY") return "removed";
  return change?.content ? "files" : "gone";
}

/**
 * Splits the work into two rounds. Removals normally come after creations, so that a moved file always exists at one of
 * its paths. The first round holds only the removals that block a creation. Examples are a file where a directory
 * belongs, and the entries of a directory where a file belongs.
 */
export function inOrder({ gone, made, files, removed }: Waves): readonly [inTheWay: Waves, rest: Waves] {
  const coming = [...made, ...files];
  const parents = new Set(coming.flatMap(ancestorsOf));
  const comingFiles = new Set<string>(files);
  const names = new Set(coming.map(folded));
  const isInTheWay = (path: FilePath): boolean =>
    parents.has(path) || names.has(folded(path)) || ancestorsOf(path).some((parent) => comingFiles.has(parent));
  const isNot = (path: FilePath): boolean => !isInTheWay(path);
  return [
    { gone: gone.filter(isInTheWay), made: [], files: [], removed: removed.filter(isInTheWay) },
    { gone: gone.filter(isNot), made, files, removed: removed.filter(isNot) },
  ];
}

/**
 * Maps names that differ only in case to the same key. After a rename from `A` to `a` in a case-insensitive directory
 * (chattr +F), removing `A` last would delete the restored `a`. So that removal must come first.
 */
const folded = (path: FilePath): string => unspelled(path).normalize("NFKD").toUpperCase().toLowerCase();
