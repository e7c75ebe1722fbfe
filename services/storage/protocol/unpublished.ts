import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { codeOf } from "../../volume/volume.js";

/**
 * An operation has committed, but the file system refuses to apply it to a user-visible path. `cause` is the file
 * system's error.
 */
export class UnpublishedError extends Error {
  /** The errno of `cause`, under the same property name as in Node's file system errors. */
  readonly code: string | undefined;

  constructor(
    readonly record: OperationRecord,
    /** The paths that still show their old state. The first is the path at which `cause` occurred. */
    readonly paths: readonly [FilePath, ...FilePath[]],
    cause: unknown,
    /** One sentence that tells an operator how to fix the cause; empty if no fix is known. */
    readonly remedy = "",
    /** The other records of its group commit, which wait with it. */
    readonly followers: readonly OperationRecord[] = [],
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
