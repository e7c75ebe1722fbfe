/** Queries about the replicas that share the volume. An "incarnation" is one run of one replica process. */
import type { IncarnationId } from "../../model/operation.js";
import { beatMs, isMember, membersOf } from "../../storage/journal/members.js";
import { closedName, namesIn } from "../../storage/protocol/names.js";
import type { Volume } from "../../volume/volume.js";

/** Whether an incarnation is closed: it has ended, all its operations are resolved, and no recovery work is left. */
export const isClosed = async (volume: Volume, incarnation: IncarnationId): Promise<boolean> =>
  (await volume.stat(volume.control(closedName(incarnation)))) !== undefined && !(await isMember(volume, incarnation));

/** When an incarnation other than `own` was last on the volume, by the volume's clock; 0 if none ever was. */
export async function lastSeenMs(volume: Volume, own: IncarnationId): Promise<number> {
  let lastMs = 0;
  for (const member of await membersOf(volume))
    if (member !== own) lastMs = Math.max(lastMs, await beatMs(volume, member));
  // The ctime of `closed/` is the last time at which an incarnation was closed.
  const closed = (await namesIn(volume, "closed")).length > 0 ? await volume.stat(volume.control("closed")) : undefined;
  return Math.max(lastMs, Number((closed?.ctimeNs ?? 0n) / 1_000_000n));
}
