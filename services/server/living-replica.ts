import { setTimeout as sleep } from "node:timers/promises";
import type { IncarnationId } from "../model/operation.js";
import { membersOf, statMember } from "../storage/journal/members.js";
import { identityOf } from "../storage/protocol/incarnation.js";
import { type ProcessIdentity, thisHost } from "../volume/process.js";
import type { Volume } from "../volume/volume.js";

/** For how many heartbeats a replica is watched. */
const BEATS = 2;

/** A replica that serves the volume now, if there is one. */
export async function livingReplica(volume: Volume, heartbeatMs: number): Promise<ProcessIdentity | undefined> {
  const host = thisHost(volume.bootId);
  const ifLiving = async (id: IncarnationId): Promise<ProcessIdentity | undefined> => {
    const identity = await identityOf(volume, id);
    if (!identity || host.isProvenDead(identity)) return undefined;
    // Only a heartbeat counts: on a copy of a volume, the process is alive and serves the original.
    const lastBeat = async () => (await statMember(volume, id))?.mtimeNs;
    const before = await lastBeat();
    await sleep(BEATS * heartbeatMs);
    // Opening the file makes a network file system ask its server again.
    await identityOf(volume, id);
    return ((await lastBeat()) ?? before) === before ? undefined : identity;
  };
  const ids = await membersOf(volume);
  return (await Promise.all(ids.map(ifLiving))).find((identity) => identity !== undefined);
}
