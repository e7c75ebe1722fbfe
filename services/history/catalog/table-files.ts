import { Cache } from "../../memory/cache.js";
import type { OperationId } from "../../model/operation.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { inHistory } from "../../volume/store/history-root.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { CatalogDamagedError } from "./entries.js";
import type { CatalogTable, Entry } from "./state.js";
import { bytesOf, CATALOG_DIRECTORY, copiesOfTable, decodeTable, digestOfTable, encodeTable } from "./table-format.js";

/** What an entry takes in memory beside its characters. */
const ENTRY_BYTES = 120;

/** The tables of the catalog on the volume. Each is stored twice, as the manifest is. */
export class TableFiles {
  private readonly cache = new Cache<string, readonly Entry[]>("catalogTables", {
    unitsOf: (entries) => bytesOf(entries) + ENTRY_BYTES * entries.length,
  });

  constructor(
    private readonly volume: Volume,
    private readonly nextOperation: () => OperationId,
  ) {}

  /** Throws CatalogDamagedError. */
  read(table: CatalogTable): Promise<readonly Entry[]> {
    return this.cache.load(table.name, async () => decodeTable(await this.soundBytesOf(table)));
  }

  /** The names of the table's copies that are damaged or missing. */
  async badCopiesOf(table: CatalogTable): Promise<string[]> {
    const bad: string[] = [];
    for (const copy of copiesOfTable(table)) {
      const bytes = await this.bytesOf(table, copy).catch((error: unknown) => {
        if (!isUnreadable(error)) throw error;
      });
      if (!bytes) bad.push(copy);
    }
    return bad;
  }

  /** Writes `copy` again from the other one. Throws CatalogDamagedError. */
  async renew(table: CatalogTable, copy: string): Promise<void> {
    const { volume } = this;
    const draft = inHistory(volume, `fenced/${this.nextOperation()}.catalog`);
    try {
      await this.create(draft, await this.soundBytesOf(table));
      await renameOnce(volume, volume.control(draft), volume.control(copy));
    } catch (error) {
      await volume.unlink(volume.control(draft)).catch(() => undefined);
      throw error;
    }
    await volume.syncDirectory(volume.control(CATALOG_DIRECTORY));
  }

  /** Writes tables for the manifest of that generation and epoch, durably. After a failure it leaves none. */
  async write(parts: readonly { from: string; entries: readonly Entry[] }[], generation: number, epoch: number) {
    const { volume } = this;
    const tables: CatalogTable[] = [];
    await succeeded(volume.makeDirectory(volume.control(CATALOG_DIRECTORY)), ["EEXIST"]);
    try {
      for (const { from, entries } of parts) {
        const bytes = encodeTable(entries);
        const name = `${generation}.${this.nextOperation()}.${epoch}`;
        tables.push({ from, name, sizeBytes: bytes.length, sha256: digestOfTable(bytes) });
        for (const copy of copiesOfTable({ name })) await this.create(copy, bytes);
        this.cache.set(name, entries);
      }
      await volume.syncDirectory(volume.control(CATALOG_DIRECTORY));
    } catch (error) {
      await this.remove(tables);
      throw error;
    }
    return tables;
  }

  /** Failures are ignored, since the next sweep removes what is left. */
  async remove(tables: readonly CatalogTable[]): Promise<void> {
    for (const table of tables) {
      this.cache.delete(table.name);
      for (const copy of copiesOfTable(table))
        await this.volume.unlink(this.volume.control(copy)).catch(() => undefined);
    }
  }

  private async create(name: string, bytes: Buffer): Promise<void> {
    await using handle = await this.volume.create(this.volume.control(name));
    await handle.write(bytes, 0);
    await handle.sync();
  }

  /** One unreadable copy costs nothing. But it does not prove a loss, so its error is thrown if no copy is sound. */
  private async soundBytesOf(table: CatalogTable): Promise<Buffer> {
    let failure: unknown;
    for (const copy of copiesOfTable(table))
      try {
        const bytes = await this.bytesOf(table, copy);
        if (bytes) return bytes;
      } catch (error) {
        if (!isUnreadable(error)) throw error;
        failure = error;
      }
    if (failure) throw failure;
    throw new CatalogDamagedError(
      `${copiesOfTable(table)[0]}, a table of snapshots, and its copy are damaged or missing`,
    );
  }

  private async bytesOf({ sizeBytes, sha256 }: CatalogTable, copy: string): Promise<Buffer | undefined> {
    const { volume } = this;
    const name = volume.control(copy);
    const read = () => readWhole(volume, name, sizeBytes);
    // A network client may not show a file that another host has just made. `isThere` bypasses its cache.
    const bytes = (await read()) ?? ((await volume.isThere(name)) ? await read() : undefined);
    return bytes && digestOfTable(bytes) === sha256 ? bytes : undefined;
  }
}
