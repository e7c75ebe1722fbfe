import { leftBytesOf } from "../../capture/engine/space.js";
import { byText } from "../../model/async/event-loop.js";
import { type Items, repeatable } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Spill, SpillList } from "../../volume/spill/spill.js";
import { blank, type Drop, isFileState, type RestoreStep } from "../step.js";
import { type Cost, recordBytesOf } from "./cost.js";
import type { TargetDisk } from "./disks.js";
import { Forecast } from "./forecast.js";
import { WORTH } from "./pattern.js";
import { fits } from "./refusal.js";

/**
 * Extra free space to aim for when `--make-room` chooses contents to discard (drop). It covers what is written between
 * a dry run and the job that applies its plan.
 */
const SPARE_BYTES = 1024 * 1024;
/** The margin where the contents of one worth cannot give the usual one. It holds the files of a small plan and job. */
const SPARE_BYTES_MIN = 256 * 1024;
/**
 * The most binary searches that `DropChoice.fewest` makes. Each finds one content that must be dropped. The next search
 * takes that drop as given, and may find that fewer of the other contents suffice.
 */
const ROUNDS_MAX = 4;

type SpareOf = (disk: TargetDisk) => number;

/** A content that may be dropped. `at` is its position among the candidates, which those that go together share. */
type Candidate = Readonly<Record<"at" | "worth" | "savedBytes", number>>;
/** Says which candidates are dropped. */
type Chosen = (candidate: Candidate) => boolean;

/**
 * The candidates of one path that free space only once the path is restored: its live file, and its newest revision.
 */
interface Replaced {
  readonly live?: Candidate;
  readonly newest?: Candidate;
}

export const ALL: Chosen = () => true;

/** The free space below which a capture stores nothing. */
export const captureBytesOf: SpareOf = ({ hasHistory, capacity }) => (hasHistory ? leftBytesOf(capacity) : 0);

async function* numbered(drops: Items<Drop>): AsyncGenerator<[Drop, Candidate]> {
  let at = -1;
  for await (const drop of drops) {
    if (!drop.joins) at += 1;
    yield [drop, { at, worth: drop.worth ?? WORTH.sound, savedBytes: drop.savedBytes }];
  }
}

/**
 * Chooses the contents that `--make-room` drops. Changes nothing.
 *
 * The candidates are sorted by worth (worth.ts). Invariant: a content is dropped only together with all contents
 * of less worth, and only if those do not suffice. Among equals, a binary search finds how many of the first must go.
 *
 * The lists may be on disk. So `of` attaches the candidates to their steps in advance, and each try of the search only
 * reads `steps` and `older` sequentially. The choice is stored in the plan. A job that applies a dry run, or resumes on
 * another replica, therefore drops nothing else.
 */
export class DropChoice {
  private readonly steps: SpillList<Replaced & { readonly cost: Cost }>;
  /** The revisions that can be erased before the first step. */
  private readonly older: SpillList<Candidate>;
  private count = 0;
  private spareBytes = SPARE_BYTES;

  private constructor(
    private readonly disks: readonly TargetDisk[],
    private readonly spill: Spill,
    private readonly candidates: Items<Drop>,
    private readonly stop: AbortSignal,
  ) {
    this.steps = spill.list();
    this.older = spill.list();
  }

  static async of(
    disks: readonly TargetDisk[],
    spill: Spill,
    costs: Items<Cost>,
    candidates: Items<Drop>,
    stop: AbortSignal,
  ) {
    const choice = new DropChoice(disks, spill, candidates, stop);
    using sorted = spill.list<[FilePath, Replaced]>(([one], [other]) => byText(one, other));
    for await (const [{ path, revision, isNewest }, candidate] of numbered(candidates)) {
      choice.count = candidate.at + 1;
      if (revision === 0) await sorted.push([path, { live: candidate }]);
      else if (isNewest) await sorted.push([path, { newest: candidate }]);
      else await choice.older.push(candidate);
    }
    using byPath = spill.map<FilePath, Replaced>();
    for await (const [path, replaced] of sorted) await byPath.update(path, (other) => ({ ...other, ...replaced }));
    for await (const cost of costs) {
      choice.spareBytes += recordBytesOf(cost.step);
      await choice.steps.push({ cost, ...(cost.step.change && (await byPath.delete(cost.step.path))) });
    }
    return choice;
  }

  /** Chooses as little worth as makes the restore fit. If even all candidates are not enough, it chooses all. */
  async choose(): Promise<Chosen> {
    for (let worth = 0; worth <= WORTH.sound; worth++) {
      const all: Chosen = (each) => each.worth <= worth;
      if (!fits((await this.forecast(all)).space())) continue;
      // Only the contents that the accident has ruined are dropped to leave space for the next capture.
      if (worth === WORTH.accident)
        return (await this.fewest(worth, (disk) => this.spareBytes + captureBytesOf(disk))) ?? all;
      // Without any margin, the plan's own files would take the space that its job needs, and so would each new plan.
      // That is still the last choice: a refused job destroys nothing.
      for (const spareBytes of [this.spareBytes, SPARE_BYTES_MIN, 0]) {
        const chosen = await this.fewest(worth, () => spareBytes);
        if (chosen) return chosen;
      }
      return all;
    }
    return ALL;
  }

  async *dropsOf(chosen: Chosen): AsyncGenerator<Drop> {
    for await (const [drop, candidate] of numbered(this.candidates)) if (chosen(candidate)) yield drop;
  }

  /**
   * Forecasts the space that the restore needs with the `chosen` drops. Normally a file is replaced atomically, so the
   * old and the new file exist side by side for a moment. If that does not fit, large dropped files are deleted
   * beforehand.
   */
  async forecast(chosen: Chosen, spareOf?: SpareOf): Promise<Forecast> {
    const { disks, spill } = this;
    this.stop.throwIfAborted();
    let olderBytes = 0;
    for await (const each of this.older) if (chosen(each)) olderBytes += each.savedBytes;
    const costsWith = (stagedBytesMax: number) => repeatable(() => this.without(chosen, stagedBytesMax));
    const atomic = await Forecast.of(disks, spill, costsWith(Number.POSITIVE_INFINITY), olderBytes);
    if (fits(atomic.space(spareOf))) return atomic;
    const freeBytes = Math.min(...disks.map(({ capacity }) => capacity.freeBytes));
    return await Forecast.of(disks, spill, costsWith(freeBytes / 2), olderBytes);
  }

  private async fewest(worth: number, spareOf: SpareOf): Promise<Chosen | undefined> {
    const needed: number[] = [];
    const first = (count: number) => (each: Candidate) =>
      each.worth < worth || (each.worth === worth && (each.at < count || needed.includes(each.at)));
    const suffices = async (count: number) => fits((await this.forecast(first(count), spareOf)).space(spareOf));
    let { count } = this;
    if (!(await suffices(count))) return undefined;
    for (let round = 0; round < ROUNDS_MAX && count > 0; round++) {
      for (let low = (await suffices(count - 1)) ? 0 : count; low < count; ) {
        const middle = (low + count) >> 1;
        if (await suffices(middle)) count = middle;
        else low = middle + 1;
      }
      // The restore fits with `count` candidates but not with one fewer, so the last one is needed. If it is large,
      // some earlier ones may be unnecessary. So always include it from now on, and search again among the earlier
      // ones.
      if (count > 0) needed.push(--count);
    }
    return first(count);
  }

  /**
   * The costs after the `chosen` drops. A dropped file is deleted first if its replacement exceeds `stagedBytesMax`.
   */
  private async *without(chosen: Chosen, stagedBytesMax: number): AsyncGenerator<Cost> {
    for await (const { cost: whole, live, newest } of this.steps) {
      const erased = newest && chosen(newest) ? newest.savedBytes : 0;
      const discards = live !== undefined && chosen(live);
      const { path, change, seen } = whole.step;
      const cost = { ...whole, erased, ...(discards && { kept: 0, step: { ...whole.step, discards } }) };
      // Also delete first if the replacement is a hard link. Only the code for large transactions can replace a file
      // without saving it, and that code cannot create hard links. So this case takes two steps.
      const goesFirst = cost.written > stagedBytesMax || (discards && change?.hardLink?.of);
      if ((erased === 0 && !discards) || !goesFirst || cost.kept > 0 || !isFileState(seen)) {
        yield cost;
        continue;
      }
      const deletion: RestoreStep = {
        ...blank,
        path,
        type: "file",
        action: "DELETED",
        seen,
        change: { kind: "DELETE" },
      };
      yield { ...cost, written: 0, isAhead: true, step: { ...deletion, serves: path, discards } };
      yield { ...whole, freed: 0, kept: 0, step: { ...whole.step, seen: "" } };
    }
  }
}
