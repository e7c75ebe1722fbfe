import { OVERHEAD } from "../../history/compaction/step-size.js";
import { forEachInSlices } from "../../model/event-loop.js";
import { isFileState, type Step } from "../step.js";
import { BULK, phaseOf, USUAL } from "../transactions.js";
import { type Cost, recordBytesOf } from "./cost.js";
import type { Disk } from "./disks.js";
import type { RestoreRoom } from "./refusal.js";

const MIB = 1024 * 1024;
/** A batch takes at most this share of its disk, since the reserve grows with the largest pack. */
const BATCH_SHARE = 1 / 64;
/** A restore counts on a batch of this size. With less it would commit nearly each file by itself. */
const BATCH_BYTES_MIN = 8 * MIB;
/** For the manifest, the workplace of a transaction and the file system's own records. */
const FIXED_BYTES = MIB / 2;

const batchBytesOf = ({ room }: Disk): number => Math.min(BULK.bytes, BATCH_SHARE * room.sizeBytes);

/** Within a phase: first what needs no space, then what takes none for good. Directories keep their order. */
function rankOf({ step, written, freed, kept, erased }: Cost): 0 | 1 | 2 {
  if (!phaseOf(step) || !isFileState(step.seen)) return 2;
  if (written + kept === 0) return 0;
  return written === 0 || written + kept <= freed + erased ? 1 : 2;
}

/** Follows the free space through a plan, in the order that needs the least. Changes nothing. */
export class Forecast {
  private constructor(
    private readonly disks: readonly Disk[],
    /** Steps that may share a transaction. */
    private readonly runs: readonly (readonly Cost[])[],
    private readonly erasedBytes: number,
  ) {}

  /** `erasedBytes` is the size of the dropped revisions that can go before the first step. */
  static async of(disks: readonly Disk[], costs: readonly Cost[], erasedBytes = 0): Promise<Forecast> {
    const phases: [Cost[], Cost[], Cost[]][] = [];
    await forEachInSlices(costs, (cost, at) => {
      if (at === 0 || phaseOf(cost.step) !== phaseOf(costs[at - 1]!.step)) phases.push([[], [], []]);
      phases.at(-1)![rankOf(cost)].push(cost);
    });
    const runs = phases.flat();
    const namesLeft = new Map<bigint, number>();
    for (const run of runs)
      await forEachInSlices(run, (cost, at) => {
        if (!cost.linked || cost.freed === 0) return;
        const left = (namesLeft.get(cost.linked.inode) ?? cost.linked.links) - 1;
        namesLeft.set(cost.linked.inode, left);
        if (left !== 0) run[at] = { ...cost, freed: 0 };
      });
    return new Forecast(disks, runs, erasedBytes);
  }

  /** For the disk with the least to spare. `spareOf` says what has to stay free on a disk besides. */
  async room(spareOf: (disk: Disk) => number = () => 0): Promise<RestoreRoom> {
    const rooms: RestoreRoom[] = [];
    for (const disk of this.disks) rooms.push(await this.roomOn(disk, spareOf(disk)));
    const leftOf = ({ freeBytes, neededBytes }: RestoreRoom) => freeBytes - neededBytes;
    return rooms.reduce((least, each) => (leftOf(each) < leftOf(least) ? each : least));
  }

  /** Whether all fits in any order, with each content stored twice and nothing freed. */
  async isAmple(): Promise<boolean> {
    let totalBytes = FIXED_BYTES;
    await this.each(({ step, written, kept }) => {
      totalBytes += 2 * (written + kept + recordBytesOf(step));
    });
    return this.disks.every((disk) => totalBytes + disk.reserveGrowth(totalBytes) <= disk.room.freeBytes);
  }

  /** The steps in transactions, each of which takes at most half of what is free by then, or has one file. */
  async batches(): Promise<Step[]> {
    const steps: Step[] = [];
    const states = this.disks.map((disk) => ({
      disk,
      freeBytes: disk.room.freeBytes - this.usedAtFirst(disk) - disk.reserveGrowth(batchBytesOf(disk)),
      batchLeftBytes: 0,
    }));
    let group = 0;
    await this.each((cost, at) => {
      const isOver = states.some(({ disk, batchLeftBytes }) => disk.during(cost) > batchLeftBytes);
      const begins = at === 0 || isOver || steps.length - group === USUAL.steps;
      if (begins) group = steps.length;
      for (const state of states) {
        if (begins) state.batchLeftBytes = Math.max(0, Math.min(batchBytesOf(state.disk), state.freeBytes / 2));
        state.batchLeftBytes -= state.disk.during(cost);
        state.freeBytes -= state.disk.after(cost);
      }
      const { step, written, kept } = cost;
      steps.push(step.change ? { ...step, roomBytes: written + kept, ...(phaseOf(step) && { group }) } : step);
    });
    return steps;
  }

  private async roomOn(disk: Disk, spareBytes: number): Promise<RestoreRoom> {
    let usedBytes = this.usedAtFirst(disk);
    let peakBytes = Number.NEGATIVE_INFINITY;
    let writtenBytes = 0;
    let keptBytes = 0;
    let keptBytesMax = 0;
    await this.each((cost) => {
      const during = disk.during(cost);
      // A deletion that keeps nothing works on a full volume (I20).
      if (during > 0) peakBytes = Math.max(peakBytes, usedBytes + during);
      usedBytes += disk.after(cost);
      writtenBytes += during;
      keptBytes += cost.kept;
      keptBytesMax = Math.max(keptBytesMax, cost.kept);
    });
    const packBytes = OVERHEAD * Math.max(keptBytesMax, Math.min(keptBytes, batchBytesOf(disk)));
    const batchBytes = Math.min(writtenBytes, BATCH_BYTES_MIN, batchBytesOf(disk));
    const neededBytes = peakBytes + batchBytes + FIXED_BYTES + disk.reserveGrowth(packBytes) + spareBytes;
    const room = { neededBytes: Math.ceil(Math.max(0, neededBytes)), freeBytes: disk.room.freeBytes, keptBytes };
    return disk.hasTree ? room : { ...room, isHistoryRoot: true };
  }

  private usedAtFirst({ hasHistory }: Disk): number {
    return hasHistory ? -this.erasedBytes : 0;
  }

  /** `at` is the index within the run. */
  private async each(act: (cost: Cost, at: number) => void): Promise<void> {
    for (const run of this.runs) await forEachInSlices(run, act);
  }
}
