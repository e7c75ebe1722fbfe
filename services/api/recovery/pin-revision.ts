import { randomUUID } from "node:crypto";
import { isConditional } from "../../model/operation-request.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalPath, checkPosition, checkVolume, fromOptions, refuse } from "../grpc/fields.js";
import { toRevision } from "../grpc/messages.js";
import type { Handler } from "../grpc/services.js";

export const pinRevision =
  ({ mutations, revisions, history, incarnation, clientLocks }: ApiDependencies): Handler<"pinRevision"> =>
  async (request, { caller, traceId, rights, audit, facts }) => {
    const { volumeName: volume } = mutations;
    checkVolume(request.volume, volume);
    const path = canonicalPath(request.path);
    const options = fromOptions(request.options, mutations.limits);
    const { requestId, validateOnly, precondition, underLock, fencingLocks, releasableLocks, priority, labels } =
      options;
    if (isConditional(precondition) || underLock || priority || Object.keys(labels).length > 0)
      refuse("options", "may have only request_id, validate_only, lock_wait, fencing_lock_ids and releasable_lock_ids");
    const number = checkPosition(request.revision, "revision");
    if (number === 0) refuse("revision", "must name a revision, from 1");
    await mutations.assertLocks({ fencingLocks, releasableLocks }, { caller, facts });
    const info = await revisions.find(path, number);
    const isOwn = (other: string): boolean => rights.mayPin(other);
    const named = { fencingLocks, releasableLocks, identity: caller.identity };
    const pin = (checkLocks?: () => Promise<void>) =>
      history.pin(path, number, request.pinned, rights.permit(caller), isOwn, checkLocks);
    const hasChanged =
      !validateOnly && (await clientLocks.aroundUpdate(named, () => incarnation.nextOperation(), path, pin));
    if (!hasChanged) audit?.changesNothing();
    const pinned = validateOnly ? (await history.pinsOf(path)).has(number) : request.pinned;
    const shown = rights.mayRead(path) ? toRevision(volume, info) : { volume, path, revision: request.revision };
    const operationId = hasChanged ? incarnation.nextOperation() : "";
    return { revision: { ...shown, pinned }, operationId, requestId: requestId || randomUUID(), traceId };
  };
