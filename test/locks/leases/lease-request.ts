import type { HeldLease, LeaseRequest } from "../../../services/locks/leases/leases.js";
import { pathTarget, type Target } from "../../../services/locks/leases/target.js";
import type { LeaseId } from "../../../services/model/operation.js";
import type { FilePath } from "../../../services/model/paths/path.js";

const NEVER = new AbortController().signal;

/** Makes a request for a lease with defaults for all that a test does not care about. */
export function leaseRequest(
  what: string | readonly Target[],
  more: Partial<LeaseRequest> & { priority?: number; party?: string } = {},
): LeaseRequest {
  const { priority = 0, party = "", ...rest } = more;
  const owner = { party, name: "", operation: "", traceId: "", spanId: "", isClientLock: false, priority };
  const targets = typeof what === "string" ? [pathTarget(what as FilePath)] : what;
  return { targets, path: targets[0]?.path ?? "", waitMs: 30_000, signal: NEVER, owner, ...rest };
}

/** A lease that was granted at once and is never lost. */
export const freeHold = (): HeldLease => ({
  id: "" as LeaseId,
  entry: {} as HeldLease["entry"],
  lost: NEVER,
  assertHeld: () => undefined,
  waitedMs: 0,
  hasWaited: false,
  waitedFor: undefined,
  isKept: false,
  lastOperation: undefined,
  release: () => undefined,
  leave: async () => undefined,
});
