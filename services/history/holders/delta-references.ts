import { forEachInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { baseRange, compose, isFromBase, keyOf, lengthOf, type RevisionId, type Run } from "../../model/delta.js";
import type { FilePath } from "../../model/paths/path.js";
import { packsOf } from "../manifest/manifest.js";
import { isContentPack } from "../packs/content-pack.js";
import type { ByteSource, Layouts } from "../store/layouts.js";
import { locationOf } from "../store/pack-shares.js";

/** About how many references are kept at a time. Each takes three numbers, and the first of a source as much as four. */
export const REFERENCES_MAX = 1_000_000;
const SOURCE_REFERENCES = 4;
/** How many bases may wait for their packs to be scanned. Each takes about a KiB, and as much for 16 more ranges. */
const WAITING_MAX = 30_000;
const WAITING_RANGES = 16;

/** Where bytes lie. Without `pack`, `key` names a content in a journal. */
export type ReferencedSource = Pick<ByteSource, "key" | "pack" | "block" | "object">;

export interface RankedRevision {
  /** Identifies the revision, by `keyOf`. */
  readonly key: string;
  /** Set for a packed revision. */
  readonly id?: RevisionId;
  /** The rank of its holder. */
  readonly rank: number;
  readonly runs: readonly Run<ReferencedSource>[];
  readonly deltaBase: RevisionId | undefined;
  /** Set if all its bytes also lie there, beside the delta. */
  readonly whole?: ReferencedSource | undefined;
}

/** What its dependents need of a base: ranges of its content, by rank. */
type Needs = Map<number, Run<never>[]>;

interface Base {
  readonly id: RevisionId;
  readonly needs: Needs;
}

/**
 * Finds the stored bytes that deltas take from their bases, so that those count for the holder of the delta where that
 * ranks first. A moved file is the plainest case: all bytes of the live file lie in a revision of a deleted path.
 *
 * Needs are passed from each revision to its base, and joined there. So a chain is followed once, and not once for each
 * of its revisions. The caller scans the newest pack first, so most bases come by later, and need no lookup.
 *
 * References are kept only for the packs in `targets`. When they become too many, the last packs leave that list, and
 * the caller collects theirs in a further round.
 */
export class DeltaReferences {
  /** By pack and source. Three numbers for each reference: offset, length and rank. */
  private readonly packs = new Map<string, { count: number; sources: Map<number | string, number[]> }>();
  private count = 0;
  /** The bases whose needs are not references yet, by path and revision. */
  private readonly waiting = new Map<FilePath, Map<number, Base[]>>();
  private waitingCount = 0;

  constructor(
    private readonly layouts: Layouts,
    private readonly isSurelyLive: (id: RevisionId) => boolean,
    readonly targets: string[],
    private readonly referencesMax = REFERENCES_MAX,
  ) {
    for (const name of targets) this.packs.set(name, { count: 0, sources: new Map() });
  }

  on(pack: string, source: number | string): readonly number[] {
    return this.packs.get(pack)?.sources.get(source) ?? [];
  }

  /** No reference ranks before the live revision's own. */
  needsBase(id: RevisionId): boolean {
    return !this.isSurelyLive(id);
  }

  /** Whether a revision of `path` is a base that has not come by yet. */
  waitsFor(path: FilePath): boolean {
    return this.waiting.has(path);
  }

  /** Adds the references of some revisions of the pack `home`, in any order. Other bases wait for `finish`. */
  async add(home: string, revisions: readonly RankedRevision[]): Promise<void> {
    const byKey = new Map(revisions.map((each) => [each.key, each]));
    const bases = new Map<string, Base & { dependents: number }>();
    for (const { deltaBase: id } of revisions) {
      if (!id) continue;
      const base = bases.get(keyOf(id)) ?? { id, dependents: 0, needs: new Map() };
      bases.set(keyOf(id), base);
      base.dependents += 1;
    }
    // A base joins this list when all its dependents are done.
    const ready = revisions.filter(({ key }) => !bases.has(key));
    await forEachInSlices(ready, ({ key, id, rank: own, runs, deltaBase, whole }) => {
      const base = deltaBase && bases.get(keyOf(deltaBase));
      const pass = (run: Run<unknown>, rank: number): void => {
        const ranges = base!.needs.get(rank) ?? [];
        base!.needs.set(rank, ranges);
        ranges.push(run as Run<never>);
      };
      for (const run of runs) if (isFromBase(run)) pass(run, own);
      for (const asked of [bases.get(key), ...(id ? this.take(id) : [])])
        for (const [rank, ranges] of asked?.needs ?? []) {
          if (rank >= own) continue;
          const needed = joined(ranges, lengthOf(runs));
          if (whole) for (const range of needed) this.reference(home, whole, range, rank);
          for (const run of compose(needed, runs))
            run.source ? this.reference(home, run.source, run, rank) : pass(run, rank);
        }
      bases.delete(key);
      if (!base || --base.dependents > 0) return;
      const next = byKey.get(keyOf(base.id));
      if (next) ready.push(next);
    });
    await forEachInSlices(bases.values(), (base) => this.wait(base));
    if (this.waitingCount > WAITING_MAX) await this.finish();
  }

  /** Looks up the bases that have not come by. Call it after the last `add`. */
  async finish(): Promise<void> {
    const bases = [...this.waiting.values()].flatMap((revisions) => [...revisions.values()].flat());
    this.waiting.clear();
    this.waitingCount = 0;
    for (const { id, needs } of bases) {
      await yieldIfDue();
      const { runs, deltaBases } = await this.layouts.at(id);
      // A content pack counts with the listed pack that refers to it, which is that of some revision of the chain.
      const chain = runs.some(({ source }) => isContentPack(source?.pack)) ? [id, ...deltaBases] : [];
      const homes = new Set(chain.flatMap(({ operation }) => packsOf(this.layouts.manifest, operation)));
      for (const [rank, ranges] of needs)
        for (const run of compose(joined(ranges, lengthOf(runs)), runs)) {
          const source = run.source!;
          for (const pack of isContentPack(source.pack) ? homes : [source.pack])
            if (pack) this.reference(pack.name, source, run, rank);
        }
    }
  }

  private wait(base: Base): void {
    const { path, revision } = base.id;
    if (!this.needsBase(base.id)) return;
    const revisions = this.waiting.get(path) ?? new Map<number, Base[]>();
    this.waiting.set(path, revisions);
    if (!revisions.get(revision)?.push(base)) revisions.set(revision, [base]);
    this.waitingCount += countOf(base);
  }

  /** Removes what waits for a revision, and returns it. */
  private take({ path, revision, operation }: RevisionId): Base[] {
    const revisions = this.waiting.get(path);
    const bases = revisions?.get(revision);
    // A path that was forgotten counts its revisions anew.
    if (!revisions || !bases?.every(({ id }) => id.operation === operation)) return [];
    revisions.delete(revision);
    if (revisions.size === 0) this.waiting.delete(path);
    for (const base of bases) this.waitingCount -= countOf(base);
    return bases;
  }

  private reference(home: string, where: ReferencedSource, range: Run<unknown>, rank: number): void {
    const target = this.packs.get(home);
    if (!target) return;
    const { pack, key } = where;
    const { length } = range;
    const [source, offset] = pack ? locationOf({ ...where, pack, offset: range.offset }) : [key, range.offset];
    const references = target.sources.get(source) ?? [];
    if (references.at(-1) === rank && references.at(-3)! + references.at(-2)! === offset) {
      references[references.length - 2]! += length;
      return;
    }
    const added = references.length === 0 ? SOURCE_REFERENCES : 1;
    target.sources.set(source, references);
    references.push(offset, length, rank);
    target.count += added;
    this.count += added;
    while (this.count > this.referencesMax && this.targets.length > 1) {
      const last = this.targets.pop()!;
      this.count -= this.packs.get(last)!.count;
      this.packs.delete(last);
    }
  }
}

function countOf({ needs }: Base): number {
  let count = 1;
  for (const { length } of needs.values()) count += length / WAITING_RANGES;
  return count;
}

/** Sorts ranges, joins those that touch, and cuts them off at `sizeBytes`. */
function joined(ranges: readonly Run<never>[], sizeBytes: number): Run<never>[] {
  const all: Run<never>[] = [];
  let [from, to] = [0, 0];
  for (const { offset, length } of ranges.toSorted((left, right) => left.offset - right.offset)) {
    if (offset > to) {
      all.push(...baseRange(from, to));
      from = offset;
    }
    to = Math.min(sizeBytes, Math.max(to, offset + length));
  }
  return [...all, ...baseRange(from, to)];
}
