import type { Intent } from "../../model/operation-request.js";
import type { Head } from "../../storage/protocol/heads.js";

/**
 * Whether the bytes at the intent's path leave the tree. After a move, an append or a change of attributes a live file
 * still has them, and the change that destroys that file checks the whole chain of deltas.
 */
export const destroys = ({ path, source }: Intent, all: readonly Intent[]): boolean =>
  source
    ? source.from !== "append" && source.from !== "base"
    : !all.some((other) => other.source?.from === "path" && other.source.path === path);

/** Reads the stored copies of the files that one operation destroys (I4). */
export interface BackupCheck {
  /** Whether the content of `head` reads back from the volume. If not, the caller must store the live file again. */
  isSound(head: Head): Promise<boolean>;
}

export interface BackupChecks {
  begin(signal: AbortSignal): BackupCheck;
}
