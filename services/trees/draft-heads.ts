/**
 * Builds the head table of a large transaction: a sorted file with one row per changed path, which describes the path's
 * newest revision.
 */

import { byKey, type HeadRow, redate, toRow } from "../history/heads/entry.js";
import { mergeSorted } from "../history/heads/merged.js";
import { TableReader } from "../history/heads/table-reader.js";
import type { ListedTable } from "../history/manifest/manifest.js";
import type { Throttle } from "../history/packs/throttle.js";
import { DRAFT, discard, newTable, type TableDependencies } from "../history/writers/new-table.js";
import { Slabs } from "../model/slabs.js";
import type { HeadEntry } from "../storage/journal/packed.js";

/** The minimum number of buffered rows that `spill` writes to a temporary table. */
const SPILLED_ROWS_MIN = 4_000;
const ROWS_AT_ONCE = 500;

/** Collects the head entries of a transaction. Spills them to temporary tables, to bound memory (I14). */
export class DraftHeads implements AsyncDisposable {
  private readonly rows: HeadRow[] = [];
  private readonly slabs = new Slabs();
  private readonly spilled: ListedTable[] = [];

  constructor(
    private readonly dependencies: TableDependencies,
    private readonly throttle: Throttle,
  ) {}

  add(entry: HeadEntry): void {
    this.rows.push(toRow(entry, (sizeBytes) => this.slabs.take(sizeBytes)));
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
      for await (const rows of mergeSorted(sources)) {
        for (const row of rows) redate(row, timeMs);
        yield rows;
      }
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
