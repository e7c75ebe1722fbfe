import type { RevisionInfo } from "../../model/file-info.js";
import type { ChangeKind, ExternalChange, OperationRecord, PathChange } from "../../model/record.js";

/**
 * What created a revision: a change through the service, or an external change by another program. LOST marks a
 * revision whose record is lost.
 */
export type RevisionKind = RevisionInfo["kind"];

/** One revision, from the record of the operation that made it. */
export type RevisionEntry = Omit<RevisionInfo, "path" | "record" | "content" | "isCaptured" | "isMinor">;

/**
 * The kinds to show for changes that a capture (a scan for other programs' changes) recorded. File changes are shown as
 * external. Directory changes keep their kind, since they have no external variant.
 */
const CAPTURED: Partial<Record<ChangeKind, RevisionKind>> = { WRITE: "EXTERNAL", DELETE: "EXTERNAL_DELETE" };

/**
 * The time of an external change: the file's change time, but no later than `foundMs`, when it was detected. A deletion
 * leaves no time, so it gets `foundMs`.
 */
const externalTimeMs = (external: ExternalChange, foundMs: number): number =>
  external.deleted || external.timeMs === 0 ? foundMs : Math.min(external.timeMs, foundMs);

/**
 * The revisions that `change` created, oldest first. If another program had modified the file before, that state gets
 * an external revision first. The revision of the change itself follows.
 */
export function entriesOf(record: OperationRecord, change: PathChange): RevisionEntry[] {
  const { operation, timeMs } = record;
  const entries: RevisionEntry[] = [];
  if (change.external) {
    const found = change.external.deleted ? undefined : change.external.content;
    entries.push({
      revision: change.revision - 1,
      operation,
      kind: found ? "EXTERNAL" : "EXTERNAL_DELETE",
      timeMs: externalTimeMs(change.external, timeMs),
      mode: found?.mode ?? 0,
      sizeBytes: found?.sizeBytes ?? 0,
      mtimeNs: change.external.deleted ? undefined : change.external.mtimeNs,
      sha256: found?.sha256,
      ...(change.isStoredAgain && { isStoredAgain: true }),
    });
  }
  entries.push({
    revision: change.revision,
    operation,
    kind: change.isLost ? "LOST" : (change.captured && CAPTURED[change.kind]) || change.kind,
    timeMs: Math.min(change.captured?.sinceMs || timeMs, timeMs),
    mode: change.content?.mode ?? 0,
    sizeBytes: change.content?.sizeBytes ?? 0,
    mtimeNs: change.content && change.mtimeNs,
    sha256: change.content?.sha256,
    ...(change.captured && change.isStoredAgain && { isStoredAgain: true }),
  });
  return entries;
}

/** The kind of a revision as users see it. */
export type ShownKind = RevisionKind | "STORED_AGAIN";

export const shownKindOf = ({ kind, isStoredAgain }: RevisionEntry): ShownKind =>
  isStoredAgain ? "STORED_AGAIN" : kind;
