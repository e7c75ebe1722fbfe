import type { Incident } from "../incidents/incident.js";

/** One event to send to the webhook. All replicas derive the same `id` for it, so a receiver can drop duplicates. */
export interface WebhookEvent {
  readonly id: string;
  /** `occurred` is for an incident that was over when it was noticed. */
  readonly type: "opened" | "resolved" | "occurred";
  readonly timeMs: number;
  readonly incident: Incident;
}

/** Returns the event for an incident's current state. `hasLasted` says whether the incident was ever open. */
export function eventOf(incident: Incident, hasLasted: boolean): WebhookEvent {
  const { id, createTimeMs, resolveTimeMs } = incident;
  if (resolveTimeMs === undefined) return { id: `${id}_open`, type: "opened", timeMs: createTimeMs, incident };
  return { id: `${id}_over`, type: hasLasted ? "resolved" : "occurred", timeMs: resolveTimeMs, incident };
}

const timeText = (ms: number | undefined): string | null => (ms === undefined ? null : new Date(ms).toISOString());

export const bodyOf = ({ type, timeMs, incident }: WebhookEvent, volume: string): string =>
  JSON.stringify({
    type: `incident.${type}`,
    timestamp: timeText(timeMs),
    data: {
      incidentId: incident.id,
      volume,
      kind: incident.kind.toLowerCase(),
      message: incident.message,
      createTime: timeText(incident.createTimeMs),
      resolveTime: timeText(incident.resolveTimeMs),
      incarnation: incident.incarnation,
      subjectIncarnation: incident.subject,
      operationId: incident.operation,
      path: incident.path,
      revision: incident.revision,
      traceId: incident.traceId,
      alarm: incident.alarm && {
        files: incident.alarm.files,
        filesDeleted: incident.alarm.deleted,
        filesRewritten: incident.alarm.rewritten,
        gone: incident.alarm.isGone,
        captureId: incident.alarm.captureId,
        snapshot: incident.alarm.snapshot,
        snapshotTime: timeText(incident.alarm.snapshotMs),
        command: incident.alarm.command,
        evidence: (incident.alarm.evidence ?? []).map((each) => ({ ...each, kind: each.kind.toLowerCase() })),
        restorePath: incident.alarm.restorePath ?? incident.path,
        laterSnapshot: incident.alarm.laterSnapshot ?? "",
      },
    },
  });
