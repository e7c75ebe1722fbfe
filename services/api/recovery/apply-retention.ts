import { randomUUID } from "node:crypto";
import { RevisionRangeSchema } from "#gen/recovery_service_pb.js";
import { PathNotFoundError } from "../../errors/index.js";
import type { ApiDependencies } from "../dependencies.js";
import { fitting } from "../grpc/answer-size.js";
import { canonicalDirectory } from "../grpc/canonical-path.js";
import { checkRequestId, checkVolume, refuse } from "../grpc/fields.js";
import { toDuration } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";
import { changedPolicies, fromPolicies, refuseGlob, toRanges } from "./retention-policies.js";

export const applyRetention =
  ({ volumeName, history, restores }: ApiDependencies): Handler<"applyRetention"> =>
  async (request, { signal, rights }) => {
    const startMs = performance.now();
    const { dryRun, trustClock } = request;
    checkVolume(request.volume, volumeName);
    const path = canonicalDirectory(request.path);
    const requestId = checkRequestId(request.requestId, "request_id") || randomUUID();
    if (trustClock && path !== "") refuse("trust_clock", "holds for the whole volume, so path must be empty");
    const tried = fromPolicies(request.policies);
    if (tried.length > 0 && !dryRun) refuse("policies", "is allowed only with dry_run; set them with SetRetention");
    for (const [at, policy] of tried.entries()) await refuseGlob(policy.path, `policies[${at}].path`, restores);
    // A mistyped path must not pass for one that has nothing to remove.
    if (path !== "" && !(await restores.isKnown(path))) throw new PathNotFoundError({ path });
    const policies = tried.length > 0 ? changedPolicies(await history.policies(), tried) : undefined;
    const incomplete = await history.catchUp(signal);
    const retained = await history.applyRetention({ path, dryRun, policies, trustsClock: trustClock, signal });
    const ranges = toRanges(retained.removed.filter((range) => rights.mayRead(range.path)));
    const removed = fitting(RevisionRangeSchema, ranges);
    return {
      revisionsSeen: BigInt(retained.revisionsSeen),
      revisionsRemoved: BigInt(retained.revisionsRemoved),
      bytesRemoved: BigInt(retained.bytesRemoved),
      bytesFreed: BigInt(retained.bytesFreed),
      pathsForgotten: BigInt(retained.pathsForgotten),
      removed,
      truncated: retained.isTruncated || removed.length < ranges.length,
      duration: toDuration(performance.now() - startMs),
      requestId,
      incomplete,
      ...(history.heldMs > 0 && !trustClock && { heldBack: toDuration(history.heldMs) }),
    };
  };
