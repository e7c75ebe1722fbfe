import type { Head } from "../../storage/protocol/heads.js";

/** Reads the stored copies of the files that one operation destroys (I4). */
export interface BackupCheck {
  /** Whether the content of `head` reads back from the volume. If not, the caller must store the live file again. */
  isSound(head: Head): Promise<boolean>;
}

export interface BackupChecks {
  begin(signal: AbortSignal): BackupCheck;
}
