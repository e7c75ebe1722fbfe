import { AlreadyExistsError, PathNotFoundError, PreconditionFailedError } from "../../errors/index.js";
import { hasContent } from "../../model/link.js";
import type { OperationId } from "../../model/operation.js";
import { type Check, type Intent, isCreateOnly } from "../../model/operation-request.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { etagOf, etagOfHead, type Head, outsideEtagOf } from "../../storage/protocol/heads.js";
import type { Stat } from "../../volume/volume.js";

/**
 * The current entry at a path, as preconditions see it. `revision` is 0 for a directory, and for a file that another
 * program has changed since its last revision.
 */
export interface FoundFile {
  readonly type?: string;
  readonly etag: string;
  readonly revision: number;
  /** The operation that made or captured `revision`. */
  readonly operation?: OperationId | undefined;
}

/**
 * Describes the entry with `stat`; undefined if there is none. `head` is the path's newest revision, and `isHead` says
 * whether the entry still matches it. A large transaction knows a head without a content only by its `entry`.
 */
export function foundOf({
  stat,
  isHead,
  head,
  entry,
}: {
  stat: Stat | undefined;
  isHead: boolean;
  head: Head | undefined;
  entry?: HeadEntry | undefined;
}): FoundFile | undefined {
  if (!stat) return undefined;
  const { type } = stat;
  if (!hasContent(type)) return { type, etag: "", revision: 0 };
  if (isHead && head)
    return { type, etag: etagOfHead(head), revision: head.change.revision, operation: head.record.operation };
  const newest = head ?? (entry?.sha256.length === 0 ? entry : undefined);
  return { type, etag: outsideEtagOf(stat, newest), revision: 0 };
}

/** Whether the change needs a file or a directory at the path. */
export const needsFile = ({ kind, source, keepsDirectory }: Intent): boolean =>
  keepsDirectory || kind === "PATCH" || kind === "ATTRIBUTES" || (source === undefined && kind !== "MAKE_DIRECTORY");

/** Throws unless the path holds what the change requires. `found` is undefined when nothing is there. */
export function checkPreconditions(intent: Intent, found: FoundFile | undefined): void {
  const { path, source } = intent;
  const isSpared = source?.from === "link" && source.sparesFile && found?.type === "file";
  if (found && (isCreateOnly(intent) || isSpared)) throw new AlreadyExistsError({ path, found });
  checkCondition(intent, found);
  if (needsFile(intent) && !found) throw new PathNotFoundError({ path });
}

/** Checks only the conditions that the caller stated: `if_revision` and `etag`. */
export function checkCondition({ path, precondition }: Check, found: FoundFile | undefined): void {
  const { etag, ifRevision } = precondition;
  if (ifRevision === 0 && found) throw new AlreadyExistsError({ path, found });
  if (ifRevision !== undefined && ifRevision !== (found?.revision ?? 0))
    throw new PreconditionFailedError({ path, condition: "if_revision", wanted: String(ifRevision), found });
  // A restore names a revision by the etag of its operation, also if the revision has kept another one.
  if (etag !== undefined && etag !== found?.etag && !(found?.operation && etag === etagOf(found.operation)))
    throw new PreconditionFailedError({ path, condition: "etag", wanted: etag, found });
}
