import { changeOf } from "../model/record.js";
import type { RevisionAtPoint } from "../read/query/timeline.js";
import type { SourceRevision } from "./past-content.js";
import { storedRights } from "./stored-rights.js";

/** File timestamps come from a coarse kernel clock, which lags by up to one tick: at most 10 ms. */
export const TICK_MS = 10;

/**
 * Reconstructs the directory that was at a path at a past time (the point, `timeMs`). Returns undefined if the path was
 * no directory then, or if that is unknown. `revision` is the path's revision at the point, and `next` the one after
 * it.
 *
 * A directory that was explicitly created or captured has a revision. An implicitly created one has none, but the
 * record of its later removal has its mode and mtime. Such a directory existed at the point if that mtime is more than
 * a tick earlier. The margin keeps a change made at the point from counting as earlier. A later change of its
 * permissions does not say when it was made, so there the mtime of the live directory decides likewise.
 *
 * - `isSeen`: a snapshot or a complete capture covers the path.
 * - `isNeeded`: an entry lay in the directory at the point, which proves that the directory existed.
 * - `liveMtimeNs`: that of the directory which is at the path now, if any.
 */
export function directoryThen(
  { revision, next }: RevisionAtPoint,
  { timeMs, isSeen }: { readonly timeMs: number; readonly isSeen: boolean },
  isNeeded: boolean,
  liveMtimeNs?: bigint,
): SourceRevision | undefined {
  const made = revision?.kind === "MAKE_DIRECTORY" ? changeOf(revision.record, revision.path) : undefined;
  const later = next?.kind.endsWith("_DIRECTORY") ? changeOf(next.record, next.path) : undefined;
  const removed = next?.kind === "REMOVE_DIRECTORY" ? later : undefined;
  // A capture dates a directory's revision by the directory's last change, such as a new entry. So the first revision
  // may be later than the point although the directory existed then. If an entry proves that it existed, take the
  // permissions from that later revision, as a better guess than the defaults.
  const found = isNeeded && next?.isCaptured && !removed ? later : undefined;
  const before = found ? { mode: found.directoryMode, rights: found.directoryRights } : later?.directoryBefore;
  const changedMs = removed?.mtimeNs ? Number(removed.mtimeNs / 1_000_000n) : Number.POSITIVE_INFINITY;
  const known = revision ?? next;
  const sinceMs = !removed && before && liveMtimeNs ? Number(liveMtimeNs / 1_000_000n) : changedMs;
  // Whether that mtime proves how long the directory had existed. It may not: a restore can recreate a directory and
  // set an old mtime. So distrust the mtime if it is older than `revision`, or if revisions between `revision` and
  // `next` are missing.
  const isDated = !revision || (sinceMs >= revision.timeMs - TICK_MS && next?.revision === revision.revision + 1);
  // Infer from the later change that the directory existed at the point. Do not do so if a snapshot or a complete
  // capture includes the path, because that would have recorded the directory.
  const isGuessed = !isSeen && isDated && sinceMs < timeMs - TICK_MS;
  if (!known || !(made || isNeeded || isGuessed)) return undefined;
  // Choose the record that supplies the mode. If a snapshot or a complete capture includes the path, it is the revision
  // at the point. Otherwise prefer the record of the removal, which reflects any manual chmod since the creation.
  const seen = (isSeen && made) || (removed?.directoryMode ? removed : made);
  const mode = seen ? seen.directoryMode : before?.mode;
  if (mode === undefined) return undefined;
  const { path } = known;
  const from = {
    revision: made?.revision ?? 0,
    timeMs: made && revision ? revision.timeMs : Math.min(changedMs, timeMs),
  };
  const rights = storedRights(seen?.directoryRights ?? made?.directoryRights ?? before?.rights);
  // Only captures, restores and removals record a directory's mtime. The mtime recorded at the removal also held at the
  // point, unless it is later than the point.
  const captured = made?.captured && made.mtimeNs;
  const isOfRemoval = changedMs <= timeMs && !(isSeen && captured !== undefined);
  const mtimeNs = isOfRemoval ? removed?.mtimeNs : (captured ?? (made?.mtimeNs || undefined));
  const more = { ...(rights && { rights }), ...(mtimeNs !== undefined && { mtimeNs }) };
  return { type: "directory", path, ...from, mode, sizeBytes: 0, sha256: undefined, ...more };
}
