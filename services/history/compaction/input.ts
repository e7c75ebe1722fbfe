import type { IncarnationId } from "../../model/operation.js";
import { FrameType } from "../../storage/journal/frame.js";
import { JOURNAL_START, type Mark } from "../../storage/journal/position.js";
import { readFrameAt } from "../../storage/journal/reader.js";
import type { Scanned } from "../../storage/journal/scans.js";
import { ignoreDamage, isDamage } from "../../storage/protocol/heads.js";
import { unless } from "../../volume/volume.js";
import { bytesToPack } from "../deltas/new-deltas.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest, PackedJournal } from "../manifest/manifest.js";
import { OvertakenError } from "../writers/new-pack.js";
import { quarantineLostRecords } from "./quarantine.js";
import type { CompactionRun } from "./steps.js";

/** Limits on the input of one new pack. All its records are held in memory while it is written. */
const CHANGES_MAX = 12_000;
const RECORD_BYTES_MAX = 32 * 1024 * 1024;
const CONTENT_BYTES_MAX = 512 * 1024 * 1024;
/**
 * EQUAL_SHARE is the fraction of those limits that is divided equally among the journals. The remainder is handed out
 * in steps of SLICE.
 */
const EQUAL_SHARE = 1 / 2;
const SLICE = 1 / 16;

/** How far a journal is to be packed. */
export interface PackingTarget {
  readonly incarnation: IncarnationId;
  /** The sequence number in the journal's checkpoint. Only records up to it have a final outcome (H9). */
  readonly sequence: number;
  /** The journal position of that checkpoint. */
  readonly at: Mark | undefined;
  readonly isLast: boolean;
}

/** What was read of one journal. `from` is the journal's "mark": the position up to which it is already packed. */
export interface Portion {
  readonly target: PackingTarget;
  readonly from: PackedJournal;
  readonly frames: Scanned[];
  /**
   * Why reading stopped. "full": a batch limit was reached. "target": the target was reached. "lost": the last records
   * before the target are lost. Undefined: the next record is unreadable.
   */
  end: "full" | "target" | "lost" | undefined;
  /** The time of the last record that was read. */
  timeMs: number;
}

/** Reports damage at which the compaction of a journal stops. Throws any other error. */
export function stopAt({ warn }: HistoryDependencies, incarnation: IncarnationId, error: unknown): undefined {
  if (!isDamage(error)) throw error;
  warn(`the journal ${incarnation} is compacted only up to a record that cannot be read`, error);
}

/**
 * Reads the records for one compaction step. A record cannot be packed before the previous change of its path (H12),
 * which may be in any journal. So half of the batch is divided equally among all journals.
 *
 * The other half goes to the journals with the oldest records. Each restart begins a new journal that builds on the
 * earlier ones, so after many restarts only the oldest journal can make progress. A wrong clock only slows this down.
 */
export class CompactionInput {
  private changes = 0;
  private recordBytes = 0;
  private contentBytes = 0;

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly run: CompactionRun,
    /** A factor for CHANGES_MAX and RECORD_BYTES_MAX. It is below 1 when memory is short. */
    private readonly share: number,
  ) {}

  async read(targets: readonly PackingTarget[], { journals }: Manifest): Promise<Portion[]> {
    const portions = targets.map((target): Portion => {
      const from = journals[target.incarnation] ?? { at: JOURNAL_START, isOver: false, foreignAborts: [] };
      return { target, from, frames: [], end: "full", timeMs: 0 };
    });
    const shared = portions.length > 1 ? EQUAL_SHARE : 1;
    for (const [at, portion] of portions.entries())
      await this.extend(portion, this.load + (shared - this.load) / (portions.length - at));
    const open = new Set(portions.filter(({ end }) => end === "full"));
    while (open.size > 0 && this.load < 1) {
      const oldest = [...open].reduce((left, right) => (right.timeMs < left.timeMs ? right : left));
      const { length } = oldest.frames;
      await this.extend(oldest, Math.min(1, this.load + SLICE));
      if (oldest.end !== "full" || oldest.frames.length === length) open.delete(oldest);
    }
    return portions;
  }

  /** The share of the limits that is used. */
  private get load(): number {
    return Math.max(
      this.changes / (this.share * CHANGES_MAX),
      this.recordBytes / Math.min(this.share * RECORD_BYTES_MAX, this.run.steps.recordBytesMax),
      this.contentBytes / Math.min(CONTENT_BYTES_MAX, this.run.steps.contentBytesMax),
    );
  }

  private async extend(portion: Portion, loadMax: number): Promise<void> {
    const stop = (error: unknown) => stopAt(this.dependencies, portion.target.incarnation, error);
    portion.end = await this.readOn(portion, loadMax).catch(stop);
  }

  private async readOn(portion: Portion, loadMax: number): Promise<Portion["end"]> {
    const { from, frames, target } = portion;
    const { incarnation, sequence } = target;
    let at = frames.at(-1)?.next ?? from.at;
    if (at.sequence >= sequence) return "target";
    const scan = this.dependencies.journals.scan(incarnation, { at, isFinal: false, foreignAborts: [] });
    for await (const scanned of scan) {
      if (scanned.sequence > at.sequence + 1) await this.keepHole(incarnation, from, at, scanned);
      if (scanned.sequence > sequence) return "lost";
      const record = scanned.type === "operation" ? scanned.record : undefined;
      const contentBytes = record ? bytesToPack(record) : 0;
      // End the batch before its contents exceed the limit. On a full volume, retention must be able to rewrite the
      // pack within a fixed amount of reserved space. The first content is exempt: if it is too large, it gets a pack
      // of its own, from which retention can drop it without copying other contents.
      if (this.contentBytes > 0 && this.contentBytes + contentBytes > this.run.steps.contentBytesMax) return "full";
      frames.push(scanned);
      const sizeBytes = scanned.next.offset - (scanned.next.segment === at.segment ? at.offset : 0);
      at = scanned.next;
      portion.timeMs = record?.timeMs ?? portion.timeMs;
      this.recordBytes += sizeBytes;
      this.changes += record?.changes.length ?? 1;
      this.contentBytes += contentBytes;
      await this.run.throttle.spend(sizeBytes);
      if (at.sequence >= sequence) return "target";
      if (this.load >= loadMax) return "full";
    }
    if (!Number.isFinite(sequence) && (await this.endsInOrder(incarnation, at))) return "target";
    await this.keepHole(incarnation, from, at, undefined);
    return "lost";
  }

  /**
   * Quarantines the lost records between `at` and `next` (or the journal's end), before the mark advances past them.
   */
  private async keepHole(incarnation: IncarnationId, from: PackedJournal, at: Mark, next: Scanned | undefined) {
    // The hole is no loss if another replica has packed those records meanwhile.
    const mark = this.dependencies.archive.markOf(incarnation);
    if (mark && (mark.isFinal || mark.at.sequence !== from.at.sequence)) throw new OvertakenError();
    // That replica's sweep may also have removed the whole journal and its mark.
    if (!mark && !(await this.dependencies.journals.incarnations()).includes(incarnation)) throw new OvertakenError();
    await quarantineLostRecords(this.dependencies, incarnation, at, next?.next);
  }

  /**
   * Whether the journal's end marker is at `at`. Without a checkpoint, only that marker proves that the journal has not
   * been truncated.
   */
  private async endsInOrder(incarnation: IncarnationId, at: Mark): Promise<boolean> {
    const read = readFrameAt(this.dependencies.volume, { incarnation, ...at }, 0);
    const frame = await unless(["ENOENT"], read).catch(ignoreDamage);
    return frame?.type === FrameType.end;
  }
}
