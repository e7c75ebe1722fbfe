import { HistoryDamagedError } from "../../storage/journal/packed.js";
import type { KeyRange } from "./keys.js";
import type { CatalogState, CatalogTable, Entry, RecentEntry } from "./state.js";

/** No copy of a table of the catalog can be read. */
export class CatalogDamagedError extends HistoryDamagedError {}

export interface TableSource {
  /** The sorted entries. Throws CatalogDamagedError. */
  read(table: CatalogTable): Promise<readonly Entry[]>;
  /** The catalog as it is now, for a reader whose tables may have been replaced. */
  current?(): Promise<CatalogState>;
}

/** The first position in `sorted` whose item is not before the one sought. */
export function firstOf<T>(sorted: readonly T[], isBefore: (item: T) => boolean): number {
  let low = 0;
  for (let high = sorted.length; low < high; ) {
    const middle = (low + high) >> 1;
    if (isBefore(sorted[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function sliceOf<Each extends RecentEntry>(sorted: readonly Each[], [from, to]: KeyRange): Each[] {
  return sorted.slice(
    firstOf(sorted, ([key]) => key < from),
    firstOf(sorted, ([key]) => key < to),
  );
}

/** Merges two sorted lists. Of two entries with one key, that of `newer` stays. */
export function merged<Each extends RecentEntry>(older: readonly Each[], newer: readonly Each[]): Each[] {
  const all: Each[] = [];
  let at = 0;
  for (const entry of newer) {
    for (; at < older.length && older[at]![0] <= entry[0]; at++) if (older[at]![0] < entry[0]) all.push(older[at]!);
    all.push(entry);
  }
  return all.concat(older.slice(at));
}

export const withoutRemoved = (entries: readonly RecentEntry[]): Entry[] =>
  entries.filter((entry): entry is Entry => entry[1] !== null);

/** The position of the table that has `key`; 0 if there is no table. */
export const tableAt = (tables: readonly CatalogTable[], key: string): number =>
  Math.max(0, firstOf(tables, ({ from }) => from <= key) - 1);

/**
 * Reads the catalog of one manifest as a sorted map.
 *
 * An update removes the tables that it has replaced. A reader that misses one takes that range of keys from the current
 * manifest. So it sees each entry as its manifest has it, or as it was later. A change that is based on such a read
 * cannot commit, since its manifest is no longer the current one.
 */
export class CatalogEntries {
  constructor(
    readonly state: CatalogState,
    private readonly source: TableSource,
  ) {}

  async get(key: string): Promise<string | undefined> {
    const range = [key, `${key}\0`] as const;
    const [own] = sliceOf(this.state.recent, range);
    if (own) return own[1] ?? undefined;
    return (await this.stored(tableAt(this.state.tables, key), range))[0]?.[1];
  }

  /** Yields the entries of one table at a time. With `isReversed`, the last comes first. */
  async *batches([from, to]: KeyRange, isReversed = false): AsyncGenerator<Entry[]> {
    const { tables, recent } = this.state;
    const first = tableAt(tables, from);
    const count = this.tablesIn([from, to]);
    for (let step = 0; step < count; step++) {
      const at = isReversed ? first + count - 1 - step : first + step;
      const range = [at > first ? tables[at]!.from : from, at < first + count - 1 ? tables[at + 1]!.from : to] as const;
      const entries = withoutRemoved(merged<RecentEntry>(await this.stored(at, range), sliceOf(recent, range)));
      if (entries.length > 0) yield isReversed ? entries.reverse() : entries;
    }
  }

  async all(range: KeyRange): Promise<Entry[]> {
    return (await Array.fromAsync(this.batches(range))).flat();
  }

  /** How many tables a read of `range` takes; at least one. */
  tablesIn([from, to]: KeyRange): number {
    const { tables } = this.state;
    return Math.max(1, firstOf(tables, (table) => table.from < to) - tableAt(tables, from));
  }

  private async stored(at: number, range: KeyRange): Promise<readonly Entry[]> {
    const table = this.state.tables[at];
    try {
      return table ? sliceOf(await this.source.read(table), range) : [];
    } catch (error) {
      const now = error instanceof CatalogDamagedError && (await this.source.current?.());
      if (!now || now.tables.some(({ name }) => name === table?.name)) throw error;
      return await new CatalogEntries(now, this.source).all(range);
    }
  }
}
