import { LockTimeoutError } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import { type FilePath, treesAbove } from "../../model/paths/path.js";
import { firstIndex } from "../../model/search.js";
import { ignoreNotPlain, unless, type Volume } from "../../volume/volume.js";
import type { LockEntry } from "../leases/entry.js";
import { pathTarget } from "../leases/target.js";
import { lockInTheWay } from "../leases/wait-ends.js";

const PEEKS_PARALLEL = 16;
/** With these errors, a listing of the tree does not yield the path either. */
const UNLISTED = ["ENOENT", "ENOTDIR", "ENAMETOOLONG", "EACCES"];

/** The deletion, move or copy of a file or directory. */
export interface WholeChange {
  readonly action: "delete" | "move" | "copy";
  readonly path: FilePath;
  readonly target?: FilePath | undefined;
}

/** A change needs `path`, which a client has locked. `leasePassingLocks` waits for the lock when it sees this error. */
export class PathLockedError extends LockTimeoutError {
  constructor(
    readonly path: FilePath,
    readonly lock: LockEntry,
    readonly use: "change" | "check",
  ) {
    super({ path, waitedMs: 0, ...lockInTheWay(lock, [pathTarget(path)]) });
  }
}

/** The client locks that were held inside a lease when it was granted. The lease gives no right to their paths. */
export class PassedLocks {
  private readonly byPath = new Map<FilePath | "", LockEntry>();
  private readonly byTree = new Map<string, LockEntry>();
  private readonly sorted: readonly string[];

  constructor(
    private readonly volume: Volume,
    locks: readonly LockEntry[],
  ) {
    for (const lock of locks)
      for (const { path, scope } of lock.targets) {
        this.byPath.set(path, lock);
        if (scope === "subtree") this.byTree.set(path, lock);
      }
    this.sorted = [...this.byPath.keys()].sort();
  }

  /** Throws PathLockedError if a lock covers `path`. */
  assertFree(path: FilePath, use: PathLockedError["use"] = "change"): void {
    let lock = this.byPath.get(path);
    if (this.byTree.size > 0) for (const tree of treesAbove(path)) lock ??= this.byTree.get(tree);
    if (lock) throw new PathLockedError(path, lock, use);
  }

  /** As `assertFree` for all that `whole` would change. It looks up the locked names, so it need not walk the tree. */
  async assertWholeFree({ action, path: source, target }: WholeChange): Promise<void> {
    for (const top of [action === "copy" ? undefined : source, target]) {
      if (top === undefined) continue;
      this.assertFree(top);
      await eachOf(this.lockedBelow(top), PEEKS_PARALLEL, async (path) => {
        const origin = `${source}${path.slice(top.length)}` as FilePath;
        if (await unless(UNLISTED, this.volume.peek(origin)).catch(ignoreNotPlain)) this.assertFree(path);
      });
    }
  }

  private lockedBelow(top: FilePath): FilePath[] {
    const { sorted } = this;
    const from = (text: string) => firstIndex(sorted.length, (at) => sorted[at]! >= text);
    // "0" is the character after "/".
    return sorted.slice(from(`${top}/`), from(`${top}0`)) as FilePath[];
  }
}
