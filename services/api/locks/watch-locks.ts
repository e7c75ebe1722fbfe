import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { LockEventKind, WatchLocksResponseSchema } from "#gen/lock_service_pb.js";
import { type FeedEvent, isLockToken } from "../../locks/client-locks/feed.js";
import type { LockRow } from "../../locks/leases/server.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkVolume, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { includesLock, toLock, toWaiter } from "./messages.js";
import { seenRecord, seenRow } from "./seen.js";

export const watchLocks = ({ volumeName, lockFeed }: ApiDependencies): Handler<"watchLocks"> =>
  async function* (request, { signal, rights }) {
    checkVolume(request.volume, volumeName);
    const path = canonicalDirectory(request.path);
    const { resumeToken, clientLocksOnly } = request;
    if (resumeToken !== "" && !isLockToken(resumeToken)) refuse("resume_token", "must come from an earlier event");
    const isReported = (line: LockRow): boolean => {
      const seen = seenRow(line, rights);
      return seen !== undefined && includesLock(seen, path, clientLocksOnly);
    };
    for await (const event of lockFeed.watch(resumeToken !== "", signal, isReported)) {
      const { line, record } = event;
      const seen = line && seenRow(line, rights);
      // Skip an event that the caller may no longer see. Its rights may have changed while the event was queued.
      if (line && !seen) continue;
      // `parties` lists the participants of a deadlock, starting with the victim whose wait was aborted. The others may
      // hold locks on paths that are hidden from the caller, so show them only to a reader of the whole volume.
      const parties = event.parties && !rights.mayReadAll("") && { parties: event.parties.slice(0, 1) };
      const shown = { ...event, ...(seen && { line: seen }), ...parties, record: seenRecord(record, rights) };
      yield messageOf(shown, volumeName);
    }
  };

function messageOf({ kind, line, record, reason = "", parties, token }: FeedEvent, volumeName: string) {
  const isWaiter = kind === "WAIT_STARTED" || kind === "WAIT_ENDED" || kind === "DEADLOCK";
  return create(WatchLocksResponseSchema, {
    resumeToken: token,
    kind: LockEventKind[kind],
    eventTime: timestampFromMs(Date.now()),
    ...(line && (isWaiter ? { waiter: toWaiter(volumeName, line, 0) } : { lock: toLock(volumeName, line, record) })),
    ...(parties && { cycle: { partyIds: [...parties], victimPartyId: parties[0] ?? "" } }),
    reason,
  });
}
