import { SnapshotCatalog } from "../history/catalog/catalog.js";
import { CatalogDamagedError } from "../history/catalog/entries.js";
import type { CatalogTable, Entry } from "../history/catalog/state.js";
import { decodeTable } from "../history/catalog/table-format.js";
import { Cache } from "../memory/cache.js";
import { isOutOfReach, type MirrorReader } from "./reader.js";
import { fileOfTable, type MirrorState } from "./state.js";

/** Reads the snapshots of states from the mirror. It downloads only the tables that a question needs. */
export class MirroredCatalogs {
  /** Consecutive states share most of their tables. */
  private readonly tables = new Cache<string, readonly Entry[]>("catalogTables", { limit: 8 });

  constructor(private readonly reader: MirrorReader) {}

  of({ manifest }: MirrorState): SnapshotCatalog {
    return new SnapshotCatalog(manifest.catalog, {
      read: (table) => this.tables.load(table.name, () => this.read(table)),
    });
  }

  private async read(table: CatalogTable): Promise<Entry[]> {
    try {
      return decodeTable(Buffer.concat(await Array.fromAsync(this.reader.read(fileOfTable(table)))));
    } catch (error) {
      if (!isOutOfReach(error)) throw error;
      throw new CatalogDamagedError(`a table of its snapshots cannot be read (${error.message})`, { cause: error });
    }
  }
}
