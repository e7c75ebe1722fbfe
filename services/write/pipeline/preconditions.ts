import { AlreadyExistsError, PathNotFoundError, PreconditionFailedError } from "../../errors/index.js";
import { hasContent } from "../../model/link.js";
import { type Check, type Intent, isCreateOnly } from "../../model/operation-request.js";
import { etagOf, type Head, outsideEtagOf } from "../../storage/protocol/heads.js";
import type { Stat } from "../../volume/volume.js";

/**
 * The current entry at a path, as preconditions see it. `revision` is 0 for a directory, and for a file that another
 * program has changed since its last revision.
 */
export interface FoundFile {
  readonly type?: string;
  readonly etag: string;
  readonly revision: number;
}

/**
 * Describes the entry with `stat`; undefined if there is none. `head` is the path's newest revision, and `isHead` says
 * whether the entry still matches it.
 */
export function foundOf({
  stat,
  isHead,
  head,
}: {
  stat: Stat | undefined;
  isHead: boolean;
  head: Head | undefined;
}): FoundFile | undefined {
  if (!stat) return undefined;
  const { type } = stat;
  if (!hasContent(type)) return { type, etag: "", revision: 0 };
  return isHead && head
    ? { type, etag: etagOf(head.record.operation), revision: head.change.revision }
    : { type, etag: outsideEtagOf(stat), revision: 0 };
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
  if (etag !== undefined && etag !== found?.etag)
    throw new PreconditionFailedError({ path, condition: "etag", wanted: etag, found });
}
