import type { LockRecord } from "../../locks/client-locks/record.js";
import type { LockRecords } from "../../locks/client-locks/records.js";
import type { LeaseId } from "../../model/operation.js";
import type { CallContext } from "../grpc/call.js";

/**
 * The caller's lock with this id, if policies or the audit trail need it. The trail learns its paths, and that the call
 * is refused when the lock is another's.
 */
export async function ownLock(
  records: LockRecords,
  lockId: LeaseId,
  { caller, rights, audit }: CallContext,
): Promise<LockRecord | undefined> {
  const record = rights.isLimited || audit ? await records.recordOf(lockId) : undefined;
  if (!record) return undefined;
  audit?.concerns(record.entry.targets.map(({ path }) => path));
  if (record.identity === caller.identity) return record;
  audit?.conceals();
  return undefined;
}
