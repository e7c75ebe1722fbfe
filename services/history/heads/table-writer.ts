/**
 * Writes a head table, which maps paths to their newest changes. Its rows are in sorted "leaf" blocks. A "section" is
 * an index block that lists consecutive leaves, with a Bloom filter of their keys.
 */

import assert from "node:assert/strict";
import { NEVER_MS } from "../../storage/journal/packed.js";
import type { ListedTable } from "../manifest/manifest.js";
import { type Block, BlockKind } from "../packs/block.js";
import { type BlockOptions, BlockWriter } from "../packs/block-writer.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import type { Packs } from "../packs/packs.js";
import type { Throttle } from "../packs/throttle.js";
import { bloomHashOf, filterOf } from "./bloom.js";
import { dueMsOf, type HeadRow } from "./entry.js";
import { bytesOfRow, encodePage } from "./page.js";
import { leafRow } from "./section.js";
import { TableReader } from "./table-reader.js";

/**
 * The uncompressed size of a leaf. A lookup reads one leaf. Smaller leaves would compress badly, and would hardly speed
 * up a lookup, which also has to open the file.
 */
const LEAF_BYTES = 8 * 1024;
/** The most leaves per section. A full section covers about 6,000 paths, and takes 20 KiB. */
const LEAVES_MAX = 128;
const LEVEL = 3;

export interface TableOptions extends Pick<BlockOptions, "volumeId" | "operation"> {
  /** The table's file name in `history/packs/`. */
  readonly name: string;
  readonly throttle: Throttle;
}

/** Rows in the order of their keys, some at a time. */
export type Rows = AsyncIterable<readonly HeadRow[]> | Iterable<readonly HeadRow[]>;

/** Writes a table, makes it durable and reads it back. It holds one section in memory. A failure leaves no file. */
export async function writeTable(packs: Packs, options: TableOptions, rows: Rows): Promise<ListedTable> {
  const { volume } = packs;
  const file = volume.control(`${PACKS_DIRECTORY}/${options.name}`);
  const handle = await volume.create(file);
  try {
    let table: ListedTable;
    {
      await using _open = handle;
      await using blocks = new BlockWriter(handle, packs, { ...options, level: LEVEL });
      const writer = new TableWriter(blocks, options.throttle);
      for await (const some of rows) await writer.add(some);
      table = { name: options.name, ...(await writer.end()) };
    }
    await new TableReader(packs.fresh()).check(table, (sizeBytes) => options.throttle.spend(sizeBytes));
    await volume.syncDirectory(volume.control(PACKS_DIRECTORY));
    return table;
  } catch (error) {
    // An error from this cleanup would mask the original one. If the file stays, garbage collection removes it.
    await volume.unlink(file).catch(() => undefined);
    throw error;
  }
}

class TableWriter {
  private readonly facts = { entries: 0, dueMs: NEVER_MS };
  private lastKey = "";
  private leaf: HeadRow[] = [];
  private leafBytes = 0;
  /** The first key of the section being built. */
  private firstKey = "";
  private leaves: Block[] = [];
  private hashes: number[] = [];

  constructor(
    private readonly blocks: BlockWriter,
    private readonly throttle: Throttle,
  ) {}

  async add(rows: readonly HeadRow[]): Promise<void> {
    for (const row of rows) {
      assert(row.key > this.lastKey, "a table has each path once, in order");
      this.lastKey = row.key;
      this.firstKey ||= row.key;
      this.hashes.push(bloomHashOf(row.key));
      this.leaf.push(row);
      this.leafBytes += bytesOfRow(row);
      if (this.leafBytes < LEAF_BYTES) continue;
      await this.endLeaf();
      if (this.leaves.length >= LEAVES_MAX) await this.endSection();
    }
  }

  async end(): Promise<Omit<ListedTable, "name">> {
    if (this.leaf.length > 0) await this.endLeaf();
    if (this.leaves.length > 0) await this.endSection();
    return { ...(await this.blocks.end()), ...this.facts };
  }

  private async endLeaf(): Promise<void> {
    const dueMs = Math.min(...this.leaf.map(dueMsOf));
    const block = await this.blocks.addUnlisted(BlockKind.heads, encodePage(this.leaf));
    this.leaves.push({ ...block, firstKey: "", lastKey: this.lastKey, dueMs });
    this.facts.entries += this.leaf.length;
    this.leaf = [];
    this.leafBytes = 0;
    await this.throttle.spend(block.length);
  }

  private async endSection(): Promise<void> {
    const { firstKey, lastKey } = this;
    const dueMs = Math.min(...this.leaves.map((leaf) => leaf.dueMs));
    const raw = encodePage([{ key: "", value: filterOf(this.hashes) }, ...this.leaves.map(leafRow)]);
    await this.blocks.add(BlockKind.section, raw, { firstKey, lastKey, dueMs });
    this.facts.dueMs = Math.min(this.facts.dueMs, dueMs);
    this.firstKey = "";
    this.leaves = [];
    this.hashes = [];
  }
}
