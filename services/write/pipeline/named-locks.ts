import { LockEndedError, LockFencedError, LockLostError, SafeOperationError } from "../../errors/index.js";
import { type ClientLocks, lockIdsOf, namesLocks } from "../../locks/client-locks/client-locks.js";
import type { OperationId } from "../../model/operation.js";
import { pathHash } from "../../model/paths/path.js";
import type { Submission, Submit } from "./submit.js";

/**
 * Wraps `submit`, so that each operation that names client locks has its markers while it runs. The next holder of such
 * a lock finds the operation by them (`Dependents`).
 */
export function withNamedLocks(submit: Submit, locks: Pick<ClientLocks, "dependents" | "assertLasts">): Submit {
  const { dependents } = locks;
  const dependent: Submit = async (wanted, onBegin) => {
    let current: OperationId | undefined;
    let isSettled = false;
    try {
      const finished = await submit(wanted, (operation) => {
        onBegin?.(operation);
        // A change begins again only if its last operation has not committed.
        if (current) dependents.end(current, true);
        current = operation.id;
        const first = operation.intents[0] ?? operation.checks[0];
        const decidedBy = wanted.large || !first ? "claim" : pathHash(first.path);
        dependents.begin({ operation: current, decidedBy }, lockIdsOf(wanted));
      });
      isSettled = !finished.receipt.unpublished;
      return finished;
    } catch (error) {
      isSettled = error instanceof SafeOperationError && error.outcome === "NOT_COMMITTED";
      // The operation was stopped or has lost its lease. If one of its locks has ended, report that as the cause.
      if (error instanceof LockFencedError || error instanceof LockLostError)
        await locks.assertLasts(wanted, firstPathOf(wanted)).catch((cause: unknown) => {
          if (cause instanceof LockEndedError) throw cause;
        });
      throw error;
    } finally {
      if (current) dependents.end(current, isSettled);
    }
  };
  return (wanted, onBegin) => (namesLocks(wanted) && !wanted.validateOnly ? dependent : submit)(wanted, onBegin);
}

const firstPathOf = ({ intents, large }: Submission): string =>
  (intents[0] ?? large?.wholes?.[0] ?? large?.intents[0])?.path ?? "";
