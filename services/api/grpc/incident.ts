import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import * as v1 from "#gen/common_pb.js";
import { restoreCommandOf } from "../../model/snapshot.js";
import type { Incident } from "../../monitoring/incidents/incident.js";

export function toIncident(volume: string, incident: Incident, unsettled = false): v1.Incident {
  const { resolveTimeMs, outcome, alarm } = incident;
  return create(v1.IncidentSchema, {
    incidentId: incident.id,
    volume,
    kind: v1.IncidentKind[incident.kind],
    createTime: timestampFromMs(incident.createTimeMs),
    ...(resolveTimeMs === undefined ? {} : { resolveTime: timestampFromMs(resolveTimeMs) }),
    incarnation: incident.incarnation,
    subjectIncarnation: incident.subject,
    operationId: incident.operation,
    ...(outcome ? { outcome: v1.Outcome[outcome] } : {}),
    path: incident.path,
    revision: BigInt(incident.revision),
    message: incident.message,
    traceId: incident.traceId,
    alarm: alarm && {
      files: BigInt(alarm.files),
      filesDeleted: BigInt(alarm.deleted),
      filesRewritten: BigInt(alarm.rewritten),
      gone: alarm.isGone,
      captureId: alarm.captureId,
      snapshot: alarm.snapshot,
      snapshotTime: timestampFromMs(alarm.snapshotMs),
      // The command is made anew, because a stored one may be of a kind that deletes newer files.
      command: restoreCommandOf({ path: incident.path, name: alarm.snapshot }),
      evidence: (alarm.evidence ?? []).map((each) => ({
        ...each,
        kind: v1.AlarmEvidenceKind[each.kind],
        files: BigInt(each.files),
      })),
      restorePath: alarm.restorePath ?? "",
      laterSnapshot: alarm.laterSnapshot ?? "",
      unsettled,
    },
  });
}
