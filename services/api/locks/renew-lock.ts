import { create } from "@bufbuild/protobuf";
import { RenewLockResponseSchema } from "#gen/lock_service_pb.js";
import type { Need } from "../../access/rpc-table.js";
import type { Target } from "../../locks/leases/target.js";
import { acrossMove } from "../../redis/moves.js";
import { checkLockId } from "../grpc/fields.js";
import type { LocksDependencies, LocksHandler } from "./dependencies.js";
import { fromTtl, toHeldLock } from "./messages.js";
import { ownLock } from "./own-lock.js";

const needOf = ({ path, scope }: Target): Need => ({
  action: "lock",
  path,
  field: "lock_id",
  extent: scope === "subtree" ? "tree" : "path",
});

export const renewLock =
  ({ volumeName, limits, locks, records }: LocksDependencies): LocksHandler<"renewLock"> =>
  async (request, context) => {
    const lockId = checkLockId(request.lockId);
    const ttlMs = fromTtl(request.ttl, limits);
    const own = await ownLock(records, lockId, context);
    // Otherwise a caller that has lost the right could keep others out for ever.
    if (own) context.rights.admitNeeds(own.entry.targets.map(needOf), own.labels);
    const lock = await acrossMove(limits.lockWaitMs, context.signal, () =>
      locks.renew(lockId, ttlMs, context.caller.identity),
    );
    return create(RenewLockResponseSchema, { lock: toHeldLock(volumeName, lock) });
  };
