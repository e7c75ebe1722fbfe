import { VolumeFullError } from "../../errors/index.js";
import { Emitter } from "../../model/async/emitter.js";
import { SingleFlight } from "../../model/async/serial.js";
import { joinRoots } from "../store/two-roots.js";
import { threadVolumes } from "../thread/thread.js";
import type { Capacity, Space, Volume } from "../volume.js";
import { ReserveCalls } from "./reserve-calls.js";
import { HEADROOM_BYTES_MAX, largeBytesOf, slotsOf, stepBytesOf } from "./reserve-size.js";
import { afterReserveUse, mayUseReserve, withoutReserve } from "./reserve-use.js";
import { Spares } from "./spares.js";

const NEARLY_FULL = { freeBytes: HEADROOM_BYTES_MAX, inodesFree: 64 };

/** The preallocated space in one root directory: `.safefile`, or a separate history root. */
interface Part {
  readonly space: Space;
  readonly spares: Spares;
  /** Whether this root stores packs. A root without packs does not need the large reserve file. */
  readonly hasPacks: boolean;
}

/**
 * Preallocated space that lets a full volume be emptied (I20), since deletes and compaction must write before they free
 * anything. It consists of *spares*: preallocated files and directories in each root (spares.ts). Only work that is
 * marked as freeing space (reserve-use.ts) may use it. The reserve is in one of three states:
 *
 *     complete   every change may begin
 *     in use     marked work has drawn on it. Other changes are refused, or they would take the released space
 *     short      that work has ended. Each change first waits for an attempt to refill the reserve
 */
export class Reserve {
  /** The volume, wrapped so that marked work falls back to the reserve. */
  readonly volume: Volume;
  /** The most that one step of compaction may write, so that the reserve can hold it. */
  stepBytes = Number.POSITIVE_INFINITY;
  /** Like `stepBytes`, for the tree's file system, which holds the journal. Set only with a separate history root. */
  journalStepBytes = Number.POSITIVE_INFINITY;
  /** Asks its listeners how many bytes the largest compaction step would write now. */
  readonly neededBytes = new Emitter<[], number>();
  private readonly parts: Part[] = [];
  private readonly callsByRoot = new Set<object>();
  /** Whether the reserve may be incomplete, because spares were used or could not be allocated. */
  isShort = false;
  private readonly filling = new SingleFlight();

  private constructor(
    real: Volume,
    private readonly setBytes: number | undefined,
    useless: ReadonlySet<Volume>,
  ) {
    const reserved = (root: Volume, hasPacks: boolean): Volume => {
      const space = setBytes === 0 || useless.has(root) ? undefined : root.space?.();
      if (!space) return root;
      const spares = new Spares(root, space);
      this.parts.push({ space, spares, hasPacks });
      return this.behind(root, spares);
    };
    const { roots } = real;
    this.volume = roots
      ? joinRoots({ ...roots, tree: reserved(roots.tree, false), history: reserved(roots.history, true) })
      : reserved(real, true);
  }

  /** Only computes the sizes. No space is allocated until `fill` is called. */
  static async open(real: Volume, { reserveBytes }: { readonly reserveBytes?: number | undefined }): Promise<Reserve> {
    // By default, keep no reserve on a file system whose renames need free space (btrfs). The reserve would let a
    // change begin on a full volume, but the rename that commits or aborts the change would fail.
    const useless = new Set<Volume>();
    for (const root of real.roots ? [real.roots.tree, real.roots.history] : [real])
      if (reserveBytes === undefined && (await root.space?.().capacity())?.renamesNeedSpace) useless.add(root);
    const reserve = new Reserve(real, reserveBytes, useless);
    for (const { space, hasPacks } of reserve.parts) {
      const stepBytes = reserveBytes ?? stepBytesOf(await space.capacity());
      if (hasPacks) reserve.stepBytes = stepBytes;
      else reserve.journalStepBytes = stepBytes;
    }
    return reserve;
  }

  /** The free space for packs, outside the reserve. */
  async freeBytes(): Promise<number> {
    return (await this.parts.find(({ hasPacks }) => hasPacks)?.space.capacity())?.freeBytes ?? Number.POSITIVE_INFINITY;
  }

  /** The free space for live files and journals, outside the reserve. */
  async treeFreeBytes(): Promise<number> {
    const part = this.parts.find(({ hasPacks }) => !hasPacks || !this.volume.roots);
    return (await part?.space.capacity())?.freeBytes ?? Number.POSITIVE_INFINITY;
  }

  private capacities(): Promise<Capacity[]> {
    return Promise.all(this.parts.map(({ space }) => space.capacity()));
  }

  /**
   * The reserve grows when the volume becomes nearly full. The returned function predicts by how many bytes, given the
   * size of a pack that compaction must then be able to write.
   */
  async growth(): Promise<(packBytes: number) => number> {
    const part = this.parts.find(({ hasPacks }) => hasPacks);
    if (!part) return () => 0;
    const capacity = { ...(await part.space.capacity()), freeBytes: 0 };
    const heldBytes = await part.spares.heldBytes();
    const needed = this.neededBytes.emit();
    return (packBytes) => {
      const slots = slotsOf(capacity, this.setBytes ?? largeBytesOf(capacity, Math.max(packBytes, ...needed)));
      return Math.max(0, slots.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) - heldBytes);
    };
  }

  /** Whether the volume is full, or nearly so. */
  async isNearlyFull(): Promise<boolean> {
    return (await this.capacities()).some(
      (capacity) =>
        this.isShort ||
        capacity.freeBytes < Math.min(this.stepBytes, this.journalStepBytes, NEARLY_FULL.freeBytes) ||
        capacity.inodesFree < NEARLY_FULL.inodesFree,
    );
  }

  /** Allocates missing spares as far as free space allows. Errors other than a full volume are thrown. */
  fill(): Promise<void> {
    // Do not refill while the reserve is in use: that would take back the space that was just released.
    return this.callsByRoot.size > 0 ? Promise.resolve() : this.fillOnce();
  }

  private fillOnce(): Promise<void> {
    return this.filling.run(() => withoutReserve(() => this.fillNow()));
  }

  private async fillNow(): Promise<void> {
    let isShort = false;
    for (const { space, spares, hasPacks } of this.parts) {
      const capacity = await space.capacity();
      if (hasPacks) this.stepBytes = this.setBytes ?? stepBytesOf(capacity);
      const largeBytes = this.setBytes ?? largeBytesOf(capacity, Math.max(0, ...this.neededBytes.emit()));
      const slots = slotsOf(capacity, largeBytes).filter(({ name }) => hasPacks || !name.startsWith("large."));
      if (!(await spares.fill(slots))) isShort = true;
    }
    this.isShort = isShort;
  }

  /**
   * Marks the reserve as possibly incomplete, so that the next change refills it. Call this when a change has found the
   * volume full, because another replica may have used the shared spares.
   */
  doubt(): void {
    this.isShort = this.parts.length > 0;
  }

  /**
   * Admission control for a change that frees no space. Rejects while the reserve is in use. If the reserve is short,
   * it returns a refill for the change to await.
   */
  admission(): Promise<void> | undefined {
    if (this.callsByRoot.size > 0)
      return Promise.reject(
        new VolumeFullError(undefined, "The volume is full, and space is being freed.", {}, "try again"),
      );
    return this.isShort ? this.fill().catch(() => undefined) : undefined;
  }

  private onSpend(): void {
    this.isShort = true;
    const reserveUse = afterReserveUse(this.refill);
    if (reserveUse) this.callsByRoot.add(reserveUse);
  }

  private readonly refill = async (reserveUse: object): Promise<void> => {
    this.callsByRoot.delete(reserveUse);
    // A refill that is already running may have counted the spares before this work used them. So wait for it, and then
    // start another. Errors are ignored here, because the periodic refill reports them.
    await this.filling.underWay?.catch(() => undefined);
    await this.fill().catch(() => undefined);
  };

  /** Refills the reserve as soon as marked work frees space, before another program can take it. */
  private readonly reclaim = async (): Promise<void> => {
    if (!this.isShort) return;
    afterReserveUse(this.refill);
    await this.fillOnce().catch(() => undefined);
  };

  private behind(real: Volume, spares: Spares): Volume {
    const reserveCalls = new ReserveCalls(real, spares, () => this.onSpend(), this.reclaim);
    const calls: Partial<Volume> = {
      create: (name, mode) => (mayUseReserve() ? reserveCalls : real).create(name, mode),
      createWith: (name, content, sync) => (mayUseReserve() ? reserveCalls : real).createWith(name, content, sync),
      openWrite: (name) => (mayUseReserve() ? reserveCalls : real).openWrite(name),
      makeDirectory: (name, mode) => (mayUseReserve() ? reserveCalls : real).makeDirectory(name, mode),
      rename: (from, to) =>
        mayUseReserve() ? reserveCalls.withSpace(to, () => real.rename(from, to)) : real.rename(from, to),
      link: (from, to) =>
        mayUseReserve() ? reserveCalls.withSpace(to, () => real.link(from, to)) : real.link(from, to),
      unlink: (name) => (mayUseReserve() ? real.unlink(name).then(this.reclaim) : real.unlink(name)),
    };
    const volume = Object.assign(Object.create(real) as Volume, calls);
    const onThread = threadVolumes.get(real);
    if (onThread) threadVolumes.set(volume, onThread);
    return volume;
  }
}
