/**
 * Issues fencing tokens for locks. A path's token is the epoch in its baton, the file that records which operation owns
 * the path. Raising the epoch first aborts or completes any operation in progress on the path.
 */
import { LRUCache } from "lru-cache";
import { allOf } from "../../model/async/each.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import type { OperationId } from "../../model/operation.js";
import { type FilePath, type PathHash, pathHash } from "../../model/paths/path.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { type Baton, batonDirectory, isFinished, newestBaton, shardOf } from "./baton.js";
import type { Batons, Hint } from "./batons.js";
import { clockEpoch } from "./clock-epoch.js";
import { passedBack } from "./owned-batons.js";
import type { Resolution, Resolver } from "./resolver.js";
import { isStaged } from "./staging.js";
import type { Takeover } from "./takeover.js";

/** The most directories that are fsynced one by one. Beyond that, the whole file system is synced once. */
const DIRECTORIES_MAX = 16;
const DURABLE_MAX = 10_000;

/** The result of raising the epochs in the batons (ownership records) of a lock's paths. */
export interface Raised {
  /** The new epoch of each path, in the order given. */
  readonly tokens: readonly number[];
  /** The operations that were unfinished on these paths, and what became of each. */
  readonly stopped: ReadonlyMap<OperationId, Resolution>;
}

/** Raises the epochs of paths, which are the fencing tokens, and resolves the operations in progress there. */
export class Fence {
  /**
   * Paths whose baton directory is known to be durable, so that its parent directories need no further fsync. That
   * knowledge ends when compaction removes idle baton directories. Before it does so, compaction increments a counter
   * in the manifest, `barrier`. So each entry stores the counter's value, and is valid only while that is unchanged.
   */
  private readonly durable = new LRUCache<PathHash, number>(entriesAtMost(DURABLE_MAX));

  constructor(
    private readonly volume: Volume,
    private readonly batons: Pick<Batons, "gate" | "cold" | "move" | "guess" | "takeSeen">,
    private readonly takeover: Takeover,
    private readonly resolver: Resolver,
    private readonly nextOperation: () => OperationId,
    private readonly hintOf: (path: FilePath) => ReturnType<Hint>,
  ) {}

  /**
   * Raises all paths to the same epoch. The new lock holder's token then exceeds every token that was issued earlier
   * for any of these paths. The batons ensure that whatever the clock says, and the clock does if the batons went back.
   * `onKnown` gets the token before it is durable.
   */
  async raiseTogether(paths: readonly (FilePath | "")[], onKnown?: (token: number) => void): Promise<number> {
    const { tokens } = await this.raise(paths, clockEpoch(), onKnown);
    const highest = Math.max(...tokens);
    const lower = paths.filter((_, at) => tokens[at] !== highest);
    if (lower.length > 0) await this.raise(lower, highest - 1);
    return highest;
  }

  /**
   * Raises the epoch of each path. The new epochs are durable on return, so no token is issued twice even after a
   * crash.
   */
  async raise(paths: readonly (FilePath | "")[], aboveEpoch = 0, onKnown?: (highest: number) => void): Promise<Raised> {
    using _pass = await this.batons.gate.enter();
    const { barrier } = this.batons.cold;
    const stopped = new Map<OperationId, Resolution>();
    const raised: Baton[] = [];
    for (const path of paths) raised.push(await this.raiseOne(path as FilePath, aboveEpoch, stopped));
    const tokens = raised.map(({ epoch }) => epoch);
    onKnown?.(tokens.reduce((one, other) => Math.max(one, other), 0));
    const directories = new Set<string>();
    for (const baton of raised) {
      if (this.durable.get(baton.hash) !== barrier) directories.add("batons").add(shardOf(baton.hash));
      directories.add(batonDirectory(baton));
    }
    if (directories.size > DIRECTORIES_MAX || !(await this.syncEach(directories))) await this.volume.syncAll();
    for (const { hash } of raised) this.durable.set(hash, barrier);
    return { tokens, stopped };
  }

  /**
   * Fsyncs the directories; false if one is gone. That happens if this replica was declared dead and compaction has
   * removed its batons. The tokens are still not reused, because compaction records a lower bound for the epochs of new
   * batons.
   */
  private async syncEach(directories: Iterable<string>): Promise<boolean> {
    const sync = (name: string) => succeeded(this.volume.syncDirectory(this.volume.control(name)), ["ENOENT"]);
    return (await allOf([...directories].map(sync))).every(Boolean);
  }

  /**
   * Stops `operation` durably, or publishes it as far as the file system allows if it has committed. No other operation
   * is disturbed. `hash` is that of a path which it changes. Returns the outcome; undefined if it was not under way.
   */
  async stop(operation: OperationId, hash: PathHash): Promise<Resolution | undefined> {
    const { volume, resolver, batons } = this;
    const location = { hash };
    const directory = batonDirectory(location);
    // The baton is read first: if the operation owns it, it was staged before, and so the fence cannot come too early.
    const seen = newestBaton(location, (await volume.list(volume.control(directory))) ?? []);
    const owned = seen?.owner === operation && !isFinished(seen) ? seen : undefined;
    const wasUnderWay = owned !== undefined || (await isStaged(volume, operation));
    const resolution = await resolver.fence(operation);
    if (resolution === "COMMITTED") await resolver.publishAll(operation);
    if (resolution === "STOPPED") {
      // The operation may have a record and no abort. After a power cut, only the baton keeps a replay from redoing it.
      if (owned) await batons.move(owned, passedBack(owned));
      await this.syncEach(["batons", shardOf(hash), directory]);
    }
    return wasUnderWay ? resolution : undefined;
  }

  private async raiseOne(path: FilePath, aboveEpoch: number, stopped: Map<OperationId, Resolution>): Promise<Baton> {
    const guess = this.batons.guess(pathHash(path));
    const guessed = guess && isFinished(guess) && (await this.batons.takeSeen(guess, { ...guess, aboveEpoch }));
    if (guessed) return guessed;
    return await this.takeover.take(path, {
      hint: () => this.hintOf(path),
      aboveEpoch,
      maker: this.nextOperation,
      // Only the epoch is to change, so leave the path free: a baton is free when its owner equals its last committed
      // operation. The epoch is part of the baton's file name, so a rename by an earlier owner now fails.
      ownerAfter: (last) => last,
      meet: async (seen) => {
        if (!isFinished(seen)) stopped.set(seen.owner, await this.resolver.resolve(seen.owner, path));
        return false;
      },
    });
  }
}
