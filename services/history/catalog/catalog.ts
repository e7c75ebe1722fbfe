import { LRUCache } from "lru-cache";
import { yieldIfDue } from "../../model/async/event-loop.js";
import type { CapturedTree, CapturedTrees } from "../../model/captured-state.js";
import { isWithin, treesAbove } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { CatalogEdit } from "./edit.js";
import { CatalogEntries, firstOf, sliceOf, type TableSource, withoutRemoved } from "./entries.js";
import { KEYS, kindOf, type RecordKind, rangeAt, rangeOf, rangesWithin } from "./keys.js";
import type { CatalogState, Entry } from "./state.js";

/** About how many records the lists of `snapshotsAbove` and of `capturesAbove` hold that are kept for the next path. */
const KEPT_MAX = 20_000;
/** How many characters of excludes stay parsed. */
const LISTS_KEPT_MAX = 4 * 1024 * 1024;

type Records = { s: Snapshot; c: CapturedTree };

const NONE: readonly never[] = [];

export const oldestFirst = (left: Snapshot, right: Snapshot): number =>
  left.generation - right.generation || left.id - right.id;

/** The order of the records above a path. Captured trees stay as they are read, the deepest last. */
const ORDERS: { [Kind in RecordKind]: (left: Records[Kind], right: Records[Kind]) => number } = {
  s: oldestFirst,
  c: () => 0,
};

/** An entry counts for an eighth at most, so that the list of a tree with very many records stays, too. */
const keptLists = <T>() =>
  new LRUCache<string, readonly T[]>({
    maxSize: KEPT_MAX,
    sizeCalculation: ({ length }) => Math.min(KEPT_MAX / 8, 4 + length),
  });

/**
 * Finds the snapshots and captured trees of one manifest. Each method reads only the tables that hold what it asks for,
 * and may throw CatalogDamagedError. Lists of snapshots are oldest first.
 */
export class SnapshotCatalog implements CapturedTrees {
  private readonly entries: CatalogEntries;
  private readonly kept: { [Kind in RecordKind]: LRUCache<string, readonly Records[Kind][]> } = {
    s: keptLists(),
    c: keptLists(),
  };
  private readonly lists = new LRUCache<string, readonly string[]>({
    maxSize: LISTS_KEPT_MAX,
    sizeCalculation: (list) => Math.min(LISTS_KEPT_MAX / 2, 100 + list.join().length),
  });

  constructor(
    readonly state: CatalogState,
    source: TableSource,
  ) {
    this.entries = new CatalogEntries(state, source);
  }

  async withId(id: number): Promise<Snapshot | undefined> {
    const text = await this.entries.get(KEYS.id(id));
    return text === undefined ? undefined : await this.recordOf<Snapshot>(text);
  }

  /** Those of `ids` that exist, in that order. */
  async withIds(ids: Iterable<number>): Promise<Snapshot[]> {
    const found: Snapshot[] = [];
    for (const id of ids) {
      const snapshot = await this.withId(id);
      if (snapshot) found.push(snapshot);
      await yieldIfDue();
    }
    return found;
  }

  async named(name: string): Promise<Snapshot | undefined> {
    const id = await this.entries.get(KEYS.name(name));
    return id === undefined ? undefined : await this.withId(Number(id));
  }

  /** The ids of the snapshots whose names begin with `prefix`. */
  async idsNamed(prefix: string): Promise<number[]> {
    const key = KEYS.name(prefix);
    // A name has only ASCII characters.
    return (await this.entries.all([key, `${key}\uffff`])).map(([, id]) => Number(id));
  }

  /** The snapshots of exactly this tree. */
  snapshotsOf(tree: string): Promise<Snapshot[]> {
    return this.recordsAt(tree, "s");
  }

  /** The snapshots of `path` and of the trees above it. Neighbouring paths mostly get the same array. */
  snapshotsAbove(path: string): Promise<readonly Snapshot[]> {
    return this.above(path, "s");
  }

  /** The time of a snapshot of that generation which has `path`. */
  async timeOf(path: string, generation: number): Promise<number | undefined> {
    const all = await this.snapshotsAbove(path);
    return all[firstOf(all, (each) => each.generation < generation)]?.timeMs;
  }

  /** The snapshots of `tree` and of the trees below it, by tree. */
  snapshotsWithin(tree: string): AsyncGenerator<Snapshot> {
    return this.within(tree, "s");
  }

  /** The snapshots of the trees above `tree`, and then as `snapshotsWithin`. */
  snapshotsAround(tree: string): AsyncGenerator<Snapshot> {
    return this.around(tree, "s");
  }

  /** The snapshots with an id above `afterId`. With `isReversed`, those below it, newest first. */
  async *snapshotsAfter(afterId: number, isReversed = false): AsyncGenerator<Snapshot> {
    const [from, to] = rangeOf("i");
    const end = Number.isFinite(afterId) ? KEYS.id(afterId) : to;
    for await (const batch of this.entries.batches(isReversed ? [from, end] : [KEYS.id(afterId + 1), to], isReversed))
      yield* await this.recordsOf<Snapshot>(batch);
  }

  /** How many tables `snapshotsWithin` reads. */
  tablesWithin(tree: string): number {
    return rangesWithin(tree).reduce((sum, range) => sum + this.entries.tablesIn(range), 0);
  }

  /** The snapshots that unsettled alarms keep at, above and below `tree`. With `hasSettled`, those of all alarms. */
  async goodStates(tree = "", hasSettled = false): Promise<Snapshot[]> {
    const ids = (await this.entries.all(rangeOf("a"))).flatMap(([, text]) => {
      const [id, path, isUnsettled]: [number, string, boolean] = JSON.parse(text);
      return (isUnsettled || hasSettled) && (isWithin(path, tree) || isWithin(tree, path)) ? id : [];
    });
    return await this.withIds(ids.sort((left, right) => left - right));
  }

  /** The snapshots that one alarm keeps. */
  async keptBy(incident: string): Promise<Snapshot[]> {
    return await this.withIds(
      (await this.entries.all(rangeOf(`a${incident}.`))).map(([, text]) => JSON.parse(text)[0]),
    );
  }

  async expiredAt(nowMs: number): Promise<Snapshot[]> {
    const ids = (await this.entries.all(["e", KEYS.expiry(Math.floor(nowMs) + 1, 0)])).map(([, id]) => Number(id));
    return await this.withIds(ids.sort((left, right) => left - right));
  }

  /** The digests of the paths that purges have taken out of snapshots whose last edit was at or after `timeMs`. */
  async erasedSince(timeMs: number): Promise<string[]> {
    const digests = new Set<string>();
    for await (const batch of this.entries.batches([KEYS.erased(timeMs, 0), rangeOf("p")[1]]))
      for (const [, text] of batch) for (const digest of JSON.parse(text)) digests.add(digest);
    return [...digests];
  }

  /** How many snapshots `identity` has made, and the size of their records and different excludes. */
  async ownedBy(identity: string): Promise<{ count: number; sizeBytes: number }> {
    return {
      count: await this.countAt(KEYS.owned(identity)),
      sizeBytes: await this.countAt(KEYS.ownedBytes(identity)),
    };
  }

  /** The captures of exactly this tree. */
  capturesOf(tree: string): Promise<CapturedTree[]> {
    return this.recordsAt(tree, "c");
  }

  capturesAbove(path: string): Promise<readonly CapturedTree[]> {
    return this.above(path, "c");
  }

  capturesAround(tree: string): AsyncGenerator<CapturedTree> {
    return this.around(tree, "c");
  }

  /** The captured trees that have changed since `before`, and some others. */
  async *capturesSince(before: CatalogState): AsyncGenerator<CapturedTree> {
    const { tables, recent } = this.state;
    const [from, to] = rangeOf("t");
    const old = new Set(before.tables.map(({ name }) => name));
    for (let at = 0; at < Math.max(1, tables.length); at++) {
      const [first = from, end = to] = [tables[at]?.from, tables[at + 1]?.from];
      const range = [[first, from].sort()[1]!, [end, to].sort()[0]!] as const;
      if (range[0] >= range[1]) continue;
      const isOld = old.has(tables[at]?.name ?? "");
      const entries = isOld ? withoutRemoved(sliceOf(recent, range)) : await this.entries.all(range);
      yield* await this.recordsOf<CapturedTree>(entries.filter(([key]) => kindOf(key) === "c"));
    }
  }

  /** The state after `edit`, which was begun on this one. It writes nothing. */
  async after(edit: CatalogEdit): Promise<CatalogState> {
    const counts = new Map<string, number>();
    for (const key of edit.counters.sort()) counts.set(key, await this.countAt(key));
    return edit.result(counts);
  }

  private async countAt(key: string): Promise<number> {
    return Number((await this.entries.get(key)) ?? 0);
  }

  private async recordsAt<Kind extends RecordKind>(tree: string, kind: Kind): Promise<Records[Kind][]> {
    return await this.recordsOf(await this.entries.all(rangeAt(tree, kind)));
  }

  /** `keeps` is set for a directory. A path that is asked for itself is mostly a file, which nobody asks for again. */
  private async above<Kind extends RecordKind>(
    path: string,
    kind: Kind,
    keeps = false,
  ): Promise<readonly Records[Kind][]> {
    const { snapshots, trees } = this.state.totals;
    if ((kind === "s" ? snapshots : trees) === 0) return NONE;
    const kept = this.kept[kind];
    const known = kept.get(path);
    if (known) return known;
    const parent = path.slice(0, Math.max(0, path.lastIndexOf("/")));
    const outer: readonly Records[Kind][] = path === "" ? NONE : await this.above(parent, kind, true);
    const own = await this.recordsAt(path, kind);
    const all = own.length === 0 ? outer : [...outer, ...own].sort(ORDERS[kind]);
    if (keeps || own.length > 0) kept.set(path, all);
    return all;
  }

  private async *within<Kind extends RecordKind>(tree: string, kind: Kind): AsyncGenerator<Records[Kind]> {
    for (const range of rangesWithin(tree))
      for await (const batch of this.entries.batches(range))
        yield* await this.recordsOf<Records[Kind]>(batch.filter(([key]) => kindOf(key) === kind));
  }

  private async *around<Kind extends RecordKind>(tree: string, kind: Kind): AsyncGenerator<Records[Kind]> {
    for (const above of treesAbove(tree).reverse()) yield* await this.recordsAt(above, kind);
    yield* this.within(tree, kind);
  }

  private async recordsOf<T>(entries: readonly Entry[]): Promise<T[]> {
    const records: T[] = [];
    for (const [, text] of entries) {
      const record = await this.recordOf<T>(text);
      if (record) records.push(record);
      await yieldIfDue();
    }
    return records;
  }

  /** Undefined if the list of its excludes is gone. That shows a later catalog, in which the record is gone, too. */
  private async recordOf<T>(text: string): Promise<T | undefined> {
    const record = JSON.parse(text);
    const digest: string = record.exclude;
    record.exclude = digest === "" ? NONE : (this.lists.get(digest) ?? (await this.listOf(digest)));
    return record.exclude && record;
  }

  private async listOf(digest: string): Promise<readonly string[] | undefined> {
    const text = await this.entries.get(KEYS.list(digest));
    if (text !== undefined) this.lists.set(digest, JSON.parse(text));
    return this.lists.get(digest);
  }
}
