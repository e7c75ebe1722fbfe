import { randomUUID } from "node:crypto";
import { durationMs } from "@bufbuild/protobuf/wkt";
import type { ApiDependencies } from "../dependencies.js";
import { checkRequestId, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";

const REASON_LENGTH_MAX = 512;

export const drainReplica =
  ({ replica, limits }: ApiDependencies): Handler<"drainReplica"> =>
  async (request) => {
    const incarnation = replica.id;
    if (request.incarnation !== "" && request.incarnation !== incarnation)
      refuse(
        "incarnation",
        `is that of another replica; this one is ${incarnation}, and a replica can drain only itself`,
      );
    const { reason, drainWait } = request;
    if (reason === "" || reason.length > REASON_LENGTH_MAX)
      refuse("reason", `must have 1 to ${REASON_LENGTH_MAX} characters`);
    const requestId = checkRequestId(request.requestId, "request_id") || randomUUID();
    const waitMs = drainWait ? durationMs(drainWait) : limits.drainMs;
    if (waitMs < 0 || (drainWait?.nanos ?? 0) < 0 || waitMs > limits.drainMsMax)
      refuse("drain_wait", `must be from 0 to ${limits.drainMsMax} ms`);
    // The order matters. `onDrain` shuts the replica down, which also calls `drain`, but with the default wait. Only
    // the first call of `drain` sets the wait, so the call with `waitMs` must come first.
    const draining = replica.drain(waitMs);
    replica.onDrain(reason);
    const { finished, aborted } = await draining;
    return {
      incarnation,
      operationsFinished: BigInt(finished),
      operationsAborted: BigInt(aborted),
      requestId,
    };
  };
