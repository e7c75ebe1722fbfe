/** The RPCs of the caller that holds a lock. */
import type { Need } from "../../access/rpc-table.js";
import type { LockRecord } from "../../locks/client-locks/record.js";
import type { LockRecords } from "../../locks/client-locks/records.js";
import type { Target } from "../../locks/leases/target.js";
import type { LeaseId } from "../../model/operation.js";
import { acrossMove } from "../../redis/moves.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { checkLockId, checkRequestId, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { fromTtl, toHeldLock } from "./messages.js";

const needOf = ({ path, scope }: Target): Need => ({
  action: "lock",
  path,
  field: "lock_id",
  extent: scope === "subtree" ? "tree" : "path",
});

export const renewLock =
  ({ volumeName, limits, clientLocks }: ApiDependencies): Handler<"renewLock"> =>
  async (request, context) => {
    const lockId = checkLockId(request.lockId);
    const ttlMs = fromTtl(request.ttl, limits);
    const own = await ownLock(clientLocks.records, lockId, context);
    // Authorize each renewal. Otherwise a caller could keep a lock forever after its right was revoked, or keep the
    // turn of an update, which it got with `write` alone.
    if (own) context.rights.admitNeeds(own.entry.targets.map(needOf), own.labels);
    const lock = await acrossMove(limits.lockWaitMs, context.signal, () =>
      clientLocks.renew(lockId, ttlMs, context.caller.identity),
    );
    return { lock: toHeldLock(volumeName, lock) };
  };

export const releaseLock =
  ({ limits, clientLocks }: ApiDependencies): Handler<"releaseLock"> =>
  async (request, context) => {
    const { identity } = context.caller;
    const requestId = checkRequestId(request.acquireRequestId, "acquire_request_id");
    if (requestId && request.lockId) refuse("acquire_request_id", "must be empty if lock_id is given");
    const patiently = <T>(ask: () => Promise<T>) => acrossMove(limits.lockWaitMs, context.signal, ask);
    const abandon = () => clientLocks.abandon({ requestId, identity });
    let released = false;
    for (const lockId of requestId ? await patiently(abandon) : [checkLockId(request.lockId)]) {
      if (context.audit) await ownLock(clientLocks.records, lockId, context);
      if (await patiently(() => clientLocks.release(lockId, identity))) released = true;
    }
    if (!released) context.audit?.changesNothing();
    return { released };
  };

/**
 * Returns the lock's record if the caller owns the lock. It also adds the lock's paths to the audit entry, and marks
 * the call there as denied if another caller owns the lock.
 *
 * The record is needed only for policy checks and auditing. If both are off, the read is skipped, and the result is
 * undefined.
 */
async function ownLock(
  records: LockRecords,
  lockId: LeaseId,
  { caller, rights, audit }: CallContext,
): Promise<LockRecord | undefined> {
  const record = rights.isLimited || audit ? await records.recordOf(lockId) : undefined;
  if (!record) return undefined;
  const paths = record.entry.targets.map(({ path }) => path);
  audit?.concerns(paths);
  if (record.identity === caller.identity) return record;
  audit?.conceals(paths);
  return undefined;
}
