import { setTimeout as sleep } from "node:timers/promises";
import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import { thisHost } from "../../volume/process.js";
import type { Volume } from "../../volume/volume.js";
import { MEMBER_DIRECTORIES, statMember } from "../journal/members.js";
import { identityOf } from "../protocol/incarnation.js";

/** The interval at which heartbeats are polled. */
const POLL_MS = 100;

/**
 * The ids of the replica processes that are registered on the volume. Unlike `membersOf`, tolerates missing
 * directories.
 */
export async function membersLeft(volume: Volume): Promise<IncarnationId[]> {
  const names: string[] = [];
  for (const directory of MEMBER_DIRECTORIES) names.push(...((await volume.list(volume.control(directory))) ?? []));
  return names.filter(isIncarnationId);
}

/** Names the process of a replica whose heartbeat changes within `watchMs`, if there is one. */
export async function livingReplica(volume: Volume, watchMs: number): Promise<string | undefined> {
  const host = thisHost(volume.bootId);
  const firstBeats = new Map<IncarnationId, bigint | undefined>();
  for (const id of await membersLeft(volume)) {
    const identity = await identityOf(volume, id);
    // Skip only processes that are certainly dead. A running process does not prove that this volume is in use: the
    // volume may be a copy, while the process serves the original. Only a changing heartbeat proves it.
    if (!identity || !host.isProvenDead(identity)) firstBeats.set(id, (await statMember(volume, id))?.mtimeNs);
  }
  for (const untilMs = performance.now() + watchMs; firstBeats.size > 0 && performance.now() < untilMs; ) {
    await sleep(POLL_MS);
    for (const [id, first] of firstBeats) {
      // `identityOf` opens the heartbeat file, which makes a network file system refresh its cached attributes. So call
      // it before the stat.
      const identity = await identityOf(volume, id);
      if (((await statMember(volume, id))?.mtimeNs ?? first) === first) continue;
      return identity ? `process ${identity.pid} on ${identity.host}` : `replica ${id}`;
    }
  }
  return undefined;
}
