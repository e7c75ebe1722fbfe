import { changeOf } from "../model/record.js";
import type { Then } from "../read/query/timeline.js";
import type { SourceRevision } from "./held.js";
import { storedRights } from "./stored-rights.js";

/** File timestamps come from a coarse kernel clock, which lags by up to one tick: at most 10 ms. */
export const TICK_MS = 10;

/**
 * Returns the directory that a path was at the point, with its mode; undefined if it was none, or that is not known.
 *
 * A directory that was explicitly created or captured has a revision. For any other, the record of its removal has its
 * mode and mtime. It existed at the point if a file lay in it then (`isNeeded`), or if its mtime is more than a tick
 * earlier. That margin keeps a change made at the point from counting as earlier. `isSeen` means that a snapshot or a
 * complete capture covers the path.
 */
export function directoryThen(
  { revision, next }: Then,
  { timeMs, isSeen }: { readonly timeMs: number; readonly isSeen: boolean },
  isNeeded: boolean,
  isThere = false,
): SourceRevision | undefined {
  const made = revision?.kind === "MAKE_DIRECTORY" ? changeOf(revision.record, revision.path) : undefined;
  const later = next?.kind.endsWith("_DIRECTORY") ? changeOf(next.record, next.path) : undefined;
  const removed = next?.kind === "REMOVE_DIRECTORY" ? later : undefined;
  // A capture dates a directory by its last new entry, so the revision may be later than the point. For a needed
  // parent, that revision's rights are still a better guess than the defaults.
  const found = isNeeded && next?.isCaptured && !removed ? later : undefined;
  const before = found ? { mode: found.directoryMode, rights: found.directoryRights } : later?.directoryBefore;
  const changedMs = removed?.mtimeNs ? Number(removed.mtimeNs / 1_000_000n) : Number.POSITIVE_INFINITY;
  const known = revision ?? next;
  // A restore sets old mtimes. So an mtime proves nothing if it predates `revision`, or if revisions in between are
  // gone.
  const isDated = !revision || (changedMs >= revision.timeMs - TICK_MS && next?.revision === revision.revision + 1);
  // A snapshot or a complete capture is authoritative: never infer further directories from later changes.
  const isGuessed = !isSeen && ((isDated && changedMs < timeMs - TICK_MS) || (before && isThere));
  if (!known || !(made || isNeeded || isGuessed)) return undefined;
  // Prefer the record of the removal, which includes any manual chmod since the creation, unless a capture covers the
  // path.
  const seen = (isSeen && made) || (removed?.directoryMode ? removed : made);
  const mode = seen ? seen.directoryMode : before?.mode;
  if (mode === undefined) return undefined;
  const { path } = known;
  const from = {
    revision: made?.revision ?? 0,
    timeMs: made && revision ? revision.timeMs : Math.min(changedMs, timeMs),
  };
  const rights = storedRights(seen?.directoryRights ?? made?.directoryRights ?? before?.rights);
  // Only captures and removals record a directory's mtime. A removal's is valid if it is not later than the point.
  const captured = made?.captured && made.mtimeNs;
  const mtimeNs = changedMs <= timeMs && !(isSeen && captured !== undefined) ? removed?.mtimeNs : captured;
  const more = { ...(rights && { rights }), ...(mtimeNs !== undefined && { mtimeNs }) };
  return { type: "directory", path, ...from, mode, sizeBytes: 0, sha256: undefined, ...more };
}
