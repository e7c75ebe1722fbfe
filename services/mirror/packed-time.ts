/**
 * With a separate history root, the journals still live on the served tree's file system, and are lost with it. Such a
 * volume therefore compacts them into packs frequently.
 */
import { BarrierHeldError } from "../history/coordination/barrier.js";
import { ExpendableFiles } from "../volume/expendable.js";
import { inHistory } from "../volume/history-root.js";
import { isFull } from "../volume/reserve-use.js";
import { ignoreRefusal, type Volume } from "../volume/volume.js";
import type { MirroredParts } from "./dependencies.js";
import { Shipments } from "./shipments.js";

/** In the history root: the time before which all acknowledged changes are in packs. It may lag. */
export const PACKED_TIME = "packed";

export async function readPackedMs(volume: Volume): Promise<number | undefined> {
  return Number(await volume.readSmall(volume.control(inHistory(volume, PACKED_TIME)))) || undefined;
}

/** Packs all that any replica has acknowledged, and notes the time. */
export async function packUpToNow(parts: MirroredParts, signal: AbortSignal): Promise<void> {
  const { volume, history, incarnation } = parts;
  if (!incarnation.hasEntered) return;
  const timeMs = Date.now();
  try {
    if (!(await new Shipments(parts).present())) await history.settle(signal);
    await history.manifests.durable();
    const files = new ExpendableFiles(volume, inHistory(volume, "."));
    await files.replace(PACKED_TIME, `${timeMs}\n`, `fenced/${incarnation.id}.${PACKED_TIME}`);
  } catch (error) {
    // A stalled barrier, a full volume and refused writes are ignored: compaction reports them if they persist.
    if (!(error instanceof BarrierHeldError) && !isFull(error)) ignoreRefusal(error);
  }
}
