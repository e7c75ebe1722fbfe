import { ulid } from "ulid";
import { type IncarnationId, operationId } from "../../../services/model/operation.js";
import type { OperationRecord } from "../../../services/model/record.js";
import type { Volume } from "../../../services/volume/volume.js";

/** Adds an incarnation to the volume, so that it may have a journal. */
export async function newIncarnation(volume: Volume): Promise<IncarnationId> {
  const incarnation = ulid() as IncarnationId;
  await volume.createWith(volume.control(`incarnations/${incarnation}`), "", false);
  return incarnation;
}

/** A record without changes, whose size is that of its request's digest. */
export const recordOf = (incarnation: IncarnationId, sequence: number, sizeBytes = 10_000): OperationRecord => ({
  operation: operationId(incarnation, sequence),
  requestId: `r${sequence}`,
  identity: "",
  requestSha256: new Uint8Array(sizeBytes),
  timeMs: sequence,
  changes: [],
  labels: {},
  traceId: "",
});
