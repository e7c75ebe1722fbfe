import { LRUCache } from "lru-cache";
import { entriesAtMost } from "../../model/cache-limit.js";
import type { FilePath } from "../../model/paths/path.js";

/** For this many times `leaseKeepMs` a conflict is remembered. After that, keeping the lease is tried again. */
const MEMORY_KEEPS = 60;
const PATHS_MAX = 4_096;

/**
 * The paths that other replicas keep asking for. To get a kept lease back takes them three round trips to the lock
 * servers in place of one, so the lease of such a path is not kept. A single conflict, as when a caller moves to another
 * replica, does not count.
 */
export class SharedPaths {
  private readonly conflicts = new LRUCache<FilePath, { untilMs: number; isRepeated: boolean }>(
    entriesAtMost(PATHS_MAX),
  );

  constructor(private readonly keepMs: number) {}

  /** Notes that this replica has waited for another one's lease on `path`, or the other way round. */
  note(path: FilePath): void {
    const nowMs = performance.now();
    const isRepeated = nowMs < (this.conflicts.get(path)?.untilMs ?? 0);
    this.conflicts.set(path, { untilMs: nowMs + MEMORY_KEEPS * this.keepMs, isRepeated });
  }

  has(path: FilePath): boolean {
    const last = this.conflicts.get(path);
    return last?.isRepeated === true && performance.now() < last.untilMs;
  }
}
