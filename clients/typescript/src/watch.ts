import { status as Code } from "@grpc/grpc-js";
import type { CallOptions } from "./call-options.js";
import { present } from "./change.js";
import type { Channel } from "./channel.js";
import { follow } from "./follow.js";
import type { Revision } from "./gen/safefile/v1/common_pb.js";
import { FileOpsService, type WatchFilesResponse } from "./gen/safefile/v1/file_ops_service_pb.js";
import { POLICY, type PolicyOption } from "./retry.js";
import { SafefileError } from "./safefile-error.js";

export interface FileWatchOptions extends Pick<CallOptions, "signal" | "volume"> {
  /** Report changes at any depth below the path. Default: only the path itself and its direct entries. */
  readonly recursive?: boolean;
  /**
   * `deploy` makes a path a symbolic link to a release directory. With this option, a watch of the link also reports
   * changes inside that directory. When the link switches to another release, the watch sends a "gap" event, which
   * means that the files must be listed again.
   */
  readonly followReleases?: boolean;
  /** The `resumeToken` of the last event seen. Default: from now on. */
  readonly resumeToken?: string;
  /** Called when the watch has lost its replica or token. It goes on trying, and then reports what happened meanwhile. */
  readonly onInterrupted?: (error: SafefileError) => void;
}

/**
 * Yields the changes of a file or tree. When the service is UNAVAILABLE or silent, the watch resumes after the last
 * event seen, on another replica if the address names several.
 */
export function watchFiles(
  channel: Channel,
  volume: string,
  path: string,
  options: FileWatchOptions & PolicyOption,
): AsyncGenerator<WatchFilesResponse> {
  const { recursive = false, followReleases = false, resumeToken: from = "", signal, onInterrupted } = options;
  const request = (resumeToken: string) => ({ volume, path, recursive, followReleases, resumeToken });
  const positionOf = (event: WatchFilesResponse) => event.resumeToken;
  return follow(
    channel,
    { method: FileOpsService.method.watchFiles, from, request, positionOf, isEndless: true, onInterrupted },
    signal,
    options[POLICY],
  );
}

export interface ChangesOptions extends FileWatchOptions {
  /**
   * Called, and awaited, once the watch has begun: every change committed from then on is reported. This is the moment
   * to list the files.
   */
  readonly onStarted?: () => unknown;
}

/** A committed change. */
export interface WatchedChange {
  /** The revision that the change made, with its path and kind. A deletion has one, too. */
  readonly revision: Revision;
  /** Whether the path holds nothing after this change: it was deleted or moved away. */
  readonly deleted: boolean;
  /** Whether this is the last change of its operation, such as a transaction, among those that the watch reports. */
  readonly endsOperation: boolean;
  /** Give this as `resumeToken` to go on after this change. */
  readonly resumeToken: string;
}

/**
 * Yields only the changes among the messages of a watch. Throws WATCH_GAP at a gap, where changes may have been missed.
 */
export async function* changesIn(
  messages: AsyncIterable<WatchFilesResponse>,
  path: string,
  { onStarted }: ChangesOptions,
): AsyncGenerator<WatchedChange> {
  let isFirst = true;
  for await (const { event, resumeToken } of messages) {
    if (event.case === "gap") {
      const message = `Changes of ${path || "the volume"} may be missing here. Watch again, and list the files once that watch has begun.`;
      throw new SafefileError(Code.DATA_LOSS, message, {
        reason: "WATCH_GAP",
        metadata: { path, resume_token: resumeToken },
      });
    }
    if (isFirst) await onStarted?.();
    isFirst = false;
    if (event.case !== "change") continue;
    const revision = present(event.value.revision);
    const { deleted = false, endsOperation = false } = event.value;
    yield { revision, deleted, endsOperation, resumeToken };
  }
}
