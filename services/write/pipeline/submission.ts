import { randomUUID } from "node:crypto";
import type { LargeChange } from "../../model/large-change.js";
import type { OperationId } from "../../model/operation.js";
import type { Check, Intent, Operation } from "../../model/operation-request.js";
import { requestSha256 } from "./request-digest.js";

/** A change as a handler or a restore requests it. */
export interface Submission
  extends Omit<Operation, "id" | "isRepeatable" | "requestSha256" | "checks" | "under" | "isAlone"> {
  /** The change of each path, in any order. `checks`, the preconditions on unchanged paths, may be unsorted, too. */
  readonly intents: readonly Intent[];
  readonly checks?: readonly Check[];
  /**
   * A large transaction, which replaces `intents` and `checks` and bypasses the pipeline. `asked` must be set with it.
   */
  readonly large?: LargeChange | undefined;
  /**
   * A JSON value by which a retry is recognized as the same request. By default the intents are compared. Set this if a
   * retry may produce different intents, for example because they come from a directory listing.
   */
  readonly asked?: unknown;
  /** The idempotency key. If it is empty, a random id is generated, so a repeated call runs as a new operation. */
  readonly requestId: string;
  /**
   * Lets a small change begin again if its own lease runs out. It is called before that, returns the time that is left
   * for the lock, and throws if the caller has lost its rights.
   */
  readonly renew?: () => Pick<Operation, "lockWaitMs">;
}

/** Adds ids, sorts the paths, and computes the digest that tells a retried request from a reused request id (I5). */
export function toOperation(
  { asked, large, renew: _, ...wanted }: Submission,
  id: OperationId,
  isAlone = false,
): Operation {
  const intents = wanted.intents.toSorted(byPath);
  const checks = (large ? [] : (wanted.checks ?? [])).toSorted(byPath);
  return {
    ...wanted,
    id,
    isAlone,
    requestId: wanted.requestId || randomUUID(),
    isRepeatable: wanted.requestId !== "",
    requestSha256: requestSha256(intents, checks, asked),
    intents,
    checks,
  };
}

const byPath = (left: { path: string }, right: { path: string }): number => (left.path < right.path ? -1 : 1);

const isRemoval = ({ kind }: Pick<Intent, "kind">): boolean => kind === "DELETE" || kind === "REMOVE_DIRECTORY";

/** Whether the change only deletes. No other may use the reserve (I20). */
export const isFreeing = ({ intents, large }: Pick<Submission, "intents" | "large">): boolean =>
  large
    ? large.intents.every(isRemoval) && (large.wholes ?? []).every(({ action }) => action === "delete")
    : intents.length > 0 && intents.every(isRemoval);
