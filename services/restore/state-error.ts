import { SafeOperationError } from "../errors/index.js";

/** The state or the kind of a job does not allow the call. */
export class RestoreStateError extends SafeOperationError {
  constructor(id: string, why: string, advice: string) {
    super("RECOVERY_RESTORE", "FAILED_PRECONDITION", `Restore ${id} ${why}. Nothing was changed; ${advice}.`, {
      metadata: { restore_id: id },
    });
  }
}
