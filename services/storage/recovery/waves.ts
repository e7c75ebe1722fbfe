import { ancestorsOf, type FilePath } from "../../model/path.js";
import type { PathChange } from "../../model/record.js";
import { unspelled } from "../../model/spelling.js";

/**
 * The phase of a replay in which a path is redone, by its newest change: file deleted (`gone`), directory created
 * (`made`), file written (`files`) or directory removed (`removed`).
 */
export type Wave = "gone" | "made" | "files" | "removed";
export type Waves = Readonly<Record<Wave, FilePath[]>>;

/** The wave of a path whose head is `change`, which is undefined for a path without a history. */
export function replayWaveOf(change: Pick<PathChange, "kind" | "content"> | undefined): Wave {
  if (change?.kind === "MAKE_DIRECTORY") return "made";
  if (change?.kind === "REMOVE_DIRECTORY") return "removed";
  return change?.content ? "files" : "gone";
}

/**
 * The order of redos. Files and directories are brought back before others are removed, so that a moved file is
 * always at one of its names. Only a removal that stands in the way comes first: of a file where a directory belongs,
 * or of what is in a directory where a file belongs.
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
 * Equal for names that differ only in case. In a directory that folds case (chattr +F), to remove `A` would remove the
 * `a` that it was renamed to.
 */
const folded = (path: FilePath): string => unspelled(path).normalize("NFKD").toUpperCase().toLowerCase();
