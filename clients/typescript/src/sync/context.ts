import type { SafefileClient } from "../client.js";
import type { IsExcluded } from "./excluded.js";
import type { LeftOut } from "./left-out.js";
import type { Uncopied } from "./uncopied.js";

export interface SyncProgress {
  /** What is being done, for people, such as "read ./site". */
  readonly task: string;
  /** "read", "send", a stage of the transaction, or "done". */
  readonly phase: string;
  readonly filesTotal: number;
  readonly filesDone: number;
  readonly bytesTotal: number;
  readonly bytesDone: number;
}

export type SyncNotice =
  /**
   * "skipped": a local entry that is ignored, such as a socket or a file that has vanished. "unsendable": a local entry
   * that cannot be sent, which makes the whole call fail.
   */
  | { readonly kind: "skipped" | "unsendable"; readonly entry: LeftOut }
  /** Only the first bytes of a local file were sent, because it has grown since it was read. */
  | { readonly kind: "grown"; readonly path: string; readonly sentBytes: number }
  /**
   * A "warning" says that the result lacks something at `path`; a "note" is informational. `uncopied` is set on the
   * notes about attributes that were not copied.
   */
  | {
      readonly kind: "note" | "warning";
      readonly path: string;
      readonly message: string;
      readonly uncopied?: Uncopied;
    };

export interface SyncObserver {
  readonly onProgress?: ((progress: SyncProgress) => void | Promise<void>) | undefined;
  /** Called when the task of the last progress has ended, with or without success. */
  readonly onTaskEnd?: (() => void) | undefined;
  readonly onNotice?: ((notice: SyncNotice) => void | Promise<void>) | undefined;
}

export interface SyncCallOptions extends SyncObserver {
  readonly signal?: AbortSignal | undefined;
  /**
   * The deadline for each page of the volume's listing, for which the service may have to read files. Default: an hour.
   */
  readonly timeoutMs?: number | undefined;
}

/** The options that `sync` and `deploy` share. */
export interface LocalTreeOptions extends SyncCallOptions {
  /**
   * Decides which paths to exclude. It receives paths relative to the tree. Excluding a directory excludes all below
   * it.
   */
  readonly isExcluded?: IsExcluded | undefined;
  /** Compare and send modification times. Default: true. */
  readonly times?: boolean | undefined;
  /** Go on although the local directory has no files. */
  readonly allowEmpty?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly lockId?: string | undefined;
}

export interface SyncContext extends SyncCallOptions {
  readonly client: SafefileClient;
  readonly signal: AbortSignal;
}

export interface RecordingContext extends SyncContext {
  readonly notices: readonly SyncNotice[];
}

export function contextOf(client: SafefileClient, options: SyncCallOptions): RecordingContext {
  const notices: SyncNotice[] = [];
  const onNotice = (notice: SyncNotice) => {
    notices.push(notice);
    return options.onNotice?.(notice);
  };
  return { ...options, client, notices, onNotice, signal: options.signal ?? new AbortController().signal };
}
