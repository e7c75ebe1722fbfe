import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import type { OperationRecord } from "../../model/record.js";
import { codeOf } from "../../volume/volume.js";

/** An operation has committed, and the file system refuses to change a live path for it. `cause` is the obstacle. */
export class UnpublishedError extends Error {
  /** The errno of the obstacle, as errors of the file system have it. */
  readonly code: string | undefined;

  constructor(
    readonly record: OperationRecord,
    /** The paths that still show what they held before, the one with the obstacle first. */
    readonly paths: readonly [FilePath, ...FilePath[]],
    cause: unknown,
    /** One sentence on what removes the obstacle; empty if that is not known. */
    readonly remedy = "",
  ) {
    super(`${record.operation} is committed, but not published at ${JSON.stringify(paths[0])}: ${cause}`, { cause });
    this.name = "UnpublishedError";
    this.code = codeOf(cause);
  }
}

/**
 * An empty placeholder record for an UnpublishedError. It has no request id, so no request mistakes it for its own
 * earlier attempt.
 */
export const blankRecord = (operation: OperationId): OperationRecord => ({
  ...{ operation, requestId: "", identity: "", requestSha256: new Uint8Array() },
  ...{ timeMs: 0, changes: [], labels: {}, traceId: "" },
});
