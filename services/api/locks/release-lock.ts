import { acrossMove } from "../../redis/moves.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkLockId } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { ownLock } from "./own-lock.js";

export const releaseLock =
  ({ limits, clientLocks }: ApiDependencies): Handler<"releaseLock"> =>
  async (request, context) => {
    const lockId = checkLockId(request.lockId);
    if (context.audit) await ownLock(clientLocks.records, lockId, context);
    const released = await acrossMove(limits.lockWaitMs, context.signal, () =>
      clientLocks.release(lockId, context.caller.identity),
    );
    return { released };
  };
