import type { FileInfo } from "../model/file-info.js";
import type { FilePath } from "../model/path.js";
import type { SourceRevision } from "../past/held.js";

/** One file or directory of a restore, and what it should become. */
export interface Selected {
  readonly target: FilePath;
  /** Undefined to delete what is there now, unless `left` or `problem` says that it stays. */
  readonly source: SourceRevision | undefined;
  /** What is at the target, if the selection has looked there. */
  readonly found?: { readonly live: FileInfo | undefined };
  /** The source is the very entry that is at the target. */
  readonly isAsThen?: boolean;
  /** Why the target stays as it is, although that may not be as it was at the point. */
  readonly left?: string;
  /** Why the file's state at the point cannot be read. The file then stays as it is and counts as failed. */
  readonly problem?: unknown;
  /** A remark for the person who restores. */
  readonly note?: string | undefined;
}
