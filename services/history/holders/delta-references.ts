import { filterInSlices, forEachInSlices, yieldIfDue } from "../../model/async/event-loop.js";
import { baseRange, compose, isFromBase, lengthOf, type RevisionId, type Run } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { packsOf } from "../manifest/manifest.js";
import { isContentPack } from "../packs/content-pack.js";
import type { ByteSource, Layouts } from "../store/layouts.js";
import { locationOf } from "../store/pack-shares.js";

/** About how many references are kept at a time. Each takes three numbers, and the first of a source as much as four. */
export const REFERENCES_MAX = 1_000_000;
const SOURCE_REFERENCES = 4;
/** How many ranges may wait for the packs of their bases to be scanned. Each takes up to 400 bytes. */
const WAITING_MAX = 50_000;

/** Where bytes lie. Without `pack`, `key` names a content in a journal. */
export type ReferencedSource = Pick<ByteSource, "key" | "pack" | "block" | "object">;

export interface RankedRevision extends Omit<RevisionId, "operation"> {
  /** Set for a packed revision, since a path that was forgotten counts its revisions anew. */
  readonly operation: OperationId | undefined;
  /** The rank of its holder. */
  readonly rank: number;
  readonly runs: readonly Run<ReferencedSource>[];
  readonly deltaBase: RevisionId | undefined;
  /** Set if all its bytes also lie there, beside the delta. */
  readonly whole?: ReferencedSource | undefined;
}

/** A range of a base's content that a dependent of this rank needs. */
interface Need extends Run<never> {
  readonly base: RevisionId;
  readonly rank: number;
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
  /** The needs that are not references yet, by the revision number and the path of their base. */
  private readonly waiting = new Map<number, Map<FilePath, Need[]>>();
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

  /** Whether `add` has a use for a revision. No reference ranks before the live revision's own. */
  wants(path: FilePath, revision: number, deltaBase: RevisionId | undefined): boolean {
    return (deltaBase && !this.isSurelyLive(deltaBase)) || (this.waiting.get(revision)?.has(path) ?? false);
  }

  /** Adds the references of a revision of the pack `home`. It is best called for dependents before their bases. */
  add(home: string, revision: RankedRevision): void {
    for (const run of revision.runs) if (isFromBase(run)) this.pass(revision.deltaBase!, run, revision.rank);
    this.serve(home, revision);
  }

  /** As `add` for all revisions in the journals. No lookup finds those, so it goes on until nothing waits for one. */
  async addAll(home: string, revisions: readonly RankedRevision[]): Promise<void> {
    await forEachInSlices(revisions, (revision) => this.add(home, revision));
    // Each round takes each need at least one step along its chain.
    for (const _ of revisions)
      if ((await filterInSlices(revisions, (revision) => this.serve(home, revision))).length === 0) break;
  }

  /** Looks up the packed bases that have not come by, if `isEnd` or they are too many. */
  async lookUp(isEnd: boolean): Promise<void> {
    if (!isEnd && this.waitingCount <= WAITING_MAX) return;
    const all = [...this.waiting.values()].flatMap((paths) => [...paths.values()]);
    this.waiting.clear();
    this.waitingCount = 0;
    for (const needs of all.flatMap((each) => [...Map.groupBy(each, ({ base }) => base.operation).values()])) {
      await yieldIfDue();
      const id = needs[0]!.base;
      const { runs, deltaBases } = await this.layouts.at(id);
      // A content pack counts with the listed pack that refers to it, which is that of some revision of the chain.
      const chain = runs.some(({ source }) => isContentPack(source?.pack)) ? [id, ...deltaBases] : [];
      const homes = new Set(chain.flatMap(({ operation }) => packsOf(this.layouts.manifest, operation)));
      for (const [rank, ranges] of byRank(needs))
        for (const run of compose(joined(ranges, lengthOf(runs)), runs)) {
          const source = run.source!;
          for (const pack of isContentPack(source.pack) ? homes : [source.pack])
            if (pack) this.reference(pack.name, source, run, rank);
        }
    }
  }

  private pass(base: RevisionId, { offset, length }: Run<unknown>, rank: number): void {
    if (this.isSurelyLive(base)) return;
    const need = { source: undefined, offset, length, base, rank };
    const paths = this.waiting.get(base.revision) ?? this.waiting.set(base.revision, new Map()).get(base.revision)!;
    if (!paths.get(base.path)?.push(need)) paths.set(base.path, [need]);
    this.waitingCount += 1;
  }

  /** Turns the needs that wait for a revision into references, or passes them to its base. False if there are none. */
  private serve(
    home: string,
    { path, revision, operation, rank: own, runs, deltaBase, whole }: RankedRevision,
  ): boolean {
    const paths = this.waiting.get(revision);
    const needs = paths?.get(path);
    if (!paths || !needs || (operation && needs.some(({ base }) => base.operation !== operation))) return false;
    paths.delete(path);
    if (paths.size === 0) this.waiting.delete(revision);
    this.waitingCount -= needs.length;
    for (const [rank, ranges] of byRank(needs)) {
      if (rank >= own) continue;
      const needed = joined(ranges, lengthOf(runs));
      if (whole) for (const range of needed) this.reference(home, whole, range, rank);
      for (const run of compose(needed, runs))
        run.source ? this.reference(home, run.source, run, rank) : this.pass(deltaBase!, run, rank);
    }
    return true;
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

const byRank = (needs: Need[]): Iterable<[rank: number, ranges: Need[]]> =>
  needs.length === 1 ? [[needs[0]!.rank, needs]] : Map.groupBy(needs, ({ rank }) => rank);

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
