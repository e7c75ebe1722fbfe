import { type FileInfo, type Revision, RevisionKind } from "#gen/common_pb.js";
import { HiddenPathError, LockDeadlockError, LockTimeoutError, type SafeOperationError } from "../../errors/index.js";
import type { Rights } from "./rights.js";

/**
 * The file and revision that a change produced, as they appear in a result or in an item of a transaction's response.
 */
interface Made {
  readonly file?: FileInfo | undefined;
  readonly revision?: Revision | undefined;
}

/** Kinds of revision whose content the caller already knows: it sent the bytes, or may read their source. */
const KNOWN: ReadonlySet<RevisionKind> = new Set([RevisionKind.WRITE, RevisionKind.COPY, RevisionKind.MOVE]);
const NO_BYTES = new Uint8Array();

/**
 * Redacts a response for a caller that may write a file but not read it. Size, etag and revision stay, since
 * preconditions and appends need them.
 */
export function withoutUnread<T extends object>(answer: T, rights: Rights): T {
  if (!rights.isLimited) return answer;
  const { result, items = [] } = answer as { readonly result?: Made; readonly items?: readonly Made[] };
  for (const made of result ? [result, ...items] : items) hide(made, rights);
  return answer;
}

export function hide({ file, revision }: Made, rights: Rights): void {
  const path = file?.path || revision?.path;
  // Skip the redaction only if the path is known to be readable. An item without a path cannot be checked, so it is
  // redacted.
  if (path && rights.mayRead(path)) return;
  const isKnown = revision !== undefined && KNOWN.has(revision.kind);
  for (const each of [file, revision]) {
    if (!each) continue;
    each.mode = 0;
    delete each.plainMode;
    if (isKnown) continue;
    each.sha256 = NO_BYTES;
    each.linkTarget = NO_BYTES;
    delete each.updateTime;
  }
  if (!file) return;
  file.xattrs = {};
  delete file.selinuxType;
  delete file.uid;
  delete file.gid;
}

/**
 * Redacts an error: hides paths that the caller has neither sent nor may read, and the holders of locks on unreadable
 * paths.
 */
export function shownError(error: SafeOperationError, rights: Rights): SafeOperationError {
  if (!rights.isLimited) return error;
  const shown = withoutHidden(error, rights);
  shown.stage = error.stage;
  return shown;
}

/**
 * Like `shownError`, for an error that was read from a job's log. Such an error has lost its class, and with it the
 * method that redacts the paths in a deadlock. So a deadlock error is replaced by a generic one, unless the caller may
 * read the whole volume.
 */
export const shownStored = (error: SafeOperationError, rights: Rights): SafeOperationError =>
  error.reason === "LOCK_DEADLOCK" && !rights.mayReadAll("") ? hidden(error) : shownError(error, rights);

function withoutHidden(error: SafeOperationError, rights: Rights): SafeOperationError {
  const { path: named = "", holder, waited_ms: waitedMs, blocking_lock_path: locked = named } = error.metadata;
  // Lock errors write the volume's root as "/".
  const path = named === "/" ? "" : named;
  const isHidden = (each: string): boolean => !rights.mayRead(each);
  if (error instanceof LockDeadlockError) return rights.mayReadAll("") ? error : error.without(isHidden);
  if (path !== "" && !rights.hasSent(path) && isHidden(path)) return hidden(error);
  // Omit the lock's holder unless the caller may read everything at and below the request's paths. The conflicting lock
  // could be on any of those paths, or above them. The error of a job has lost its class, so its reason counts.
  const isLockHidden = () => isHidden(path) || isHidden(locked === "/" ? "" : locked) || !rights.mayReadAllSent();
  if (error.reason === "LOCK_TIMEOUT" && holder !== undefined && isLockHidden())
    return new LockTimeoutError({
      path: named,
      waitedMs: Number(waitedMs),
      isJob: !error.message.endsWith("lock_wait."),
    });
  // The error names a directory entry that has no valid path, found during a move or delete of a tree. Hide the error
  // unless the caller may read such entries.
  if (error.metadata.name !== undefined && !rights.mayReadUnnamed(path)) return hidden(error);
  return error;
}

const hidden = ({ reason, status, outcome, facts }: SafeOperationError): HiddenPathError =>
  new HiddenPathError({
    reason,
    status,
    outcome,
    ...(facts.retryAfterMs !== undefined && { retryAfterMs: facts.retryAfterMs }),
  });
