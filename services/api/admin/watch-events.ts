import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { EventSeverity, type WatchEventsResponse, WatchEventsResponseSchema } from "#gen/admin_service_pb.js";
import { merged } from "../../model/async/merged.js";
import type { Audit } from "../../monitoring/audit/audit.js";
import { type FollowedEvent, Follower } from "../../monitoring/audit/follower.js";
import type { Incident, IncidentKind } from "../../monitoring/incidents/incident.js";
import { isPosition, type WatchedEvent, watchIncidents } from "../../monitoring/incidents/watch.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkVolume, refuse } from "../grpc/fields.js";
import { toIncident } from "../grpc/incident.js";
import { toPageToken } from "../grpc/page-token.js";
import type { Handler } from "../grpc/services.js";
import { toAuditEvent } from "./audit-event.js";

const SEVERITIES: Record<IncidentKind, EventSeverity> = {
  REPLICA_DEAD: EventSeverity.WARNING,
  OPERATION_FENCED: EventSeverity.INFO,
  EXTERNAL_CHANGE: EventSeverity.WARNING,
  CORRUPTION: EventSeverity.ERROR,
  DURABILITY: EventSeverity.ERROR,
  REPLAY: EventSeverity.WARNING,
  VOLUME: EventSeverity.ERROR,
  INDEX: EventSeverity.WARNING,
  LOCK_BROKEN: EventSeverity.WARNING,
  CLOCK: EventSeverity.WARNING,
  ACCESS: EventSeverity.ERROR,
  CAPTURE: EventSeverity.ERROR,
  MIRROR: EventSeverity.ERROR,
  ALARM: EventSeverity.ERROR,
};

type InTrail = { position: string; followed: FollowedEvent };

/**
 * Handles WatchEvents. It sends one event when an incident begins, and another when the incident is resolved. With
 * `include_audit`, it also streams the new entries of the audit trail.
 */
export const watchEvents = ({ volumeName, incidents, audit, limits }: ApiDependencies): Handler<"watchEvents"> =>
  async function* (request, { signal }) {
    checkVolume(request.volume, volumeName);
    if (!(request.severityMin in EventSeverity)) refuse("severity_min", "is a value that this server does not know");
    const token = Buffer.from(request.resumeToken, "base64url").toString();
    // A resume token is `<position in the incidents>`, optionally followed by `|<position in the audit trail>`.
    const [from = "", ...inTrail] = token.split("|");
    const resumed = Follower.from(audit.catalog, inTrail.join("|"));
    const isKnown = isPosition(from) && (inTrail.length === 0 || resumed);
    if (toPageToken(token) !== request.resumeToken || (token !== "" && !isKnown))
      refuse("resume_token", "must come from an earlier event");
    // `severity_min` filters only incidents. Heartbeats and gap events are always sent, and each has a resume token. So
    // even if all incidents are filtered out, a client resumes from a recent position and not from an old one.
    const isWanted = ({ kind }: Incident): boolean => SEVERITIES[kind] >= request.severityMin;
    const watched = watchIncidents(incidents, from, limits, signal, isWanted);
    const follower = request.includeAudit ? (resumed ?? (await followFromNow(audit))) : undefined;
    const trail = follower?.follow(limits.watchPollMs, signal);
    const positions = follower ? [from, follower.position] : [from];
    for await (const reported of trail ? withTrail(watched, trail, from === "") : watched) {
      positions["followed" in reported ? 1 : 0] = reported.position;
      const message =
        "followed" in reported ? fromTrail(volumeName, reported.followed) : toEvent(volumeName, reported.event);
      message.resumeToken = toPageToken(positions.join("|"));
      yield message;
    }
  };

async function followFromNow({ trail, catalog }: Audit): Promise<Follower> {
  // Flush first, so that buffered entries from before the watch are not sent as new.
  await trail?.flush().catch(() => undefined);
  return await Follower.fromNow(catalog);
}

async function* withTrail(incidents: AsyncGenerator<WatchedEvent>, trail: AsyncGenerator<InTrail>, isNew: boolean) {
  // A new watch must first send the initial heartbeat of the incident stream. It supplies the position in the
  // incidents, which the resume token of every audit event needs.
  if (isNew) yield (await incidents.next()).value as WatchedEvent;
  yield* merged<WatchedEvent | InTrail>([incidents, trail]);
}

function fromTrail(volumeName: string, followed: FollowedEvent): WatchEventsResponse {
  if (followed === "gap") return toEvent(volumeName, "gap");
  const about = { eventTime: timestampFromMs(followed.timeMs), severity: EventSeverity.INFO };
  if ("anchor" in followed)
    return create(WatchEventsResponseSchema, {
      ...about,
      message: "The audit trail was sealed; keep this anchor off the volume.",
      event: { case: "auditAnchor", value: followed.anchor },
    });
  return create(WatchEventsResponseSchema, {
    ...about,
    message: "A call was recorded in the audit trail.",
    event: { case: "audit", value: toAuditEvent(volumeName, followed) },
  });
}

function toEvent(volumeName: string, event: WatchedEvent["event"]): WatchEventsResponse {
  const now = { eventTime: timestampFromMs(Date.now()) };
  if (event === "heartbeat")
    return create(WatchEventsResponseSchema, {
      ...now,
      severity: EventSeverity.INFO,
      message: "There was no event for a while; the watch is alive.",
      event: { case: "heartbeat", value: {} },
    });
  if (event === "gap")
    return create(WatchEventsResponseSchema, {
      ...now,
      severity: EventSeverity.WARNING,
      message: "Events are missing here: they were removed before this watch read them.",
      event: { case: "gap", value: {} },
    });
  const { incident } = event;
  const { createTimeMs, resolveTimeMs } = incident;
  const isEnd = resolveTimeMs !== undefined && resolveTimeMs - createTimeMs > 0;
  return create(WatchEventsResponseSchema, {
    eventTime: timestampFromMs(resolveTimeMs ?? createTimeMs),
    severity: SEVERITIES[incident.kind],
    message: isEnd ? `Resolved: ${incident.message}` : incident.message,
    event: { case: "incident", value: toIncident(volumeName, incident) },
  });
}
