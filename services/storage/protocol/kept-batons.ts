import { eachOf } from "../../model/async/each.js";
import type { PathHash } from "../../model/paths/path.js";
import type { VolumeKind } from "../../volume/kind.js";
import type { Baton } from "./baton.js";
import { LateReleases } from "./late-releases.js";

/** The maximum number of entries in `KeptBatons`. It bounds the work at shutdown, when all of them must be released. */
const KEPT_MAX: Record<VolumeKind, number> = { local: 4_096, network: 256 };
const PARALLEL = 16;

interface Kept {
  readonly baton: Baton;
  readonly onMoved: () => void;
  timer?: NodeJS.Timeout;
}

/**
 * Batons (per-path ownership records) whose release this replica has deferred after a commit. The path's next change
 * releases and retakes the baton by a single rename, so it needs two renames in total, including the commit, instead of
 * three.
 *
 * This is safe. To another replica, the operation that owns the baton merely looks slow: that replica finds it
 * committed, and takes the baton over. No journal checkpoint passes the operation's record until the baton has been
 * renamed. So after a crash, recovery finds the record and releases the baton (I1).
 */
export class KeptBatons {
  private readonly kept = new Map<PathHash, Kept>();
  readonly late = new LateReleases();

  constructor(
    private readonly move: (seen: Baton, next: Baton) => Promise<boolean>,
    private readonly keepMs: number,
    private readonly kind: VolumeKind,
  ) {}

  /**
   * Whether keeping a baton is worthwhile: the limit is not reached, and a path that changes every `periodMs` will
   * change again within `keepMs`.
   */
  isWorthKeeping(periodMs = 0): boolean {
    return Math.abs(periodMs) < this.keepMs && this.kept.size < KEPT_MAX[this.kind];
  }

  /**
   * Defers the release of a committed operation's baton. `onMoved` is called once the baton has been released or taken
   * over. Returns false if the baton is not kept, so that the operation must release it now.
   */
  keep(baton: Baton, onMoved: () => void): boolean {
    if (!this.isWorthKeeping() || this.kept.has(baton.hash)) return false;
    const kept = { baton, onMoved };
    this.kept.set(baton.hash, kept);
    this.passOnLater(kept);
    return true;
  }

  get(hash: PathHash): Baton | undefined {
    return this.kept.get(hash)?.baton;
  }

  /** Stops tracking `seen` after a rename of it has succeeded, or has lost to another replica. */
  moved(seen: Baton): void {
    const kept = this.kept.get(seen.hash);
    if (kept?.baton === seen) this.forget(kept);
  }

  /** Stops tracking a kept baton when one with a higher epoch is seen. */
  overtake({ hash, epoch }: Baton): void {
    const kept = this.kept.get(hash);
    if (kept && kept.baton.epoch < epoch) this.forget(kept);
  }

  async passOn(hash: PathHash): Promise<void> {
    const baton = this.get(hash);
    if (baton) await this.move(baton, { ...baton, last: baton.owner });
  }

  /**
   * Releases all kept batons. At shutdown, this must succeed before the replica marks itself as closed on the volume.
   * Other replicas assume that a closed replica has released the batons of all its committed operations. If a baton
   * were still kept, they would wrongly conclude that the operation that owns it never committed.
   */
  async passAllOn(): Promise<void> {
    await this.late.all();
    await eachOf([...this.kept.keys()], PARALLEL, (hash) => this.passOn(hash));
  }

  private passOnLater(kept: Kept): void {
    const { hash } = kept.baton;
    if (this.kept.get(hash) !== kept) return;
    kept.timer = setTimeout(() => this.passOn(hash).catch(() => this.passOnLater(kept)), this.keepMs);
    kept.timer.unref();
  }

  private forget(kept: Kept): void {
    if (this.kept.get(kept.baton.hash) !== kept) return;
    this.kept.delete(kept.baton.hash);
    clearTimeout(kept.timer);
    kept.onMoved();
  }
}
