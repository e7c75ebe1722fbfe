import { create } from "@bufbuild/protobuf";
import { ReleaseLockResponseSchema } from "#gen/lock_service_pb.js";
import { checkLockId } from "../grpc/fields.js";
import { ownLock } from "./own-lock.js";
import type { LocksHandler, LocksParts } from "./parts.js";

export const releaseLock =
  ({ locks, records }: LocksParts): LocksHandler<"releaseLock"> =>
  async (request, context) => {
    const lockId = checkLockId(request.lockId);
    if (context.audit) await ownLock(records, lockId, context);
    const released = await locks.release(lockId, context.caller.identity);
    return create(ReleaseLockResponseSchema, { released });
  };
