import type { OperationRecord, PathChange } from "../../model/record.js";

export type IndexedChange = Pick<PathChange, "path" | "revision" | "baseRevision" | "baseOperation" | "captured">;

/** What the index takes from a record. */
export interface IndexedRecord extends Pick<OperationRecord, "operation" | "identity" | "requestId" | "timeMs"> {
  readonly changes: readonly IndexedChange[];
}

/** A copy that holds no contents or attributes in memory. */
export const toIndexed = ({ operation, identity, requestId, timeMs, changes }: IndexedRecord): IndexedRecord => ({
  operation,
  identity,
  requestId,
  timeMs,
  changes: changes.map(({ path, revision, baseRevision, baseOperation, captured }) => ({
    path,
    revision,
    baseRevision,
    baseOperation,
    captured,
  })),
});
