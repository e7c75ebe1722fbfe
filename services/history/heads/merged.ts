import type { HeadRow } from "./entry.js";

interface Cursor {
  readonly source: AsyncIterator<readonly HeadRow[]>;
  rows: readonly HeadRow[];
  at: number;
}

/**
 * Merges sorted streams of rows into one. `sources` must be ordered oldest first. `pick` chooses between two rows with
 * the same key. Only one batch of each source is in memory at a time.
 */
export async function* mergeSorted(
  sources: readonly AsyncIterable<readonly HeadRow[]>[],
  pick: (older: HeadRow, newer: HeadRow) => HeadRow = (_older, newer) => newer,
): AsyncGenerator<HeadRow[]> {
  let cursors: Cursor[] = sources.map((source) => ({ source: source[Symbol.asyncIterator](), rows: [], at: 0 }));
  for (;;) {
    for (const cursor of cursors)
      while (cursor.at === cursor.rows.length) {
        const next = await cursor.source.next();
        if (next.done) break;
        Object.assign(cursor, { rows: next.value, at: 0 });
      }
    cursors = cursors.filter(({ rows, at }) => at < rows.length);
    if (cursors.length === 0) return;
    const rows: HeadRow[] = [];
    for (let hasAll = true; hasAll; ) {
      let least: HeadRow | undefined;
      for (const cursor of cursors) {
        const row = cursor.rows[cursor.at]!;
        if (!least || row.key < least.key) least = row;
        else if (row.key === least.key) least = pick(least, row);
      }
      for (const cursor of cursors)
        if (cursor.rows[cursor.at]!.key === least!.key && ++cursor.at === cursor.rows.length) hasAll = false;
      rows.push(least!);
    }
    yield rows;
  }
}
