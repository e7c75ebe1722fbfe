/**
 * Loaded into a replica (`node --import`). Prints the fast path's count as it grows, since a killed replica cannot be
 * asked.
 */
import { isMainThread } from "node:worker_threads";
import { fastPathCounts } from "../../services/storage/protocol/fast-path/counts.js";

let printed = 0;

function print(): void {
  if (fastPathCounts.onThread === printed) return;
  printed = fastPathCounts.onThread;
  process.stderr.write(`{"onLane":${printed}}\n`);
}

if (isMainThread) setInterval(print, 100).unref();
