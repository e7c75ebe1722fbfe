/**
 * Builds the head table of a large transaction: a sorted file with one row per changed path, which describes the path's
 * newest revision.
 */
import { byKey, fromRow, type HeadRow, toRow } from "../history/heads/entry.js";
import { mergeSorted } from "../history/heads/merged.js";
import { TableReader } from "../history/heads/table-reader.js";
import type { ListedTable } from "../history/manifest/manifest.js";
import type { Throttle } from "../history/packs/throttle.js";
import { DRAFT, discard, newTable, type TableDependencies } from "../history/writers/new-table.js";
import type { HeadEntry } from "../storage/journal/packed.js";

/** The minimum number of buffered rows that `spill` writes to a temporary table. */
const SPILLED_ROWS_MIN = 4_000;
const ROWS_AT_ONCE = 500;
const SLAB_BYTES = 64 * 1024;

/** Collects the head entries of a transaction. Spills them to temporary tables, to bound memory (I14). */
export class DraftHeads implements AsyncDisposable {
  private readonly rows: HeadRow[] = [];
  private buffer = Buffer.alloc(0);
  private readonly spilled: ListedTable[] = [];

  constructor(
    private readonly dependencies: TableDependencies,
    private readonly throttle: Throttle,
  ) {}

  add(entry: HeadEntry): void {
    // Copy the value out of Node's shared buffer pool, where it would pin neighbouring file contents in memory.
    const { key, value } = toRow(entry);
    if (value.length > this.buffer.length) this.buffer = Buffer.allocUnsafeSlow(SLAB_BYTES);
    this.rows.push({ key, value: this.buffer.subarray(0, value.copy(this.buffer)) });
    this.buffer = this.buffer.subarray(value.length);
  }

  async spill(): Promise<void> {
    if (this.rows.length >= SPILLED_ROWS_MIN)
      this.spilled.push(await newTable(this.dependencies, DRAFT, this.take(), this.throttle));
  }

  /** Merges all entries into one table, and sets their timestamps to `timeMs`. */
  table(timeMs: number): Promise<ListedTable> {
    const reader = new TableReader(this.dependencies.archive.packs.fresh());
    const sources = [...this.spilled.map((table) => reader.scan(table, { leavesAheadMax: 2 })), this.take()];
    const dated = async function* () {
      for await (const rows of mergeSorted(sources)) yield rows.map((row) => datedAt(row, timeMs));
    };
    return newTable(this.dependencies, DRAFT, dated(), this.throttle);
  }

  private async *take(): AsyncGenerator<HeadRow[]> {
    const rows = this.rows.splice(0).sort(byKey);
    while (rows.length > 0) yield rows.splice(0, ROWS_AT_ONCE);
  }

  /** Deletes the temporary tables. Leftovers are removed by the cleanup after this process has ended. */
  async [Symbol.asyncDispose](): Promise<void> {
    await discard(this.dependencies, this.spilled).catch(() => undefined);
  }
}

function datedAt(row: HeadRow, timeMs: number): HeadRow {
  const entry = fromRow(row);
  return toRow({ ...entry, timeMs, firstTimeMs: entry.firstTimeMs === entry.timeMs ? timeMs : entry.firstTimeMs });
}
