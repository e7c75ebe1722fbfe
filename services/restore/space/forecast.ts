import { OVERHEAD } from "../../history/compaction/step-size.js";
import type { Items } from "../../model/async/sequences.js";
import type { Spill } from "../../volume/spill/spill.js";
import type { RestoreStep } from "../step.js";
import { BULK, phaseOf, USUAL } from "../transactions.js";
import { type Cost, recordBytesOf } from "./cost.js";
import type { TargetDisk } from "./disks.js";
import { freeInodesOf, INODES } from "./inodes.js";
import { ranked } from "./order.js";
import type { RestoreSpace } from "./refusal.js";
import { type Meter, PeakUsage } from "./usage.js";

const MIB = 1024 * 1024;
/**
 * The largest batch (transaction) of a restore, as a fraction of its disk. Each batch writes a pack, and the disk space
 * that the service reserves for emergencies grows with the largest pack.
 */
const BATCH_SHARE = 1 / 64;
/**
 * The forecast adds up to this much to the needed space, so that several files fit into one batch. Without it, nearly
 * every file would need its own commit.
 */
const BATCH_BYTES_MIN = 8 * MIB;
/** A fixed allowance for the manifest, the work directory of a transaction, and the file system's metadata. */
const FIXED_BYTES = MIB / 2;
/** The counterparts of `BATCH_BYTES_MIN` and `FIXED_BYTES` for inodes. */
const BATCH_INODES_MIN = 64;
const FIXED_INODES = 16;

const batchBytesOf = ({ capacity }: TargetDisk): number => Math.min(BULK.bytes, BATCH_SHARE * capacity.sizeBytes);

/**
 * Predicts the peak space that a plan needs, so that a restore that cannot fit fails before its first step.
 *
 * Each step writes the restored file and frees the live one. It also saves the live file in the history, unless that is
 * a revision already. The restored content takes no space in the history, since it references the old revision. The job
 * needs the peak of the running sum of these amounts in execution order (order.ts), plus one batch, plus the growth of
 * the emergency reserve.
 *
 * A file with hard links is freed only with its last link, and never if a link lies outside the plan. Each saved link
 * counts as a separate revision. Inodes are summed in the same way as bytes. Only the sums are kept in memory.
 */
export class Forecast {
  private readonly bytes: ReadonlyMap<TargetDisk, PeakUsage>;
  private readonly inodes = new PeakUsage(INODES);
  private readonly freeInodes: number;
  private readonly sums = { allBytes: 0, keptBytes: 0, keptBytesMax: 0 };

  private constructor(
    private readonly disks: readonly TargetDisk[],
    private readonly spill: Spill,
    private readonly costs: Items<Cost>,
    private readonly erasedBytes: number,
  ) {
    this.bytes = new Map(disks.map((disk) => [disk, new PeakUsage(disk)]));
    this.freeInodes = Math.min(...disks.flatMap(({ hasTree, capacity }) => (hasTree ? freeInodesOf(capacity) : [])));
  }

  /** `erasedBytes` is the size of the dropped revisions that can be erased before the first step. */
  static async of(disks: readonly TargetDisk[], spill: Spill, costs: Items<Cost>, erasedBytes = 0): Promise<Forecast> {
    const forecast = new Forecast(disks, spill, costs, erasedBytes);
    const { sums } = forecast;
    const usages = [...forecast.bytes.values(), forecast.inodes];
    for await (const each of ranked(spill, costs)) {
      for (const usage of usages) usage.add(each);
      const { step, written, kept } = each.cost;
      sums.allBytes += written + kept + recordBytesOf(step);
      sums.keptBytes += kept;
      sums.keptBytesMax = Math.max(sums.keptBytesMax, kept);
    }
    return forecast;
  }

  /** Needed and free space on the disk with the least headroom. `spareOf` gives an extra margin for each disk. */
  space(spareOf: (disk: TargetDisk) => number = () => 0): RestoreSpace {
    const leftOf = ({ freeBytes, neededBytes }: RestoreSpace) => freeBytes - neededBytes;
    const space = this.disks
      .map((disk) => this.spaceOn(disk, spareOf(disk)))
      .reduce((least, each) => (leftOf(each) < leftOf(least) ? each : least));
    const needed = Math.ceil(this.inodes.peak + Math.min(this.inodes.total, BATCH_INODES_MIN) + FIXED_INODES);
    return needed > this.freeInodes ? { ...space, inodes: { needed, free: this.freeInodes } } : space;
  }

  /** Whether the plan fits even in the worst case: each content is stored twice, and nothing is freed. */
  get isAmple(): boolean {
    const totalBytes = FIXED_BYTES + 2 * this.sums.allBytes;
    if (FIXED_INODES + BATCH_INODES_MIN + 2 * this.inodes.total > this.freeInodes) return false;
    return this.disks.every((disk) => totalBytes + disk.reserveGrowth(totalBytes) <= disk.capacity.freeBytes);
  }

  /**
   * Groups the steps into transactions. Each takes at most half of the space that is free at its start, unless it has
   * only one file.
   */
  async batches(): Promise<Items<RestoreStep>> {
    const { spill } = this;
    const steps = spill.list<RestoreStep>();
    const stateOf = (meter: Meter, free: number, batchMax: number) => ({ meter, free, batchMax, batchLeft: 0 });
    const states = this.disks.map((disk) => {
      const freeBytes = disk.capacity.freeBytes - this.usedAtFirst(disk) - disk.reserveGrowth(batchBytesOf(disk));
      return stateOf(disk, freeBytes, batchBytesOf(disk));
    });
    states.push(stateOf(INODES, this.freeInodes - FIXED_INODES, Number.POSITIVE_INFINITY));
    using sorted = await spill.listOf(ranked(spill, this.costs), (one, other) => one.run - other.run);
    let batch = { run: -1, group: 0 };
    for await (const { run, cost } of sorted) {
      const isOver = states.some(({ meter, batchLeft }) => meter.during(cost) > batchLeft);
      const begins = run !== batch.run || isOver || steps.length - batch.group === USUAL.steps;
      if (begins) batch = { run, group: steps.length };
      for (const state of states) {
        if (begins) state.batchLeft = Math.max(0, Math.min(state.batchMax, state.free / 2));
        state.batchLeft -= state.meter.during(cost);
        state.free -= state.meter.after(cost);
      }
      const { step, written, kept } = cost;
      const { group } = batch;
      await steps.push(step.change ? { ...step, roomBytes: written + kept, ...(phaseOf(step) && { group }) } : step);
    }
    return steps;
  }

  private spaceOn(disk: TargetDisk, spareBytes: number): RestoreSpace {
    const { peak, total: writtenBytes } = this.bytes.get(disk)!;
    const { keptBytes, keptBytesMax } = this.sums;
    const peakBytes = this.usedAtFirst(disk) + peak;
    const packBytes = OVERHEAD * Math.max(keptBytesMax, Math.min(keptBytes, batchBytesOf(disk)));
    const batchBytes = Math.min(writtenBytes, BATCH_BYTES_MIN, batchBytesOf(disk));
    const neededBytes = peakBytes + batchBytes + FIXED_BYTES + disk.reserveGrowth(packBytes) + spareBytes;
    const space = { neededBytes: Math.ceil(Math.max(0, neededBytes)), freeBytes: disk.capacity.freeBytes, keptBytes };
    return disk.hasTree ? space : { ...space, isHistoryRoot: true };
  }

  private usedAtFirst({ hasHistory }: TargetDisk): number {
    return hasHistory ? -this.erasedBytes : 0;
  }
}
