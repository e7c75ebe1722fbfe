/**
 * A volume can keep its packs on a second file system, the history root. The journals still lie beside the live files,
 * and would be lost with them. Such a volume therefore compacts its journals into packs frequently.
 */
import { ExpendableFiles } from "../volume/expendable.js";
import { inHistory } from "../volume/store/history-root.js";
import { ignoreRefusal, type Volume } from "../volume/volume.js";
import type { MirroredParts } from "./dependencies.js";
import { Shipments } from "./shipments.js";

/** The name of a file in the history root. It stores a time before which all acknowledged changes are in packs. */
export const PACKED_TIME = "packed";

export async function readPackedMs(volume: Volume): Promise<number | undefined> {
  return Number(await volume.readSmall(volume.control(inHistory(volume, PACKED_TIME)))) || undefined;
}

/** Compacts all changes that any replica has acknowledged so far, and stores the time in the file PACKED_TIME. */
export async function packUpToNow(parts: MirroredParts, signal?: AbortSignal): Promise<void> {
  const { volume, history, incarnation } = parts;
  const timeMs = Date.now();
  if (!(await new Shipments(parts).present())) await history.settle(signal);
  await history.manifests.durable();
  const files = new ExpendableFiles(volume, inHistory(volume, "."));
  // An earlier time stays true, so a full disk may keep it.
  await files.replace(PACKED_TIME, `${timeMs}\n`, `fenced/${incarnation.id}.${PACKED_TIME}`).catch(ignoreRefusal);
}
