/** What the history has to know of the replicas that share the volume. */
import type { IncarnationId } from "../../model/operation.js";
import { beatMs, isMember, membersOf } from "../../storage/journal/members.js";
import { formatKnownTo } from "../../storage/protocol/incarnation.js";
import { closedName, namesIn } from "../../storage/protocol/names.js";
import type { Volume } from "../../volume/volume.js";

/** Whether all operations of an incarnation are resolved, and no survivor has anything left to do for it. */
export const isClosed = async (volume: Volume, incarnation: IncarnationId): Promise<boolean> =>
  (await volume.stat(volume.control(closedName(incarnation)))) !== undefined && !(await isMember(volume, incarnation));

/** An incarnation that is not closed and may be of a version that does not know `format`. */
export async function olderMember(volume: Volume, format: number, members?: readonly IncarnationId[]) {
  for (const member of members ?? (await membersOf(volume)))
    if ((await formatKnownTo(volume, member)) < format) return member;
  return undefined;
}

/** When an incarnation other than `own` was last on the volume, by the volume's clock; 0 if none ever was. */
export async function lastSeenMs(volume: Volume, own: IncarnationId): Promise<number> {
  let lastMs = 0;
  for (const member of await membersOf(volume))
    if (member !== own) lastMs = Math.max(lastMs, await beatMs(volume, member));
  // The directory changes whenever one is closed.
  const closed = (await namesIn(volume, "closed")).length > 0 ? await volume.stat(volume.control("closed")) : undefined;
  return Math.max(lastMs, Number((closed?.ctimeNs ?? 0n) / 1_000_000n));
}
