import { createHash, randomUUID } from "node:crypto";
import { errorPathOf } from "../../locks/client-locks/lease-queries.js";
import { ownedId } from "../../model/owned-id.js";
import { acrossMove } from "../../redis/moves.js";
import type { ApiDependencies } from "../dependencies.js";
import { beforeDeadline } from "../grpc/deadline.js";
import { checkLabels, checkLockWait, checkPriority, checkRequestId, checkVolume } from "../grpc/fields.js";
import { toDuration } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";
import { checkName, fromTargets, fromTtl, toHeldLock } from "./messages.js";

const NAME_LENGTH_MAX = 128;

export const acquireLock =
  ({ volumeName, limits, clientLocks, mutations }: ApiDependencies): Handler<"acquireLock"> =>
  async (request, { caller, rights, signal: ended, traceId, facts, deadlineMs }) => {
    checkVolume(request.volume, volumeName);
    const targets = fromTargets(request.targets, limits);
    const ttlMs = fromTtl(request.ttl, limits);
    const { firstTtl, releasesUnanswered } = request;
    const hasFirstTerm = firstTtl !== undefined && (firstTtl.seconds !== 0n || firstTtl.nanos !== 0);
    const firstTtlMs = hasFirstTerm ? fromTtl(firstTtl, limits, "first_ttl") : ttlMs;
    const waitMs = beforeDeadline(checkLockWait(request.lockWait, limits, "lock_wait"), deadlineMs);
    const priority = checkPriority(request.priority, "priority");
    const given = checkRequestId(request.requestId, "request_id");
    const name = checkName(request.ownerName, NAME_LENGTH_MAX, "owner_name");
    const processName = checkName(request.processName, NAME_LENGTH_MAX, "process_name");
    const session = checkName(request.session, NAME_LENGTH_MAX, "session");
    const labels = checkLabels(request.labels, "labels");
    mutations.enter();
    // A replica that drains ends these waits at once, so that they go on at another one.
    const signal = AbortSignal.any([ended, mutations.uploads.leaving]);
    const requestId = given || randomUUID();
    facts.set("volume", volumeName).set("path", errorPathOf(targets)).set("request_id", requestId);
    // A repeated request may have another wait or first term, so these are left out.
    const asked = [targets.map(({ path, scope, mode }) => [path, scope, mode]).sort(), ttlMs, priority, name, session];
    const canonical = JSON.stringify([...asked, Object.entries(labels).sort()]);
    const { lock, waitedMs } = await acrossMove(waitMs, signal, (leftMs) =>
      clientLocks.acquire(
        {
          ...{ targets, ttlMs, waitMs: leftMs, priority, requestId, labels, traceId, signal },
          ...(firstTtlMs < ttlMs && { firstTtlMs, releasesUnanswered }),
          isReleasable: request.releasable,
          name: name || processName,
          requestSha256: createHash("sha256").update(canonical).digest("hex"),
          identity: caller.identity,
          party: session === "" ? "" : ownedId(caller.identity, session),
        },
        rights.permit(caller),
      ),
    );
    return {
      lock: toHeldLock(volumeName, lock),
      ...(firstTtl && { ttl: toDuration(ttlMs) }),
      waited: toDuration(waitedMs),
      requestId,
      traceId,
    };
  };
