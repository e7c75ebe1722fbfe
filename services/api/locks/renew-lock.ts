import { create } from "@bufbuild/protobuf";
import { RenewLockResponseSchema } from "#gen/lock_service_pb.js";
import { checkLockId } from "../grpc/fields.js";
import { fromTtl, toHeldLock } from "./messages.js";
import type { LocksHandler, LocksParts } from "./parts.js";

export const renewLock =
  ({ volumeName, limits, locks }: LocksParts): LocksHandler<"renewLock"> =>
  async (request, { caller }) => {
    const lockId = checkLockId(request.lockId);
    const ttlMs = fromTtl(request.ttl, limits);
    const lock = await locks.renew(lockId, ttlMs, caller.identity);
    return create(RenewLockResponseSchema, { lock: toHeldLock(volumeName, lock) });
  };
