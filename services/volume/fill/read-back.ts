/** Reads back a large staged file, on a thread of the filler. */
import { createHash } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ChunkLister } from "../../model/chunk-list.js";
import { packStat } from "../stat.js";
import { readAtSync, statOfSync } from "../sync-calls.js";
import type { Answered, PackedMade, ReadBackStep } from "./job.js";

/** Holds four of the largest chunks. All jobs of the thread share it, so none keeps its bytes across an `await`. */
const window = Buffer.allocUnsafeSlow(1024 * 1024);

/** The other jobs of the thread get a turn after each window. */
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
    if (isEnd) return { answers: [[packStat(statOfSync(fd)), digest.digest("binary"), undefined, lister?.end()]] };
  }
  return { answers: [] };
}
