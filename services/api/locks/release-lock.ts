import { create } from "@bufbuild/protobuf";
import { ReleaseLockResponseSchema } from "#gen/lock_service_pb.js";
import { acrossMove } from "../../redis/moves.js";
import { checkLockId } from "../grpc/fields.js";
import type { LocksDependencies, LocksHandler } from "./dependencies.js";
import { ownLock } from "./own-lock.js";

export const releaseLock =
  ({ limits, locks, records }: LocksDependencies): LocksHandler<"releaseLock"> =>
  async (request, context) => {
    const lockId = checkLockId(request.lockId);
    if (context.audit) await ownLock(records, lockId, context);
    const released = await acrossMove(limits.lockWaitMs, context.signal, () =>
      locks.release(lockId, context.caller.identity),
    );
    return create(ReleaseLockResponseSchema, { released });
  };
