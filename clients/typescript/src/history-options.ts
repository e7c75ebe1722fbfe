import type { MessageInitShape } from "@bufbuild/protobuf";
import type { CallOptions, ChangeOptions } from "./call-options.js";
import type { RetentionPolicySchema } from "./gen/safefile/v1/recovery_service_pb.js";
import type { AsOf } from "./point.js";

export interface DiffOptions extends CallOptions {
  /** The older revision. Default: the one before `target`, or before the newest. */
  readonly base?: number | bigint;
  /** The path of `base`, such as the name of the file before a move. Default: the same path. */
  readonly basePath?: string;
  /** The newer revision. Default: the live file. */
  readonly target?: number | bigint;
  /** Lines around each difference. Default 3. */
  readonly contextLines?: number;
}

export interface RollbackOptions extends ChangeOptions {
  /** Also gives the file the modification time of that revision. */
  readonly keepTimes?: boolean;
}

export interface UndeleteOptions extends ChangeOptions {
  /** Default: the newest revision with content. */
  readonly revision?: number | bigint;
}

export type PinOptions = CallOptions & Pick<ChangeOptions, "requestId" | "validateOnly">;

/** A RetentionPolicy, or the fields for one: `{ path: "logs", keepLast: 10, keepWithin: { seconds: 3600n } }`. */
export type PolicyFields = MessageInitShape<typeof RetentionPolicySchema>;

export interface SetRetentionOptions extends CallOptions {
  /** Paths whose policies to remove. */
  readonly removePaths?: readonly string[];
}

export interface ApplyRetentionOptions extends CallOptions {
  /** Only this file or tree. Default: the whole volume. */
  readonly path?: string;
  /** Remove nothing, and list what would be removed. */
  readonly dryRun?: boolean;
  /** With `dryRun`, policies to try as if they were set. */
  readonly policies?: readonly PolicyFields[];
  /**
   * After the server's clock jumps forward, the service postpones expiry in case the clock is wrong. This option
   * confirms that the clock is right, and ends the delay. It cannot be combined with `path`.
   */
  readonly trustClock?: boolean;
}

export interface PurgeOptions extends CallOptions {
  /** Only this revision, which must not be the newest. Default: all. */
  readonly revision?: number | bigint;
  /** Also all paths below it. */
  readonly recursive?: boolean;
  /** Also purge the newest revisions of existing files. The files stay, without a history. */
  readonly keepLive?: boolean;
  /** Take the path out of the snapshots that keep its revisions. They keep all else. */
  readonly rewriteSnapshots?: boolean;
  /** Remove nothing, and list what would be removed and what would remain. */
  readonly dryRun?: boolean;
  /** An id of your choice. While the purge runs, GetReport gives its progress for it, as `purgeProgressId`. */
  readonly progressId?: string;
}

export interface VerifyOptions extends Pick<CallOptions, "volume" | "signal"> {
  /** Only this file or tree. Default: the whole store. */
  readonly path?: string;
  /** Repair nothing, and record no incident. */
  readonly dryRun?: boolean;
  /** Continue the last unfinished verification. */
  readonly resume?: boolean;
  /** Limits reading. Default: the replica's setting. */
  readonly bytesPerSecond?: number;
}

export interface RestoresOptions extends CallOptions {
  /** Only restores that have not ended. */
  readonly activeOnly?: boolean;
  readonly pageSize?: number;
}

export interface ExportOptions extends Pick<CallOptions, "volume" | "signal"> {
  /** The state as of a time, or right after the operation with this id. Default: the files as they are. */
  readonly asOf?: AsOf;
  readonly include?: readonly string[];
  readonly exclude?: readonly string[];
  /** Leave out what cannot be exported, such as sockets and pipes. The download's `warnings` list it. */
  readonly allowIncomplete?: boolean;
  /**
   * Skips the SHA-256 of the whole archive. The archive is then checked only by the CRC32C of its chunks, and the
   * download has no `sha256`. Use this only if you verify each file against the SHA-256 in its pax header.
   */
  readonly skipDigests?: boolean;
  /** Leave out files whose stored content is damaged. The download's `warnings` list them only after its last byte. */
  readonly skipDamaged?: boolean;
}

export interface VerifyMirrorOptions extends Pick<CallOptions, "volume" | "signal"> {
  /** Also verify the earlier versions of the history that the mirror keeps. Default: only the newest version. */
  readonly allStates?: boolean;
  /** Only report damaged files, without uploading them again. */
  readonly dryRun?: boolean;
}
