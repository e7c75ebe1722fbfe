import type { MutationResult } from "../gen/safefile/v1/common_pb.js";
import type { SyncNotice } from "./context.js";
import type { Change, Plan } from "./plan.js";
import { bytesOf } from "./transfer.js";

/** One path that differs between the local tree and the volume. */
export interface SyncChange extends Omit<Change, "step"> {
  readonly sentBytes: number;
}

/** What a sync or a deploy has changed, or in a dry run would change. */
export interface SyncSummary {
  readonly changes: readonly SyncChange[];
  /** How many paths were equal. */
  readonly unchanged: number;
  /** The result of each transaction, in order. Pass its `operationId` to `client.undo` to revert that transaction. */
  readonly results: readonly MutationResult[];
  /** All that `onNotice` gets, such as entries that were skipped and files that were sent only in part. */
  readonly notices: readonly SyncNotice[];
}

export const summaryOf = (
  { changes, unchanged }: Plan,
  results: readonly MutationResult[],
  notices: readonly SyncNotice[],
): SyncSummary => ({
  changes: changes.map(({ step, ...change }) => ({ ...change, sentBytes: bytesOf([step]) })),
  unchanged,
  results,
  notices,
});
