/** Reads back and hashes a large staged file, on a worker thread of the bulk writer (filler.ts). */
import { createHash } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ChunkLister } from "../../model/chunk-list.js";
import { packStat } from "../stat.js";
import { readAtSync, statOfSync } from "../thread/sync-calls.js";
import type { Answered, PackedMade, ReadBackStep } from "./job.js";

/**
 * The read buffer, with space for four content-defined chunks of the largest size. All jobs of this thread share the
 * buffer, so a job must not rely on its bytes after an `await`.
 */
const window = Buffer.allocUnsafeSlow(1024 * 1024);

/** Hashes the file, and lists its chunks if asked to. It yields after each read, so that other jobs can run. */
export async function readBackFile({
  fd,
  sizeBytes,
  listsChunks,
  cancelled,
}: ReadBackStep): Promise<Answered<PackedMade>> {
  const digest = createHash("sha256");
  const lister = listsChunks ? new ChunkLister(sizeBytes) : undefined;
  for (let position = 0; Atomics.load(cancelled, 0) === 0; await nextTurn()) {
    const bytes = readAtSync(fd, Math.min(window.length, sizeBytes - position), position, window);
    const isEnd = bytes.length < window.length;
    const taken = lister?.add(bytes, isEnd) ?? bytes;
    digest.update(taken);
    position += taken.length;
    if (isEnd) return { answers: [[packStat(statOfSync(fd)), digest.digest("binary"), lister?.end()]] };
  }
  return { answers: [undefined] };
}
