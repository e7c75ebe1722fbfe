import { uptime } from "node:os";
import { z } from "zod";
import { VolumeUnavailableError } from "../../errors/index.js";
import { Serial } from "../../model/async/serial.js";
import type { IncarnationId } from "../../model/operation.js";
import { beatMs, touchMember } from "../../storage/journal/members.js";
import { DIFFERENCE_MS_MAX } from "../../storage/protocol/clock.js";
import type { ExpendableFiles } from "../../volume/expendable.js";
import { codeOf, succeeded, unless, type Volume } from "../../volume/volume.js";
import { lastSeenMs } from "../coordination/members.js";
import { jumpsAfter, totalMsOf } from "./jumps.js";

/**
 * After a reboot, the wall clock may have advanced by up to this much and still be believed. No monotonic clock
 * measures the downtime, so a longer gap is treated as a clock jump.
 */
const PAUSE_MS_MAX = 3_600_000;
const NOTE_EVERY_MS = 60_000;
const NOTE = "trusted";

/** The clock state at one check, which replicas share through a file on the volume. */
const Note = z.object({
  clockMs: z.number(),
  jumps: z.array(z.object({ sizeMs: z.number().positive(), leftMs: z.number() })),
  /** The host's boot id and uptime. */
  bootId: z.string(),
  uptimeMs: z.number(),
  /** How many times an administrator has confirmed the clock. */
  agreements: z.number(),
});
type Note = z.infer<typeof Note>;

export interface TimeDependencies {
  readonly volume: Volume;
  readonly incarnation: IncarnationId;
  /** The directory of the shared `Note`. If it is unset, only clock jumps during this process are noticed. */
  readonly notes?: ExpendableFiles | undefined;
  /** Called with the delay applied to expiry, whenever that changes. */
  onHeld?(heldMs: number): void;
}

/**
 * The clock for all expiry, which keeps a wrong system clock from deleting history (I19). It follows the earlier of the
 * host's and the volume's clocks, but ignores forward jumps at first. After a jump of one day, for example, it stays
 * one day behind. That ends once a day of real time has passed, the clock is set back, or an administrator confirms the
 * clock.
 *
 * A replica starts from the last `Note` on the volume. Within one boot, the uptime measures the time since then. Across
 * boots nothing does, so a long downtime is treated as a jump: it is indistinguishable from a wrong clock.
 */
export class TrustedTime {
  private last: (Note & { readonly atMs: number; readonly toleranceMs: number }) | undefined;
  private notedMs = Number.NEGATIVE_INFINITY;
  private reportedMs = 0;
  private readonly checks = new Serial();

  constructor(private readonly dependencies: TimeDependencies) {}

  /**
   * The trusted time. It needs no I/O and no recent `check`, since it advances by the monotonic clock between checks.
   */
  get nowMs(): number {
    const { last } = this;
    if (!last) return this.dependencies.notes ? 0 : Date.now();
    return Math.min(Date.now(), Math.floor(last.clockMs - this.heldMs + this.passedMs(last)));
  }

  /** How far the clock was ahead of the trusted time at the last check. */
  get heldMs(): number {
    return Math.round(totalMsOf(this.last?.jumps ?? []));
  }

  /** Compares the clocks, and syncs with the shared note. `agrees` confirms the clock for all replicas. */
  check(agrees = false): Promise<void> {
    return this.checks.run(() => this.compare(agrees));
  }

  private async compare(agrees: boolean): Promise<void> {
    const { volume, incarnation } = this.dependencies;
    await this.readNote();
    const askedMs = performance.now();
    // The volume's clock is read by touching a file, which may fail on a full or read-only volume.
    const touched = touchMember(volume, incarnation);
    const isTouched = await succeeded(touched, ["ENOENT", "EROFS", "ENOSPC", "EDQUOT"]);
    const clockMs = Math.min(Date.now(), (isTouched && (await beatMs(volume, incarnation))) || Date.now());
    // Discard a reading that took too long. Being stale, it would look like a backward jump of the clock, and the next
    // reading like a forward jump.
    if (!agrees && performance.now() - askedMs > DIFFERENCE_MS_MAX / 2) return;
    const { last } = this;
    const jumps =
      last && !agrees ? jumpsAfter(last.jumps, this.passedMs(last), clockMs - last.clockMs, last.toleranceMs) : [];
    const agreements = (last?.agreements ?? 0) + Number(agrees);
    const note = { clockMs, jumps, bootId: volume.bootId, uptimeMs: uptimeMs(), agreements };
    this.last = { ...note, atMs: performance.now(), toleranceMs: DIFFERENCE_MS_MAX };
    if (agrees || this.heldMs !== this.reportedMs) this.notedMs = Number.NEGATIVE_INFINITY;
    if (this.heldMs !== this.reportedMs) this.dependencies.onHeld?.(this.heldMs);
    this.reportedMs = this.heldMs;
    await this.writeNote(note);
  }

  /** Adopts the shared note at startup, and when an administrator has confirmed the clock through another replica. */
  private async readNote(): Promise<void> {
    const { volume, incarnation, notes } = this.dependencies;
    if (!notes) return;
    const text = await unless(["ENOENT", "ENOTDIR"], notes.read(NOTE)).catch((error: unknown) => {
      // A running replica knows the jumps itself. It can miss only a confirmation, which delays expiry.
      if (this.last) return undefined;
      const what = `.safefile/clock/${NOTE} cannot be read (${codeOf(error) ?? error}), and may record a jump of the clock.`;
      const advice = "start again. If the file stays unreadable, check that the clock is right, and delete the file";
      throw new VolumeUnavailableError(error, what, {}, advice);
    });
    let note = parse(text);
    // A replica unaware of the confirmation has overwritten the note, so write it again.
    if (this.last && (note?.agreements ?? 0) < this.last.agreements) this.notedMs = Number.NEGATIVE_INFINITY;
    if (this.last && (note?.agreements ?? 0) <= this.last.agreements) return;
    // Without a valid note, start from the time at which another replica was last active. The note may be deleted,
    // and a power cut may leave a partly written one.
    note ??= { clockMs: await lastSeenMs(volume, incarnation), jumps: [], bootId: "", uptimeMs: 0, agreements: 0 };
    if (note.clockMs === 0) return;
    const isMeasured = note.bootId === volume.bootId && note.uptimeMs <= uptimeMs();
    const since = isMeasured ? { toleranceMs: DIFFERENCE_MS_MAX } : { toleranceMs: PAUSE_MS_MAX, uptimeMs: uptimeMs() };
    this.last = { ...note, ...since, atMs: performance.now() };
  }

  /**
   * Writes the shared note, at most every NOTE_EVERY_MS. A failure is ignored, because a prune checks the clock first
   * and must work on a full volume. The next check retries, and a stale note only delays expiry.
   */
  private async writeNote(note: Note): Promise<void> {
    const { notes, incarnation } = this.dependencies;
    if (!notes || performance.now() - this.notedMs < NOTE_EVERY_MS) return;
    try {
      await notes.replace(NOTE, JSON.stringify(note), `${incarnation}.draft`);
      this.notedMs = performance.now();
    } catch {
      await notes.remove(`${incarnation}.draft`).catch(() => undefined);
    }
  }

  /**
   * The real time since the last check. It also uses the host's uptime, which, unlike `performance.now`, keeps counting
   * during a suspend and across process restarts.
   */
  private passedMs({ atMs, uptimeMs: thenMs }: NonNullable<TrustedTime["last"]>): number {
    return Math.max(performance.now() - atMs, uptimeMs() - thenMs);
  }
}

const uptimeMs = (): number => uptime() * 1000;

function parse(text = ""): Note | undefined {
  try {
    return Note.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}
