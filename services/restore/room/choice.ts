import { leftBytesOf } from "../../capture/engine/room.js";
import { forEachInSlices } from "../../model/event-loop.js";
import type { FilePath } from "../../model/path.js";
import { blank, type Drop, isFileState, type Step } from "../step.js";
import { type Cost, recordBytesOf } from "./cost.js";
import type { Disk } from "./disks.js";
import { Forecast } from "./forecast.js";
import { fits } from "./refusal.js";

/** What may be written between a dry run and its job, beside the plan itself. */
const SPARE_BYTES = 1024 * 1024;
/** So many single files may each spare a run of surer ones. */
const ROUNDS_MAX = 4;

type SpareOf = (disk: Disk) => number;

/** Chooses what `--make-room` drops. Changes nothing. */
export class Choice {
  constructor(
    private readonly disks: readonly Disk[],
    private readonly costs: readonly Cost[],
  ) {}

  /** The first of `candidates` that make the restore fit; undefined if all are too few. */
  async among(candidates: readonly Drop[]): Promise<readonly Drop[] | undefined> {
    const spareBytes = this.costs.reduce((sum, { step }) => sum + recordBytesOf(step), SPARE_BYTES);
    const damaged = candidates.filter(({ signs }) => signs > 0);
    // Damaged files do not get the space without which captures stop. Any other file does.
    if (fits(await (await this.forecast(damaged)).room()))
      return (await this.fewest(damaged, ({ room }) => spareBytes + leftBytesOf(room))) ?? damaged;
    return (await this.fewest(candidates, () => spareBytes)) ?? (await this.fewest(candidates, () => 0));
  }

  /** One rename replaces a dropped file. It is deleted beforehand only if nothing else fits. */
  async forecast(drops: readonly Drop[], spareOf?: SpareOf): Promise<Forecast> {
    const atomic = await this.without(drops, Number.POSITIVE_INFINITY);
    if (fits(await atomic.room(spareOf))) return atomic;
    return await this.without(drops, Math.min(...this.disks.map(({ room }) => room.freeBytes)) / 2);
  }

  private async fewest(candidates: readonly Drop[], spareOf: SpareOf): Promise<Drop[] | undefined> {
    const needed: Drop[] = [];
    const first = (count: number) => candidates.slice(0, count).concat(needed);
    const suffices = async (count: number) => fits(await (await this.forecast(first(count), spareOf)).room(spareOf));
    let count = candidates.length;
    if (!(await suffices(count))) return undefined;
    for (let round = 0; round < ROUNDS_MAX && count > 0; round++) {
      for (let low = (await suffices(count - 1)) ? 0 : count; low < count; ) {
        const middle = (low + count) >> 1;
        if (await suffices(middle)) count = middle;
        else low = middle + 1;
      }
      // The last one has to go. If it is large, some before it can stay.
      if (count > 0) needed.unshift(candidates[--count]!);
    }
    return first(count);
  }

  /** A dropped file is deleted beforehand if what replaces it is larger than `stagedBytesMax`. */
  private async without(drops: readonly Drop[], stagedBytesMax: number): Promise<Forecast> {
    const live = new Set<FilePath>();
    const newest = new Map<FilePath, number>();
    let olderBytes = 0;
    await forEachInSlices(drops, ({ path, revision, isNewest, savedBytes }) => {
      if (revision === 0) live.add(path);
      else if (isNewest) newest.set(path, savedBytes);
      else olderBytes += savedBytes;
    });
    const deletions: Cost[] = [];
    const costs: Cost[] = [];
    await forEachInSlices(this.costs, (whole) => {
      const { path, change, seen } = whole.step;
      const erased = newest.get(path) ?? 0;
      if (!change || (erased === 0 && !live.has(path))) return costs.push(whole);
      newest.delete(path);
      const discards = live.delete(path);
      const cost = { ...whole, erased, ...(discards && { kept: 0, step: { ...whole.step, discards } }) };
      // Only a transaction can discard a file, and it makes no hard links.
      const goesFirst = cost.written > stagedBytesMax || (discards && change.hardLink?.of);
      if (!goesFirst || cost.kept > 0 || !isFileState(seen)) return costs.push(cost);
      const deletion: Step = { ...blank, path, type: "file", action: "DELETED", seen, change: { kind: "DELETE" } };
      deletions.push({ ...cost, written: 0, step: { ...deletion, serves: path, discards } });
      return costs.push({ ...whole, freed: 0, kept: 0, step: { ...whole.step, seen: "" } });
    });
    const at = costs.findIndex(({ step: { change } }) => change && !change.keepsDirectory);
    return await Forecast.of(this.disks, costs.slice(0, at).concat(deletions, costs.slice(at)), olderBytes);
  }
}
