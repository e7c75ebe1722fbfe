import type { CallOptions } from "./call-options.js";
import type { Channel } from "./channel.js";
import { follow } from "./follow.js";
import { FileOpsService, type WatchFilesResponse } from "./gen/safefile/v1/file_ops_service_pb.js";
import type { SafefileError } from "./safefile-error.js";

export interface FileWatchOptions extends Pick<CallOptions, "signal" | "volume"> {
  /** Report changes at any depth below the path. Default: only the path itself and its direct entries. */
  readonly recursive?: boolean;
  /** The `resumeToken` of the last event seen. Default: from now on. */
  readonly resumeToken?: string;
  /** Called when the watch has lost its replica. It goes on trying, and then reports what happened meanwhile. */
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
  { recursive = false, resumeToken: from = "", signal, onInterrupted }: FileWatchOptions,
): AsyncGenerator<WatchFilesResponse> {
  const request = (resumeToken: string) => ({ volume, path, recursive, resumeToken });
  const positionOf = (event: WatchFilesResponse) => event.resumeToken;
  return follow(
    channel,
    { method: FileOpsService.method.watchFiles, from, request, positionOf, isEndless: true, onInterrupted },
    signal,
  );
}
