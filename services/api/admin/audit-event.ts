import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { status as Status } from "@grpc/grpc-js";
import { type AuditEvent, AuditEventSchema } from "#gen/admin_service_pb.js";
import { Outcome } from "#gen/common_pb.js";
import { ErrorReason } from "#gen/errors_pb.js";
import type { RecordedCall } from "../../monitoring/audit/listing.js";

const PATHS_MAX = 100;

/**
 * Converts an entry of the audit trail to its API message. If the entry has more than `PATHS_MAX` paths, the message
 * lists only the first `PATHS_MAX` for which `isWanted` is true.
 */
export function toAuditEvent(
  volume: string,
  { chain, sequence, timeMs, call }: RecordedCall,
  isWanted: (path: string) => boolean = () => true,
): AuditEvent {
  const { identity, method, paths, peer = "", rule = "", requestId = "", traceId = "", lockId = "", note = "" } = call;
  const { begun = false, recovered = false, replayed = false, dryRun = false } = call;
  return create(AuditEventSchema, {
    ...{ volume, identity, method, peer, rule, requestId, traceId, lockId, note, begun, recovered, replayed, dryRun },
    eventId: `${chain}.${sequence}`,
    eventTime: timestampFromMs(timeMs),
    paths: paths.length > PATHS_MAX ? paths.filter(isWanted).slice(0, PATHS_MAX) : paths,
    pathCount: call.pathCount ?? paths.length,
    operationId: call.operation ?? "",
    code: Status[(call.status ?? "OK") as keyof typeof Status] ?? Status.UNKNOWN,
    reason: ErrorReason[call.reason as keyof typeof ErrorReason] ?? ErrorReason.UNSPECIFIED,
    outcome: Outcome[call.outcome ?? "UNSPECIFIED"],
    callCount: BigInt(call.count ?? 1),
  });
}
