/**
 * Recreates a lost baton of format 2 during a repair. A baton is a path's ownership file. Its name has an epoch (a
 * fencing token), the owning operation and the last committed operation. It is "finished" if both operations are the
 * same.
 */
import { NO_OPERATION, type OperationId } from "../model/operation.js";
import { type FilePath, pathHash } from "../model/paths/path.js";
import { type Baton, batonDirectory, batonName, shardOf } from "../storage/protocol/baton.js";
import { makeDirectories } from "../storage/recovery/directories.js";
import { EPOCH_MARGIN } from "../storage/recovery/lost-batons.js";
import type { Volume } from "../volume/volume.js";
import { Format2Batons } from "./format-2-batons.js";

type Change = { readonly epoch: number; readonly operation: OperationId };

/** The records that the repair has found. */
interface Records {
  readonly packs: { readonly paths: ReadonlyMap<FilePath, { readonly head?: Change | undefined }> };
  unpackedOf(path: FilePath): (Change & { readonly baseOperation: OperationId })[];
  epochOf(path: FilePath): number;
  isAborted(operation: OperationId): boolean;
}

type IsClosed = (baton: Baton) => boolean;

export async function remakeOldBaton(volume: Volume, records: Records, path: FilePath, isClosed: IsClosed) {
  const baton = batonOf(records, path, isClosed);
  await makeDirectories(volume, [shardOf(baton.hash), batonDirectory(baton)]);
  await volume.createWith(volume.control(batonName(baton)), "repaired", false);
  await new Format2Batons(volume).keepBorn(baton.hash);
}

/**
 * Reconstructs the baton from the path's record with the highest epoch. If the outcome of that record is unknown, the
 * baton is left unfinished, and the path's next writer resolves it.
 */
function batonOf(records: Records, path: FilePath, isClosed: IsClosed): Baton {
  const location = { hash: pathHash(path), isFormat2: true } as const;
  const packed = records.packs.paths.get(path)?.head;
  const [newest] = records.unpackedOf(path).sort((left, right) => right.epoch - left.epoch);
  const finished = (last = NO_OPERATION): Baton => {
    return { ...location, epoch: records.epochOf(path) + EPOCH_MARGIN, owner: last, last };
  };
  if (!newest || newest.epoch <= (packed?.epoch ?? 0)) return finished(packed?.operation);
  if (records.isAborted(newest.operation)) return finished(newest.baseOperation);
  // A finished baton gets EPOCH_MARGIN added, to exceed any epoch that the lost baton may have had. An unfinished one
  // must have the record's exact epoch. Crash recovery would take a higher epoch as proof that this operation had lost
  // the baton and was aborted.
  const open = { ...location, epoch: newest.epoch, owner: newest.operation, last: newest.baseOperation };
  return isClosed(open) ? finished(newest.operation) : open;
}
