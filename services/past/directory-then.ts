import { changeOf } from "../model/record.js";
import type { Then } from "../read/query/timeline.js";
import type { SourceRevision } from "./held.js";
import { storedRights } from "./stored-rights.js";

/** The kernel dates changes by a clock that lags by up to one tick: 10 ms where the kernel ticks most slowly. */
export const TICK_MS = 10;

/**
 * Tells whether a path was a directory at the point, and with which mode; undefined when that is not known. A directory
 * made by the service has a revision. For any other, the record of its removal has its mode and modification time: it
 * existed at the point if its entries last changed clearly before that, or if a file lay in it then (`isNeeded`). An
 * operation changes entries of the directory in the moment that it dates, which must not count as before.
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
  // A capture dates a directory by its last new entry. For a parent, its rights are a better guess than the default ones.
  const found = isNeeded && next?.isCaptured && !removed ? later : undefined;
  const before = found ? { mode: found.directoryMode, rights: found.directoryRights } : later?.directoryBefore;
  const changedMs = removed?.mtimeNs ? Number(removed.mtimeNs / 1_000_000n) : Number.POSITIVE_INFINITY;
  const known = revision ?? next;
  // A restore sets old times. So a time from before the recorded deletion, or behind removed revisions, proves nothing.
  const isDated = !revision || (changedMs >= revision.timeMs - TICK_MS && next?.revision === revision.revision + 1);
  // What a snapshot or a complete capture has seen needs no guess, and no later change may add to it.
  const isGuessed = !isSeen && ((isDated && changedMs < timeMs - TICK_MS) || (before && isThere));
  if (!known || !(made || isNeeded || isGuessed)) return undefined;
  // A removal has seen what was set by hand since the directory was made. With `isSeen`, a capture has seen that itself.
  const seen = (isSeen && made) || (removed?.directoryMode ? removed : made);
  const mode = seen ? seen.directoryMode : before?.mode;
  if (mode === undefined) return undefined;
  const { path } = known;
  const from = {
    revision: made?.revision ?? 0,
    timeMs: made && revision ? revision.timeMs : Math.min(changedMs, timeMs),
  };
  const rights = storedRights(seen?.directoryRights ?? made?.directoryRights ?? before?.rights);
  // Only a capture and a removal have seen the time. That of a removal counts if no entry has come or gone since the point.
  const captured = made?.captured && made.mtimeNs;
  const mtimeNs = changedMs <= timeMs && !(isSeen && captured !== undefined) ? removed?.mtimeNs : captured;
  const more = { ...(rights && { rights }), ...(mtimeNs !== undefined && { mtimeNs }) };
  return { type: "directory", path, ...from, mode, sizeBytes: 0, sha256: undefined, ...more };
}
