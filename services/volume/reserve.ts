import { VolumeFullError } from "../errors/index.js";
import { Emitter } from "../model/emitter.js";
import { SingleFlight } from "../model/serial.js";
import { largeBytesOf, slotsOf, stepBytesOf } from "./reserve-size.js";
import { Spares } from "./spares.js";
import { Spender } from "./spender.js";
import { afterSpending, isSpending, withoutReserve } from "./spending.js";
import { threadVolumes } from "./thread.js";
import type { Space, Volume } from "./volume.js";

const PRESSED = { freeBytes: 64 * 1024 * 1024, inodesFree: 64 };

/**
 * Room that is kept for emptying a full volume (I20).
 *
 *     whole      every change may begin
 *     spending   marked work (spending.ts) has taken some of it: other changes are refused, or they would take its room
 *     short      that work has ended: each change first lets the reserve take what is free
 */
export class Reserve {
  /** The volume with the reserve behind the calls of marked work. */
  readonly volume: Volume;
  /** The most that one step of compaction may write, so that the reserve can hold it. */
  stepBytes = Number.POSITIVE_INFINITY;
  /** Asks what the largest step would write at present. */
  readonly neededBytes = new Emitter<[], number>();
  private readonly parts: { readonly space: Space; readonly spares: Spares } | undefined;
  private readonly spenders = new Set<object>();
  /** Whether a spare may be missing. */
  isShort = false;
  private readonly filling = new SingleFlight();

  private constructor(
    real: Volume,
    private readonly setBytes: number | undefined,
  ) {
    const space = setBytes === 0 ? undefined : real.space?.();
    this.parts = space && { space, spares: new Spares(real, space) };
    this.volume = this.parts ? this.behind(real, this.parts.spares) : real;
  }

  /** Makes nothing on the volume: `fill` does. */
  static async open(real: Volume, { reserveBytes }: { readonly reserveBytes?: number | undefined }): Promise<Reserve> {
    // There a reserve would let a change begin that can then be neither committed nor stopped.
    const isUseless = reserveBytes === undefined && (await real.space?.().room())?.renamesNeedRoom === true;
    const reserve = new Reserve(real, isUseless ? 0 : reserveBytes);
    if (reserve.parts) reserve.stepBytes = reserveBytes ?? stepBytesOf(await reserve.parts.space.room());
    return reserve;
  }

  /** The room outside the reserve. */
  async freeBytes(): Promise<number> {
    return (await this.parts?.space.room())?.freeBytes ?? Number.POSITIVE_INFINITY;
  }

  /** Tells how much more the reserve will take once the volume is nearly full, and has a pack of `packBytes`. */
  async growth(): Promise<(packBytes: number) => number> {
    if (!this.parts) return () => 0;
    const room = { ...(await this.parts.space.room()), freeBytes: 0 };
    const heldBytes = await this.parts.spares.heldBytes();
    const needed = this.neededBytes.emit();
    return (packBytes) => {
      const slots = slotsOf(room, this.setBytes ?? largeBytesOf(room, Math.max(packBytes, ...needed)));
      return Math.max(0, slots.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) - heldBytes);
    };
  }

  /** Whether the volume is full, or nearly so. */
  async isPressed(): Promise<boolean> {
    const room = await this.parts?.space.room();
    if (!room) return false;
    return (
      this.isShort ||
      room.freeBytes < Math.min(this.stepBytes, PRESSED.freeBytes) ||
      room.inodesFree < PRESSED.inodesFree
    );
  }

  /** Takes what the reserve lacks, as far as there is room. Throws other errors of the volume. */
  fill(): Promise<void> {
    // It would take back what was released for the work under way.
    return this.spenders.size > 0 ? Promise.resolve() : this.fillOnce();
  }

  private fillOnce(): Promise<void> {
    return this.filling.run(() => withoutReserve(() => this.fillNow()));
  }

  private async fillNow(): Promise<void> {
    if (!this.parts) return;
    const room = await this.parts.space.room();
    this.stepBytes = this.setBytes ?? stepBytesOf(room);
    const slots = slotsOf(room, this.setBytes ?? largeBytesOf(room, Math.max(0, ...this.neededBytes.emit())));
    this.isShort = !(await this.parts.spares.fill(slots));
  }

  /** Call this when a change found the volume full: another replica may be spending. */
  doubt(): void {
    this.isShort = this.parts !== undefined;
  }

  /** What a change that frees nothing has to wait for; undefined for nothing. Rejects while the reserve is in use. */
  admission(): Promise<void> | undefined {
    if (this.spenders.size > 0)
      return Promise.reject(
        new VolumeFullError(undefined, "The volume is full, and space is being freed.", {}, "try again"),
      );
    return this.isShort ? this.fill().catch(() => undefined) : undefined;
  }

  private onSpend(): void {
    this.isShort = true;
    const spending = afterSpending(this.refill);
    if (spending) this.spenders.add(spending);
  }

  private readonly refill = async (spending: object): Promise<void> => {
    this.spenders.delete(spending);
    // A fill that is under way may have passed what was taken. The replica's own loop reports errors.
    await this.filling.underWay?.catch(() => undefined);
    await this.fill().catch(() => undefined);
  };

  /** The reserve has the first claim on what marked work frees, before another program takes it. */
  private readonly reclaim = async (): Promise<void> => {
    if (!this.isShort) return;
    afterSpending(this.refill);
    await this.fillOnce().catch(() => undefined);
  };

  private behind(real: Volume, spares: Spares): Volume {
    const spender = new Spender(real, spares, () => this.onSpend(), this.reclaim);
    const calls: Partial<Volume> = {
      create: (name, mode) => (isSpending() ? spender : real).create(name, mode),
      createWith: (name, content, sync) => (isSpending() ? spender : real).createWith(name, content, sync),
      openWrite: (name) => (isSpending() ? spender : real).openWrite(name),
      makeDirectory: (name, mode) => (isSpending() ? spender : real).makeDirectory(name, mode),
      rename: (from, to) => (isSpending() ? spender.withRoom(to, () => real.rename(from, to)) : real.rename(from, to)),
      link: (from, to) => (isSpending() ? spender.withRoom(to, () => real.link(from, to)) : real.link(from, to)),
      unlink: (name) => (isSpending() ? real.unlink(name).then(this.reclaim) : real.unlink(name)),
    };
    const volume = Object.assign(Object.create(real) as Volume, calls);
    const onThread = threadVolumes.get(real);
    if (onThread) threadVolumes.set(volume, onThread);
    return volume;
  }
}
