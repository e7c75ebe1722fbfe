import { eachOf } from "../model/async/each.js";
import { sortedInSlices, yieldIfDue } from "../model/async/event-loop.js";
import type { DirectoryAccess } from "../model/attributes/directory-access.js";
import { ancestorsOf, type FilePath, isBelow, parentOf } from "../model/paths/path.js";
import { changeOf } from "../model/record.js";
import { firstIndex } from "../model/search.js";
import { parentsIn } from "../storage/journal/stored-parents.js";
import { type Head, ignoreDamage } from "../storage/protocol/heads.js";
import type { PastParts } from "./dependencies.js";

/** How many paths below a directory one search lists, and of how many it reads records. */
export interface SearchLimits {
  readonly pathsMax: number;
  readonly readsMax: number;
}

/** For callers that make directories. */
export const THOROUGH: SearchLimits = { pathsMax: 50_000, readsMax: 1_024 };
/** For listings, whose cost must not grow with the trees below their entries. */
export const QUICK: SearchLimits = { pathsMax: 256, readsMax: 8 };

/** How far a path is followed back. Only captured changes and those of earlier formats lack their parents. */
const REVISIONS_MAX = 64;
const ROUND_MAX = 256;
const PARALLEL = 16;
/** The most directories that are remembered between searches (I14). */
const DIRECTORIES_MAX = 100_000;

/** The rights that a change below a directory has recorded for it, and the time of that change. */
export interface SeenParent extends DirectoryAccess {
  readonly timeMs: number;
}

/** A path with revisions, and the time of its newest. */
type Candidate = readonly [path: FilePath, timeMs: number];

/**
 * Finds the rights that directories had at a time, in the changes of the paths below them. The last change up to that
 * time counts, and without one the first after it.
 *
 * The head tables and the journals date each path's newest change, so a search reads the newest paths first, and stops
 * when no other can be newer than what it has. That usually takes one record for each directory. A search that stays
 * within its limits also answers for all directories below. One that does not may answer with older rights.
 */
export class SeenParents {
  /** How many paths' records have been read. */
  reads = 0;
  private seen = new Map<FilePath, SeenParent>();
  /** For each search: whether it has stayed within its limits. */
  private searches = new Map<FilePath, Promise<boolean>>();
  private unpacked: Promise<Candidate[]> | undefined;

  /** `wanted` are the paths that the caller brings back. Their own records are read whatever the limits are. */
  constructor(
    private readonly parts: Pick<PastParts, "archive" | "journals" | "revisions">,
    private readonly untilMs: number,
    private readonly limits = THOROUGH,
    private readonly wanted: readonly FilePath[] = [],
  ) {}

  async at(directory: FilePath): Promise<SeenParent | undefined> {
    if (this.seen.size + this.searches.size > DIRECTORIES_MAX) [this.seen, this.searches] = [new Map(), new Map()];
    const { seen, searches } = this;
    for (const above of ancestorsOf(directory))
      if (searches.has(above) && (await searches.get(above))) return seen.get(directory);
    await (searches.get(directory) ?? searches.set(directory, this.search(directory, seen)).get(directory));
    return seen.get(directory);
  }

  private async search(directory: FilePath, seen: Map<FilePath, SeenParent>): Promise<boolean> {
    const { untilMs, limits } = this;
    const wanted = this.wanted.filter((path) => isBelow(path, directory));
    await this.read(wanted, seen);
    const { found, isWhole } = await this.candidatesIn(directory);
    // A path that has changed after `untilMs` may have had any time before. So those come last.
    const rankOf = ([, timeMs]: Candidate): number => (timeMs > untilMs ? -timeMs : timeMs);
    let open = await sortedInSlices([...found], (left, right) => rankOf(right) - rankOf(left));
    for (let readsLeft = limits.readsMax, size = 1; ; size = Math.min(ROUND_MAX, 4 * size)) {
      open = open.filter(([path, timeMs]) => {
        const known = seen.get(parentOf(path) as FilePath);
        return !known || known.timeMs > untilMs || known.timeMs < timeMs;
      });
      if (open.length === 0 || readsLeft === 0) return isWhole && open.length === 0;
      const round = open.splice(0, Math.min(size, readsLeft)).map(([path]) => path);
      readsLeft -= round.length;
      await this.read(round, seen);
    }
  }

  private async candidatesIn(directory: FilePath) {
    const { archive, journals } = this.parts;
    const byKey = ([left]: Candidate, [right]: Candidate): number => (left < right ? -1 : 1);
    // Read the journals first: a record that is compacted meanwhile then appears in the head tables.
    this.unpacked ??= journals.unpacked.times().then(async (times) => {
      await archive.refresh();
      return await sortedInSlices(times, byKey);
    });
    const unpacked = await this.unpacked;
    const from = (text: string): number => firstIndex(unpacked.length, (at) => unpacked[at]![0] >= text);
    const found = new Map(unpacked.slice(from(`${directory}/`), from(`${directory}0`)));
    let count = 0;
    for await (const { path, timeMs } of archive.headsIn(directory)) {
      if (++count > this.limits.pathsMax) return { found, isWhole: false };
      if (path !== directory && !found.has(path)) found.set(path, timeMs);
      await yieldIfDue();
    }
    return { found, isWhole: true };
  }

  private async read(paths: readonly FilePath[], seen: Map<FilePath, SeenParent>): Promise<void> {
    if (paths.length === 0) return;
    this.reads += paths.length;
    const heads = await this.parts.revisions.headsOf(paths).catch(ignoreDamage);
    await eachOf(paths, PARALLEL, (path, at) => this.follow(path, heads?.[at], seen).catch(ignoreDamage));
  }

  /** Notes the changes of `path`, back to the last one up to `untilMs` that has its parents. */
  private async follow(path: FilePath, head: Head | undefined, seen: Map<FilePath, SeenParent>): Promise<void> {
    const { untilMs } = this;
    const { revisions } = this.parts;
    const back = revisions.back(path, head ?? (await revisions.head(path)), ({ earliestMs }) => earliestMs > untilMs);
    let count = 0;
    for await (const { record } of back) {
      const { timeMs } = record;
      const parents = parentsIn(changeOf(record, path) ?? { path });
      for (const [directory, access] of parents)
        if (this.isCloser(timeMs, seen.get(directory))) seen.set(directory, { ...access, timeMs });
      if (timeMs <= untilMs && (parents.at(-1)?.[0] === parentOf(path) || ++count === REVISIONS_MAX)) return;
    }
  }

  private isCloser(timeMs: number, known: SeenParent | undefined): boolean {
    if (!known) return true;
    return known.timeMs > this.untilMs ? timeMs < known.timeMs : timeMs > known.timeMs && timeMs <= this.untilMs;
  }
}
