import type { OperationId } from "../../../model/operation.js";
import { NotGroupedError } from "../../../storage/protocol/not-grouped.js";

/** Why an append cannot be made in place, and the path's last operation when that was found. */
export interface Obstacle {
  /** Continues "the file was replaced, because". */
  readonly reason: string;
  readonly last?: OperationId;
}

/**
 * An append has to begin again as a new operation, like a change that leaves its group: with an obstacle it replaces
 * the file, and without one it tries in place. Clients never see this error.
 */
export class OtherWayError extends NotGroupedError {
  constructor(readonly obstacle?: Obstacle) {
    super();
  }
}

export const RULE_READS = "a content rule has to read all of it";
