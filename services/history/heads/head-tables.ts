import { eachOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import type { FilePath } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { ListedTable, Manifest } from "../manifest/manifest.js";
import type { Manifests } from "../manifest/manifests.js";
import { isPackDamage } from "../packs/failures.js";
import type { PackDamagedError, PackMissingError } from "../packs/pack.js";
import type { Packs } from "../packs/packs.js";
import { fromRow, type HeadRow, headKeyOf, isForgotten, isTombstone, laterOf, toRow } from "./entry.js";
import { headInPacks, laterRow, rowsInPacks } from "./from-packs.js";
import { mergeSorted } from "./merged.js";
import { END_KEY, TableReader, type TableScan } from "./table-reader.js";

const PATHS_PARALLEL = 32;

export type TableDamage = PackDamagedError | PackMissingError;

export const isTableDamage = (error: unknown): error is TableDamage =>
  isPackDamage(error) && error.pack.endsWith(".heads");

/**
 * Looks up the newest packed change of each path in a manifest's head tables, an LSM tree in which the newest table
 * with the path wins. An unreadable table never means "no such path": the lookup falls back to searching every pack,
 * which is slow (H13).
 *
 * Calls throw pack errors, also when the manifest is stale. `Archive.withManifestRetry` retries those.
 */
export class HeadTables {
  readonly reader: TableReader;
  /** By name: the tables that this replica has found damaged. */
  private readonly damaged = new Map<string, TableDamage>();

  constructor(
    private readonly manifests: Manifests,
    private readonly packs: Packs,
  ) {
    this.reader = new TableReader(packs);
  }

  /** The newest packed change of `path`. Undefined if it has none, or is "forgotten": its whole history was removed. */
  async find(manifest: Manifest, path: FilePath): Promise<HeadEntry | undefined> {
    const key = headKeyOf(path);
    let asksPacks = !manifest.heads;
    let entry: HeadEntry | undefined;
    for (let at = (manifest.heads?.length ?? 0) - 1; at >= 0 && !entry; at--) {
      try {
        const row = await this.reader.find(manifest.heads![at]!, key);
        entry = row && fromRow(row);
      } catch (error) {
        await this.note(error);
        asksPacks = true;
      }
    }
    const packed = asksPacks && (await headInPacks(this.packs, manifest.packs, path));
    // A table is unreadable, and some history has been erased (`erasures`). The unreadable table may say that this
    // deleted path was forgotten, or created again from revision 1. So ignore the tombstone, and rely on the packs.
    if (asksPacks && manifest.erasures && (entry?.type === "nothing" || entry?.type === "forgotten")) entry = undefined;
    if (packed) entry = laterOf(entry, packed);
    return entry?.type === "forgotten" ? undefined : entry;
  }

  /** As `find` for a batch. Throws if one of the paths cannot be looked up. */
  async findAll(manifest: Manifest, paths: readonly FilePath[]): Promise<(HeadEntry | undefined)[]> {
    const entries = manifest.heads && (await asHint(this.inTables(manifest.heads, paths)));
    if (entries) return entries;
    // Only the paths of a damaged block need the slow search of the packs.
    const found: (HeadEntry | undefined)[] = paths.map(() => undefined);
    await eachOf(paths, PATHS_PARALLEL, async (path, at) => {
      found[at] = await this.find(manifest, path);
    });
    return found;
  }

  private async inTables(tables: readonly ListedTable[], paths: readonly FilePath[]) {
    const entries: (HeadEntry | undefined)[] = paths.map(() => undefined);
    let open = [...paths.keys()];
    let keys = paths.map(headKeyOf);
    for (let at = tables.length - 1; at >= 0 && open.length > 0; at--) {
      const rows = await this.reader.findAll(tables[at]!, keys);
      if (!rows.some(Boolean)) continue;
      for (const [index, row] of rows.entries()) if (row && !isForgotten(row)) entries[open[index]!] = fromRow(row);
      open = open.filter((_, index) => !rows[index]);
      keys = keys.filter((_, index) => !rows[index]);
    }
    return entries;
  }

  /** The entries at and below `tree` in byte order, starting after the path `after`. */
  async *within(manifest: Manifest, tree: string, after = "", scan: TableScan = {}): AsyncGenerator<HeadEntry> {
    for await (const rows of this.rowsWithin(manifest, tree, after, scan)) for (const row of rows) yield fromRow(row);
  }

  /** As `within`, but yields batches of undecoded rows. A batch may be empty. */
  async *rowsWithin(manifest: Manifest, tree: string, after = "", scan: TableScan = {}): AsyncGenerator<HeadRow[]> {
    const treeKey = headKeyOf(tree);
    const afterKey = headKeyOf(after);
    // Look up the entry of `tree` itself separately. It is not adjacent to the range `tree/…`, because names such as
    // `tree.old` sort in between.
    const own = treeKey > afterKey && (await this.find(manifest, tree as FilePath));
    if (own) yield [toRow(own)];
    const [firstKey, toKey] = tree === "" ? ["", END_KEY] : [`${treeKey}/`, `${treeKey}0`];
    let fromKey = afterKey < firstKey ? firstKey : `${afterKey}\0`;
    for (let asksPacks = !manifest.heads; fromKey < toKey; asksPacks = true) {
      const range = { ...scan, fromKey, toKey };
      const tables = manifest.heads ?? [];
      const rows = asksPacks
        ? mergeSorted(
            [this.whatReads(manifest, tables, range), rowsInPacks(this.packs, manifest.packs, tree, fromKey)],
            laterRow,
          )
        : mergeSorted(tables.map((table) => this.reader.scan(table, range)));
      try {
        for await (const some of rows) {
          yield some.filter((row) => !isForgotten(row));
          fromKey = `${some.at(-1)!.key}\0`;
        }
        return;
      } catch (error) {
        if (asksPacks) throw error;
        await this.note(error);
      }
    }
  }

  /** The readable rows of `tables`. As in `find`, tombstones are dropped if damage may hide that they are outdated. */
  async *whatReads(manifest: Manifest, tables: readonly ListedTable[], scan: TableScan): AsyncGenerator<HeadRow[]> {
    const isInDoubt = manifest.erasures !== undefined && this.damageIn(manifest).length > 0;
    for await (const rows of mergeSorted(tables.map((table) => this.salvaged(table, scan))))
      yield isInDoubt ? rows.filter((row) => !isTombstone(row)) : rows;
  }

  /** The damage that this replica has met in the tables of `manifest`. */
  damageIn({ heads = [] }: Manifest): TableDamage[] {
    return heads.flatMap(({ name }) => this.damaged.get(name) ?? []);
  }

  isDamaged(name: string): boolean {
    return this.damaged.has(name);
  }

  /**
   * Remembers that a table is damaged, so that maintenance rebuilds it. Rethrows `error` if it is not about table
   * damage, or if the table is no longer in the manifest.
   */
  async note(error: unknown): Promise<void> {
    if (!isTableDamage(error)) throw error;
    const names = new Set((await this.manifests.current()).manifest.heads?.map(({ name }) => name));
    if (!names.has(error.pack)) throw error;
    for (const name of this.damaged.keys()) if (!names.has(name)) this.damaged.delete(name);
    this.damaged.set(error.pack, error);
  }

  private async *salvaged(table: ListedTable, scan: TableScan): AsyncGenerator<HeadRow[]> {
    const found: TableDamage[] = [];
    try {
      yield* this.reader.scan(table, { ...scan, onDamage: (error) => (found[0] ??= error) });
    } catch (error) {
      if (!isTableDamage(error)) throw error;
      found.push(error);
    }
    for (const error of found) await this.note(error);
  }
}
