import { uptime } from "node:os";
import { z } from "zod";
import type { IncarnationId } from "../../model/operation.js";
import { Serial } from "../../model/serial.js";
import { beatMs, touchMember } from "../../storage/journal/members.js";
import { DIFFERENCE_MS_MAX } from "../../storage/protocol/clock.js";
import type { ExpendableFiles } from "../../volume/expendable.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { lastSeenMs } from "../coordination/members.js";
import { jumpsAfter, totalMsOf } from "./jumps.js";

/** A pause that no monotonic clock has measured, such as a restart of the host, is believed up to this length. */
const PAUSE_MS_MAX = 3_600_000;
const NOTE_EVERY_MS = 60_000;
const NOTE = "trusted";

/** What a replica knew of the time at one look. */
const Note = z.object({
  clockMs: z.number(),
  jumps: z.array(z.object({ sizeMs: z.number().positive(), leftMs: z.number() })),
  /** The start of the host, and how long it had run. */
  bootId: z.string(),
  uptimeMs: z.number(),
  /** How often an administrator has agreed. */
  agreements: z.number(),
});
type Note = z.infer<typeof Note>;

export interface TimeDependencies {
  readonly volume: Volume;
  readonly incarnation: IncarnationId;
  /** Where replicas share what they know. Without it, only jumps during this process are noticed. */
  readonly notes?: ExpendableFiles | undefined;
  /** Is told by how much expiry is held back, whenever that changes. */
  onHeld?(heldMs: number): void;
}

/**
 * The time by which anything expires (I19). It follows the earlier of this host's clock and the volume's, but leaves out
 * their jumps ahead until as much time has really passed, the clock goes back, or an administrator agrees.
 *
 * A replica starts from the last note on the volume. Within one start of the host, the uptime says how much has passed
 * since. Otherwise nothing does, so a long pause counts as a jump: it looks just like a clock that was set wrong.
 */
export class TrustedTime {
  private last: (Note & { readonly atMs: number; readonly toleranceMs: number }) | undefined;
  private notedMs = Number.NEGATIVE_INFINITY;
  private reportedMs = 0;
  private readonly checks = new Serial();

  constructor(private readonly dependencies: TimeDependencies) {}

  /** Costs no call, and is safe at any moment: between two looks it goes by the monotonic clock. */
  get nowMs(): number {
    const { last } = this;
    if (!last) return this.dependencies.notes ? 0 : Date.now();
    return Math.min(Date.now(), Math.floor(last.clockMs - this.heldMs + this.passedMs(last)));
  }

  /** How far the clock was ahead of this time at the last look. */
  get heldMs(): number {
    return Math.round(totalMsOf(this.last?.jumps ?? []));
  }

  /** Compares the clocks, and exchanges notes with other replicas. With `agrees`, all of them believe the clock. */
  check(agrees = false): Promise<void> {
    return this.checks.run(() => this.compare(agrees));
  }

  private async compare(agrees: boolean): Promise<void> {
    const { volume, incarnation } = this.dependencies;
    await this.readNote();
    const askedMs = performance.now();
    // A full or read-only volume may not tell its time.
    const touched = touchMember(volume, incarnation);
    const isTouched = await succeeded(touched, ["ENOENT", "EROFS", "ENOSPC", "EDQUOT"]);
    const clockMs = Math.min(Date.now(), (isTouched && (await beatMs(volume, incarnation))) || Date.now());
    // An answer that comes late would look like a jump back, and the next one like a jump ahead.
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

  /** Takes the note over at the start, and when an administrator has agreed through another replica. */
  private async readNote(): Promise<void> {
    const { volume, incarnation, notes } = this.dependencies;
    if (!notes) return;
    let note = parse(await notes.read(NOTE).catch(() => undefined));
    // Another replica that had not heard of the agreement yet has replaced the note.
    if (this.last && (note?.agreements ?? 0) < this.last.agreements) this.notedMs = Number.NEGATIVE_INFINITY;
    if (this.last && (note?.agreements ?? 0) <= this.last.agreements) return;
    // Version 0.2.0 leaves no note, and a power cut may tear one.
    note ??= { clockMs: await lastSeenMs(volume, incarnation), jumps: [], bootId: "", uptimeMs: 0, agreements: 0 };
    if (note.clockMs === 0) return;
    const isMeasured = note.bootId === volume.bootId && note.uptimeMs <= uptimeMs();
    const since = isMeasured ? { toleranceMs: DIFFERENCE_MS_MAX } : { toleranceMs: PAUSE_MS_MAX, uptimeMs: uptimeMs() };
    this.last = { ...note, ...since, atMs: performance.now() };
  }

  /** A volume that takes no note must still be pruned. The next look tries again, and an old note only holds back more. */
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

  /** The uptime goes on while the host is suspended, and from one process to the next. */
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
