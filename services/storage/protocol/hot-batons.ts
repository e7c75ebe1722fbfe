import { LRUCache } from "lru-cache";
import { asHint } from "../../model/async/hint.js";
import { coalesced } from "../../model/async/serial.js";
import { pause } from "../../model/async/waiting.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import type { FilePath, PathHash } from "../../model/paths/path.js";
import { unless, type Volume } from "../../volume/volume.js";
import type { ColdHead } from "./baton.js";
import { type Baton, coldBaton, type Hint, isPathHash, newestBaton } from "./baton.js";
import { BatonFiles, type Claiming } from "./baton-files.js";
import type { ColdPaths } from "./cold-paths.js";

/** The bounds of the random pause after a cancelled birth. It doubles each time, until one competitor gets through. */
const BACKOFF_MS = 10;
const BACKOFF_MS_MAX = 1_000;
const CONTENDED_MAX = 1_000;

/**
 * The layout of batons (per-path ownership records). Only a hot (recently changed) path has a baton, in a
 * directory of its own. A cold path's state is read from the packs of compacted history, which the manifest lists. A
 * writer turns a cold path hot by creating a placeholder file and renaming it to a baton.
 */
export class HotBatons {
  private readonly files: BatonFiles;
  /** Reloads the manifest for a reader. On a network volume, the many probes of a listing share that request. */
  private readonly refresh: () => Promise<unknown>;
  private blanks = 0;
  /** The last bound of that pause, for the paths whose birth is contended. */
  private readonly backoffsMs = new LRUCache<PathHash, number>(entriesAtMost(CONTENDED_MAX));

  constructor(
    private readonly volume: Volume,
    private readonly cold: ColdPaths,
    private readonly repairLost: (path: FilePath, operation: OperationId) => Promise<unknown>,
  ) {
    this.files = new BatonFiles(volume);
    const refresh = () => cold.refresh();
    this.refresh = volume.kind === "network" ? coalesced(refresh) : refresh;
  }

  async take(hash: PathHash, maker: () => OperationId, claim: Claiming, path: FilePath, hint?: Hint) {
    const warming = {
      // The placeholder's unique id. The counter starts at 1, because fast-path/enter.ts uses 0.
      blankId: () => `${maker()}.${++this.blanks}` as const,
      headNow: async () => {
        const head = await this.cold.headForWriter(path);
        // If the path's baton was lost, the repair recreates it by renaming the placeholder. The rename of the same
        // placeholder in `files.take` then fails, so the outdated `head` is never used, and the caller retries.
        await this.repairIfLost(path, head.last, hint);
        return head;
      },
      onCancelled: () => this.backOff(hash),
    };
    const taken = await this.files.take(hash, warming, claim);
    if (taken) this.backoffsMs.delete(hash);
    return taken;
  }

  /** Without a pause, two writers that both believe that they hold the lease could cancel each other for ever. */
  private async backOff(hash: PathHash): Promise<void> {
    const boundMs = Math.min(BACKOFF_MS_MAX, 2 * (this.backoffsMs.get(hash) ?? BACKOFF_MS));
    this.backoffsMs.set(hash, boundMs);
    await pause(Math.ceil(Math.random() * boundMs));
  }

  async probe(hash: PathHash, path: FilePath, hint?: Hint): Promise<Baton | undefined> {
    const baton = await this.files.probe(hash);
    if (baton) return baton;
    // The path has no baton, so reload the manifest. Compaction adds a path's newest revision to the manifest before it
    // removes the baton. So a manifest that is read now has that revision, while the cached one may not.
    await this.refresh();
    const cold = coldOf(hash, await this.cold.headOf(path));
    return (await this.repairIfLost(path, cold?.last ?? NO_OPERATION, hint)) ? await this.probe(hash, path) : cold;
  }

  /** See `Batons.inLists`. */
  async inLists(
    paths: readonly FilePath[],
    locations: readonly { readonly hash: PathHash }[],
    lists: readonly (readonly string[] | undefined)[],
    onCold?: (at: number, head: ColdHead) => void,
  ): Promise<(Baton | "none" | undefined)[]> {
    const batons: (Baton | "none" | undefined)[] = locations.map(({ hash }, at) =>
      lists[at]?.length ? newestBaton({ hash }, lists[at]) : undefined,
    );
    const cold = [...batons.keys()].filter((at) => lists[at] && !batons[at]);
    const heads = cold.length > 0 ? await asHint(this.cold.headsOf(cold.map((at) => paths[at]!))) : [];
    for (const [index, at] of heads ? cold.entries() : []) {
      batons[at] = coldOf(locations[at]!.hash, heads![index]!) ?? "none";
      onCold?.(at, heads![index]!);
    }
    return batons;
  }

  async *below(shard: string): AsyncGenerator<Baton> {
    const list = async (name: string) => (await unless(["ENOTDIR"], this.volume.list(this.volume.control(name)))) ?? [];
    for (const hash of (await list(shard)).filter(isPathHash)) {
      const baton = newestBaton({ hash }, await list(`${shard}/${hash}`));
      if (baton) yield baton;
    }
  }

  /**
   * Tries to repair a path without a baton if `hint` names an operation other than `head`, the newest packed one. That
   * suggests a lost baton, since a baton is removed only when all changes of its path are packed. Returns whether a
   * repair was tried.
   */
  private async repairIfLost(path: FilePath, head: OperationId, hint: Hint | undefined): Promise<boolean> {
    const hinted = await hint?.();
    if (!hinted || hinted === head || hinted === NO_OPERATION) return false;
    await this.repairLost(path, hinted);
    return true;
  }
}

const coldOf = (hash: PathHash, head: ColdHead): Baton | undefined =>
  head.last === NO_OPERATION ? undefined : coldBaton(hash, head);
