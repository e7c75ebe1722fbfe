import type { RpcRow } from "../access/rpc-table.js";
import type { Drains } from "../api/dependencies.js";
import type { ChangeGate } from "../api/mutations.js";
import type { SafeOperationError } from "../errors/index.js";

/** The view of the replica's lifecycle that its components get. */
export interface ReplicaState extends ChangeGate, Drains {
  /** Aborted when changes that have not reached the journal must stop. */
  readonly aborting: AbortSignal;
  readonly volumeAnswers: boolean;
  readonly hasRecovered: boolean;
  /** The error with which to refuse this call, for example during recovery; undefined if the call may run. */
  refusalOf(row: RpcRow<object>, request: { readonly path?: string } | undefined): SafeOperationError | undefined;
  /**
   * Ends the process at once. Used when acknowledging further changes would be unsafe, as after a failed fsync (I10).
   */
  leave(reason: string): void;
}
