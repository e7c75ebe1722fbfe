import type { Drains } from "../api/dependencies.js";
import type { ChangeGate } from "../api/mutations.js";
import type { SafeOperationError } from "../errors/index.js";

/** The replica, as far as its parts depend on its state. */
export interface ReplicaState extends ChangeGate, Drains {
  /** Aborted when changes that have not reached the journal must stop. */
  readonly aborting: AbortSignal;
  readonly volumeAnswers: boolean;
  readonly hasRecovered: boolean;
  /** Why a call is refused before the volume is recovered. */
  refusalOf(method: string, request: { readonly path?: string } | undefined): SafeOperationError | undefined;
  /** Ends the process at once, because nothing more may be acknowledged (I10). */
  leave(reason: string): void;
}
