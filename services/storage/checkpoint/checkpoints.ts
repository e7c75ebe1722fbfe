/**
 * Each incarnation (one run of a replica process) has a journal and a checkpoint file. The checkpoint names the journal
 * position up to which every operation is resolved, that is, durably published or aborted. A final checkpoint also says
 * that the incarnation has ended.
 */
import { type IncarnationId, incarnationBytes, type OperationId, partsOf } from "../../model/operation.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { type Name, succeeded, unless, type Volume } from "../../volume/volume.js";
import { decodeFrame, encodeFrameHeader, FrameType } from "../journal/frame.js";
import type { Packed } from "../journal/packed.js";
import { type Mark, segmentName } from "../journal/position.js";
import { type Checkpoint, decodeCheckpoint, encodeCheckpoint } from "../journal/record.js";
import { checkpointDraftName, checkpointName } from "../protocol/names.js";

/**
 * Reads and writes checkpoint files (`Checkpoint` in storage.proto). A file that is damaged or carries the wrong
 * incarnation id is treated as missing. That is safe: without a checkpoint, recovery reads every record of the journal
 * that compaction has not yet moved into packs.
 */
export class Checkpoints {
  private drafts = 0;

  constructor(
    private readonly volume: Volume,
    private readonly own: IncarnationId,
    private readonly recordBytesMax: number,
    private readonly packed: Packed,
  ) {}

  /**
   * The checkpoint of `incarnation`; undefined if it has no valid one. The position up to which compaction has packed
   * the journal (`mark`) also counts as a checkpoint, and the later of the two is returned.
   */
  async read(incarnation: IncarnationId): Promise<Checkpoint | undefined> {
    if (this.packed.markOf(incarnation)?.isFinal) return this.packed.markOf(incarnation);
    const found = await this.readFile(incarnation);
    const written = found && (await this.isReached(incarnation, found.at)) ? found : undefined;
    await this.packed.refresh();
    const mark = this.packed.markOf(incarnation);
    return mark && (!written || mark.isFinal || mark.at.sequence > written.at.sequence) ? mark : written;
  }

  private async readFile(incarnation: IncarnationId): Promise<Checkpoint | undefined> {
    const name = this.volume.control(checkpointName(incarnation));
    const bytes = await readWhole(this.volume, name, 2 * this.recordBytesMax);
    if (!bytes) return undefined;
    const frame = decodeFrame(bytes, 0, incarnationBytes(incarnation), this.recordBytesMax);
    if (typeof frame !== "object" || frame.type !== FrameType.checkpoint) return undefined;
    return decodeCheckpoint(frame.sequence, frame.payload);
  }

  /** The checkpoints of those `incarnations` that have one. */
  async readAll(incarnations: readonly IncarnationId[]): Promise<Map<IncarnationId, Checkpoint>> {
    const found = new Map<IncarnationId, Checkpoint>();
    for (const incarnation of incarnations) {
      const last = await this.read(incarnation);
      if (last) found.set(incarnation, last);
    }
    return found;
  }

  /**
   * Whether the journal extends to the given position. If it was truncated, the checkpoint must be ignored, so that a
   * reader detects the damage instead of skipping it (I9).
   */
  private async isReached(incarnation: IncarnationId, { sequence, segment, offset }: Mark): Promise<boolean> {
    if (sequence === 0) return true;
    const stats = await this.volume.stat(this.volume.control(segmentName(incarnation, segment)));
    return stats !== undefined && stats.sizeBytes >= offset;
  }

  /**
   * Atomically and durably replaces the checkpoint of `incarnation`. The operations that it covers must already be
   * durable.
   *
   * The temporary file has a single-use name in this replica's staging directory. A replica that declares this one dead
   * removes that directory before it writes the final checkpoint, so a late rename fails with ENOENT. So an older
   * checkpoint can never overwrite the final one.
   *
   * Such an overwrite would be unsafe. Other replicas may have aborted operations of this incarnation, and they discard
   * those abort records once they see the final checkpoint. A recovery from an older position would then find the
   * operations without their aborts, and treat them as committed.
   */
  async write(incarnation: IncarnationId, checkpoint: Checkpoint): Promise<void> {
    // If the existing checkpoint points beyond the end of its journal, the journal has lost records. Keep that
    // checkpoint, because replacing it with an earlier position would hide the loss (I19).
    const found = incarnation === this.own ? undefined : await this.readFile(incarnation);
    if (found && found.at.sequence > checkpoint.at.sequence && !(await this.isReached(incarnation, found.at))) return;
    // Compaction can free only records before the checkpoint. So advancing the checkpoint helps to free space, and on a
    // full volume this write may use the reserved space (I20).
    await orFromReserve(() => this.replace(incarnation, checkpoint));
  }

  private async replace(incarnation: IncarnationId, checkpoint: Checkpoint): Promise<void> {
    const payload = encodeCheckpoint(checkpoint);
    const { sequence } = checkpoint.at;
    const frame = { type: FrameType.checkpoint, sequence, durableSequence: sequence, payload };
    this.drafts += 1;
    const draft = this.volume.control(checkpointDraftName(this.own, this.drafts));
    const directory = this.volume.control("checkpoints");
    try {
      await this.fill(draft, [encodeFrameHeader(frame, incarnationBytes(incarnation)), payload]);
      // Volumes that were made before there were checkpoints have no directory for them.
      if (await succeeded(this.volume.makeDirectory(directory), ["EEXIST"]))
        await this.volume.syncDirectory(this.volume.control("."));
      await renameOnce(this.volume, draft, this.volume.control(checkpointName(incarnation)));
    } catch (error) {
      await succeeded(this.volume.unlink(draft), ["ENOENT"]).catch(() => undefined);
      throw error;
    }
    await this.volume.syncDirectory(directory);
  }

  private async fill(draft: Name, bytes: Uint8Array[]): Promise<void> {
    await using handle = await this.volume.create(draft);
    await handle.writeAll(bytes, 0);
    await handle.sync();
  }

  /**
   * Makes all earlier renames and other directory operations durable. Call this before writing a checkpoint that
   * declares their operations resolved. Throws DurabilityError (I10).
   */
  async syncNames(): Promise<void> {
    // A network volume needs no flush here. Its server persists every directory operation that it acknowledges, and
    // file contents were fsynced before they were published.
    if (this.volume.kind === "local") await this.volume.syncAll();
  }

  /**
   * Makes the journal of a dead incarnation durable up to `at`. The process may have been killed between a write and
   * its fsync, so readable records may exist only in a cache. A local volume is skipped, because `syncNames` flushes
   * its whole file system. Throws DurabilityError (I10).
   */
  async syncJournal(incarnation: IncarnationId, at: Mark): Promise<void> {
    if (this.volume.kind === "local") return;
    // Only the last segment needs an fsync: a writer starts a new segment only when the previous one is durable.
    const segment = this.volume.control(segmentName(incarnation, at.segment));
    await using handle = await unless(["ENOENT"], this.volume.openRead(segment));
    await handle?.sync();
  }

  /**
   * Filters `aborted` to the operations that a new checkpoint must still list as aborted. An operation stays on the
   * list until its own incarnation has a final checkpoint. Until then, recovery may read the operation's record again,
   * and without the abort would treat it as committed.
   */
  async stillNeeded(aborted: readonly OperationId[]): Promise<OperationId[]> {
    const over = new Map<IncarnationId, boolean>();
    for (const operation of aborted) {
      const { incarnation } = partsOf(operation);
      if (!over.has(incarnation)) over.set(incarnation, (await this.read(incarnation))?.isFinal ?? false);
    }
    return aborted.filter((operation) => !over.get(partsOf(operation).incarnation));
  }
}
