import { create } from "@bufbuild/protobuf";
import { RestoreSchema, type WatchRestoreResponse, WatchRestoreResponseSchema } from "#gen/recovery_service_pb.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { hasEnded, type RestoreJob, type RestoreLogEntry } from "../../restore/job.js";
import { RestoreStateError } from "../../restore/state-error.js";
import type { ApiDependencies } from "../dependencies.js";
import { checkVolume, refuse } from "../grpc/fields.js";
import type { Rights } from "../grpc/rights.js";
import type { Services } from "../grpc/services.js";
import { followedBy, jobPage } from "../jobs.js";
import { toItem, toProgress, toRestore } from "./messages.js";

/**
 * The number of cursor values that are set aside for each entry of a restore job's log. WatchRestore sends one event
 * for each path in an entry, and then one progress event. An event's cursor is `entry * POSITIONS + index`, and the
 * progress event takes the last index. An entry always has fewer paths than this, because it covers at most one batch
 * of changes plus the single changes since the previous entry.
 */
const POSITIONS = 10_000;

/** The RPCs about restores that have been started. */
export const restoreHandlers = ({ volumeName, restores }: ApiDependencies): Services["recovery"] => ({
  async getRestore({ restoreId }, context) {
    const view = await restores.find(restoreId, followedBy(context));
    return { restore: await toRestore(view, restores, context.rights) };
  },

  async listRestores(request, context) {
    checkVolume(request.volume, volumeName);
    const { page, nextPageToken } = await jobPage(restores, request, followedBy(context), RestoreSchema, (view) =>
      toRestore(view, restores, context.rights),
    );
    return { restores: page, nextPageToken };
  },

  async *watchRestore({ restoreId, cursor, notableOnly }, context) {
    if (!/^[0-9]{0,15}$/.test(cursor)) refuse("cursor", "must come from an earlier event");
    const { rights } = context;
    const { job, status } = await restores.find(restoreId, followedBy(context));
    context.audit?.concerns([job.request.path]);
    const after = Number(cursor);
    const from = Math.floor(after / POSITIONS);
    if (hasEnded(status) && from > status.entry && !status.error)
      refuse("cursor", "must come from an event of this restore");
    for await (const entry of restores.watch(job, Math.min(from, status.entry), context.signal))
      for (const event of eventsOf(job, entry, rights, notableOnly)) {
        if (Number(event.cursor) > after) yield event;
        await yieldIfDue();
      }
  },

  async cancelRestore({ restoreId }, context) {
    const view = await restores.find(restoreId, followedBy(context));
    context.audit?.concerns([view.job.request.path]);
    if (hasEnded(view.status))
      throw new RestoreStateError(restoreId, "has ended already", "undo it to take its changes back");
    await restores.cancel(view.job);
    return { restore: await toRestore(view, restores, context.rights) };
  },
});

function* eventsOf(
  job: RestoreJob,
  { status, items, drops }: RestoreLogEntry,
  rights: Rights,
  notableOnly: boolean,
): Generator<WatchRestoreResponse> {
  const at = (position: number, event: WatchRestoreResponse["event"]) =>
    create(WatchRestoreResponseSchema, { cursor: String(status.entry * POSITIONS + position), event });
  for (const [position, item] of items.entries())
    if ((!notableOnly || item.error || item.note) && rights.mayRead(item.path))
      yield at(position, { case: "item", value: toItem(item, rights) });
  yield at(POSITIONS - 1, { case: "progress", value: toProgress({ job, status }, rights, drops) });
}
