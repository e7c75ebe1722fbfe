import { NotGroupedError } from "../../../storage/protocol/not-grouped.js";

/** Why an append cannot be made in place. */
export interface Obstacle {
  /** Continues "the file was replaced, because". */
  readonly reason: string;
  /** The file that has the obstacle; 0 if there is no file. Undefined if any file would have it. */
  readonly inode?: bigint;
}

/**
 * An append has to begin again as a new operation, like a change that leaves its group: with an obstacle it replaces
 * the file, and without one it tries in place. With `damagedRevision` it stores the live file again first.
 * Clients never see this error.
 */
export class RestartAppend extends NotGroupedError {
  constructor(
    readonly obstacle?: Obstacle,
    readonly damagedRevision?: number,
  ) {
    super();
  }
}

export const MAY_NOT_WRITE = "the service may not write to it";
export const RULE_READS = "a content rule has to read all of it";
