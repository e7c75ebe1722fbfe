import type { FilePath } from "../../model/paths/path.js";
import type { PastContent } from "../../past/past-content.js";
import type { UndoHistory, UndoRevision } from "./undo-history.js";
import { keyOf, type UndoMoveEnd, type UndoPath } from "./undo-moves.js";

const digestOf = (held: PastContent): string =>
  Buffer.from((held.is === "content" && held.source.sha256) || []).toString("hex");

/** What a file keeps when it is renamed. The inode alone would not do, since a new file may get that of a deleted one. */
const identityOf = (each: UndoRevision | undefined): string | undefined =>
  each?.inode && digestOf(each.held) ? `${each.inode} ${digestOf(each.held)}` : undefined;

/**
 * Lists each move in which this path was the source or the target, with what the undo does about it. The undo reverts
 * the path's revisions from `fromRevision` on, and has nothing to do here for `visits`.
 */
export function endsOf(
  path: FilePath,
  history: UndoHistory,
  visits: ReadonlyMap<UndoRevision, number>,
  fromRevision = Number.POSITIVE_INFINITY,
): Pick<UndoPath, "ends" | "renames"> {
  const inEffect = new Set(history.inEffect());
  const ends: UndoMoveEnd[] = [];
  const renames: UndoMoveEnd[] = [];
  for (const each of history.selected) {
    const { kind, held, move, revision, deed = "" } = each;
    const visit = visits.get(each) ?? 0;
    const goesBack = visit > 0 || (inEffect.has(each) && revision >= fromRevision);
    const disposition = goesBack ? "taken back" : inEffect.has(each) ? "stays" : "undone";
    const { path: other, depth = 0 } = move?.movedFrom ?? move?.movedTo ?? {};
    const isDirectory = kind.endsWith("_DIRECTORY");
    const end = { deed, other, depth, visit, isDirectory, disposition } as const;
    if (each.isCaptured) {
      const [was, is] = [identityOf(history.before(each)), identityOf(each)];
      if (was && was !== is) renames.push({ ...end, side: "source", key: was });
      if (is && was !== is) renames.push({ ...end, side: "target", key: is });
    } else if (other || kind === "MOVE" || kind === "REMOVE_DIRECTORY") {
      const side = held.is === "content" ? "target" : "source";
      const named = side === "target" ? other : other || isDirectory ? path : undefined;
      const source = named ?? digestOf(side === "target" ? held : history.heldBefore(each));
      ends.push({ ...end, side, key: keyOf(deed, source) });
    }
  }
  return { ends, renames };
}
