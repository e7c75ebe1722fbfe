import { eachOf } from "../../model/async/each.js";
import { SingleFlight } from "../../model/async/serial.js";
import type { PathHash } from "../../model/paths/path.js";

/** Beyond this many paths, an operation releases its batons before it answers. That bounds the work at shutdown. */
const PATHS_MAX = 256;
const PARALLEL = 16;
const RETRY_MS = 1_000;

/**
 * Operations that are published and answered, and still release their batons (per-path ownership records). On a network
 * volume that spares the caller a round trip or two. It is safe for the reason that `KeptBatons` gives.
 */
export class LateReleases {
  /** For each path, a function that waits for the release, or repeats one that has failed. */
  private readonly pending = new Map<PathHash, () => Promise<void>>();

  /** Starts the idempotent `release`, and repeats it until it succeeds. False if the caller must run it itself. */
  begin(hashes: readonly PathHash[], release: () => Promise<void>): boolean {
    const { pending } = this;
    if (pending.size + hashes.length > PATHS_MAX || hashes.some((hash) => pending.has(hash))) return false;
    const flight = new SingleFlight();
    let isDone = false;
    const run = () =>
      flight.run(async () => {
        if (isDone) return;
        await release();
        isDone = true;
        for (const hash of hashes) pending.delete(hash);
      });
    const persist = (): void => void run().catch(() => setTimeout(persist, RETRY_MS).unref());
    for (const hash of hashes) pending.set(hash, run);
    persist();
    return true;
  }

  /** Waits for a path's release, if one is pending. After a failure the caller finds the baton taken, and resolves it. */
  at(hash: PathHash): Promise<void> | undefined {
    const run = this.pending.get(hash);
    return run?.().catch(() => undefined);
  }

  /** Completes all releases that have begun, or throws. */
  all(): Promise<void> {
    return eachOf(new Set(this.pending.values()), PARALLEL, (run) => run());
  }
}
