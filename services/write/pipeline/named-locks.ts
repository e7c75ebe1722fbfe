import { LockEndedError, LockFencedError, LockLostError, SafeOperationError } from "../../errors/index.js";
import { type ClientLocks, dependedOn } from "../../locks/client-locks/client-locks.js";
import type { LargeChange } from "../../model/large-change.js";
import type { Operation } from "../../model/operation-request.js";
import { pathHash } from "../../model/paths/path.js";
import { NotGroupedError } from "../../storage/protocol/not-grouped.js";
import type { Finished } from "./pipeline.js";

/**
 * Runs an operation that names client locks, with its markers in place. The next holder of such a lock finds the
 * operation by them (`Dependents`).
 */
export async function runMarked(
  locks: Pick<ClientLocks, "dependents" | "assertLasts">,
  operation: Operation,
  large: LargeChange | undefined,
  run: () => Promise<Finished>,
): Promise<Finished> {
  const first = operation.intents[0] ?? operation.checks[0];
  const decidedBy = large || !first ? "claim" : pathHash(first.path);
  locks.dependents.begin({ operation: operation.id, decidedBy }, dependedOn(operation));
  let isSettled = false;
  try {
    const finished = await run();
    isSettled = !finished.receipt.unpublished;
    return finished;
  } catch (error) {
    isSettled =
      error instanceof SafeOperationError ? error.outcome === "NOT_COMMITTED" : error instanceof NotGroupedError;
    // The operation was stopped or has lost its lease. If one of its locks has ended, report that as the cause.
    if (error instanceof LockFencedError || error instanceof LockLostError) {
      const path = (operation.intents[0] ?? large?.wholes?.[0] ?? large?.intents[0])?.path ?? "";
      await locks.assertLasts(operation, path).catch((cause: unknown) => {
        if (cause instanceof LockEndedError) throw cause;
      });
    }
    throw error;
  } finally {
    locks.dependents.end(operation.id, isSettled);
  }
}
