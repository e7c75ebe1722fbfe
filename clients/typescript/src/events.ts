import type { CallOptions } from "./call-options.js";
import type { Channel } from "./channel.js";
import { follow } from "./follow.js";
import { AdminService, EventSeverity, type WatchEventsResponse } from "./gen/safefile/v1/admin_service_pb.js";

export interface EventsOptions extends Pick<CallOptions, "signal" | "volume"> {
  /** Only events of at least this severity. */
  readonly severityMin?: EventSeverity;
  /**
   * Also yield the events of the audit trail, and its anchors (digests against which the trail can be verified later).
   */
  readonly includeAudit?: boolean;
  /** The `resumeToken` of the last message seen. Default: from now on. */
  readonly resumeToken?: string;
}

/**
 * Yields events until `signal` is aborted. When the service is UNAVAILABLE, for example because its replica drains, the
 * watch resumes after the last message seen, on another replica if the address names several.
 */
export function watchEvents(
  channel: Channel,
  volume: string,
  { severityMin = EventSeverity.UNSPECIFIED, includeAudit = false, resumeToken: from = "", signal }: EventsOptions,
): AsyncGenerator<WatchEventsResponse> {
  const request = (resumeToken: string) => ({ volume, severityMin, includeAudit, resumeToken });
  const positionOf = (event: WatchEventsResponse) => event.resumeToken;
  return follow(
    channel,
    { method: AdminService.method.watchEvents, from, request, positionOf, isEndless: true },
    signal,
  );
}
