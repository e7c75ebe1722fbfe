import { randomUUID } from "node:crypto";
import { Outcome } from "#gen/common_pb.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkLockId, checkRequestId, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { checkName, toLock } from "./messages.js";

const REASON_LENGTH_MAX = 512;

export const breakLock =
  ({ volumeName, breaking, onBroken }: ApiDependencies): Handler<"breakLock"> =>
  async (request, { caller, traceId, facts, audit }) => {
    const lockId = checkLockId(request.lockId);
    const reason = checkName(request.reason, REASON_LENGTH_MAX, "reason");
    if (reason === "") refuse("reason", `must have 1 to ${REASON_LENGTH_MAX} characters`);
    const requestId = checkRequestId(request.requestId, "request_id") || randomUUID();
    facts.set("volume", volumeName).set("request_id", requestId);
    const broken = await breaking.break(lockId, reason, requestId).catch((error: unknown) => {
      throw toClientError(error);
    });
    if (broken.isRepeated) audit?.repeats();
    else await onBroken(broken, caller.identity, traceId);
    const { line, record, outcome } = broken;
    const lock = toLock(volumeName, line, record);
    audit?.concerns(lock.targets.map(({ target }) => target?.path ?? ""));
    return {
      lock,
      ...(outcome && { outcome: Outcome[outcome] }),
      requestId,
    };
  };
