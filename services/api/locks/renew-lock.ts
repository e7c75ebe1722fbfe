import type { Need } from "../../access/rpc-table.js";
import type { Target } from "../../locks/leases/target.js";
import { acrossMove } from "../../redis/moves.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkLockId } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { fromTtl, toHeldLock } from "./messages.js";
import { ownLock } from "./own-lock.js";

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
    // Otherwise a caller that has lost the right could keep others out for ever.
    if (own) context.rights.admitNeeds(own.entry.targets.map(needOf), own.labels);
    const lock = await acrossMove(limits.lockWaitMs, context.signal, () =>
      clientLocks.renew(lockId, ttlMs, context.caller.identity),
    );
    return { lock: toHeldLock(volumeName, lock) };
  };
