import { eachOf } from "../../model/each.js";
import type { PathHash } from "../../model/path.js";
import type { VolumeKind } from "../../volume/kind.js";
import type { Baton } from "./baton.js";

/** A replica that drains has to pass all of them on. */
const KEPT_MAX: Record<VolumeKind, number> = { local: 4_096, network: 256 };
const PARALLEL = 16;

interface Kept {
  readonly baton: Baton;
  readonly onMoved: () => void;
  timer?: NodeJS.Timeout;
}

/**
 * Batons that committed operations of this replica have not passed on yet. The next change of such a path passes the
 * baton on and takes it by the same rename, which saves a third of its renames.
 *
 * To other replicas the owner looks slow: they resolve it, and find it committed. The owner counts as open until its
 * baton has moved, so no checkpoint covers it, and a survivor passes the baton on (I1).
 */
export class KeptBatons {
  private readonly kept = new Map<PathHash, Kept>();

  constructor(
    private readonly move: (seen: Baton, next: Baton) => Promise<boolean>,
    private readonly keepMs: number,
    private readonly kind: VolumeKind,
  ) {}

  /** Whether there is room for the baton of a path that changes every `periodMs`, and its next change would find it. */
  pays(periodMs = 0): boolean {
    return Math.abs(periodMs) < this.keepMs && this.kept.size < KEPT_MAX[this.kind];
  }

  /** Keeps the baton of an operation that is published. False when the operation has to pass it on itself. */
  keep(baton: Baton, onMoved: () => void): boolean {
    if (!this.pays() || this.kept.has(baton.hash)) return false;
    const kept = { baton, onMoved };
    this.kept.set(baton.hash, kept);
    this.passOnLater(kept);
    return true;
  }

  get(hash: PathHash): Baton | undefined {
    return this.kept.get(hash)?.baton;
  }

  /** A kept baton has moved when a rename of it has succeeded, or has found that another replica was first. */
  moved(seen: Baton): void {
    const kept = this.kept.get(seen.hash);
    if (kept?.baton === seen) this.forget(kept);
  }

  /** A kept baton has moved when a later one is seen. */
  overtake({ hash, epoch }: Baton): void {
    const kept = this.kept.get(hash);
    if (kept && kept.baton.epoch < epoch) this.forget(kept);
  }

  async passOn(hash: PathHash): Promise<void> {
    const baton = this.get(hash);
    if (baton) await this.move(baton, { ...baton, last: baton.owner });
  }

  /** Must succeed before the incarnation is closed: from then on an unfinished owner counts as not committed. */
  passAllOn(): Promise<void> {
    return eachOf([...this.kept.keys()], PARALLEL, (hash) => this.passOn(hash));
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
