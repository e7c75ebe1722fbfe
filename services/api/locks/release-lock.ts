import { create } from "@bufbuild/protobuf";
import { ReleaseLockResponseSchema } from "#gen/lock_service_pb.js";
import { checkLockId } from "../grpc/fields.js";
import type { LocksHandler, LocksParts } from "./parts.js";

export const releaseLock =
  ({ locks }: LocksParts): LocksHandler<"releaseLock"> =>
  async (request, { caller }) => {
    const released = await locks.release(checkLockId(request.lockId), caller.identity);
    return create(ReleaseLockResponseSchema, { released });
  };
