import { create } from "@bufbuild/protobuf";
import { type WatchRestoreResponse, WatchRestoreResponseSchema } from "#gen/recovery_service_pb.js";
import { hasEnded, type JobLogEntry } from "../../restore/job.js";
import { refuse } from "../grpc/fields.js";
import type { Rights } from "../grpc/rights.js";
import type { RecoveryDependencies, RecoveryHandler } from "./dependencies.js";
import { followedBy, toItem, toProgress } from "./messages.js";

/** A cursor is the number of an entry of the job's log times this, plus the place in it. The progress has the last place. */
const PLACES = 10_000;

export const watchRestore = ({ restores }: RecoveryDependencies): RecoveryHandler<"watchRestore"> =>
  async function* ({ restoreId, cursor }, context) {
    if (!/^[0-9]{0,15}$/.test(cursor)) refuse("cursor", "must come from an earlier event");
    const { rights } = context;
    const { job, status } = await restores.find(restoreId, followedBy(context));
    context.audit?.concerns([job.request.path]);
    const after = Number(cursor);
    const from = Math.floor(after / PLACES);
    if (hasEnded(status) && from > status.entry && !status.error)
      refuse("cursor", "must come from an event of this restore");
    for await (const entry of restores.watch(job, Math.min(from, status.entry), context.signal))
      yield* eventsOf(entry, rights).filter((event) => Number(event.cursor) > after);
  };

function eventsOf({ status, items }: JobLogEntry, rights: Rights): WatchRestoreResponse[] {
  const at = (place: number, event: WatchRestoreResponse["event"]) =>
    create(WatchRestoreResponseSchema, { cursor: String(status.entry * PLACES + place), event });
  return [
    ...items.flatMap((item, place) =>
      rights.mayRead(item.path) ? at(place, { case: "item", value: toItem(item, rights) }) : [],
    ),
    at(PLACES - 1, { case: "progress", value: toProgress(status.progress, rights) }),
  ];
}
