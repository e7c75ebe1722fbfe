/**
 * A head table maps paths to their newest changes. Its rows are in sorted "leaf" blocks. A "section" is an index block
 * that lists consecutive leaves, with a Bloom filter of their keys.
 */

import { Cache } from "../../memory/cache.js";
import { eachOf } from "../../model/async/each.js";
import { type Block, BlockKind } from "../packs/block.js";
import { PackDamagedError, type PackRef } from "../packs/pack.js";
import type { PackFile } from "../packs/pack-file.js";
import type { Packs, ScanOptions } from "../packs/packs.js";
import { blocksWith } from "../packs/table.js";
import { bloomHashOf, mayHold } from "./bloom.js";
import type { HeadRow } from "./entry.js";
import { TablePage } from "./page.js";
import { leafBlockOf } from "./section.js";

/** The most leaves that a scan reads at once. It starts with one and doubles, so that a short scan reads little. */
const LEAVES_AHEAD_MAX = 32;

/** How many leaves a search reads at once. On a network volume, each costs a round trip. */
const LEAVES_PARALLEL = 16;

/** A key that sorts after every path, since the byte 0xff never occurs in UTF-8. */
export const END_KEY = "\xff";

export interface TableScan extends ScanOptions {
  readonly fromKey?: string;
  /** The exclusive upper bound of the scan. */
  readonly toKey?: string;
  /** Filters sections and leaves before they are read. */
  readonly wants?: (block: Block) => boolean;
  /** Read-ahead limit. Lower it when merging many tables, since each buffers this many leaves. */
  readonly leavesAheadMax?: number;
}

/** Reads single head tables. Each method may throw pack errors. */
export class TableReader {
  private readonly sections = new Cache<string, TablePage>("headSections", { unitsOf: (page) => page.memoryBytes });
  private readonly leaves = new Cache<string, TablePage>("headLeaves", { unitsOf: (page) => page.memoryBytes });

  constructor(private readonly packs: Packs) {}

  async find(table: PackRef, key: string): Promise<HeadRow | undefined> {
    const file = await this.packs.file(table);
    const block = sectionWith(file, key);
    const section = block && (await this.cached(file, block));
    if (!section || !mayHold(section.at(0).value, bloomHashOf(key))) return undefined;
    return (await this.cached(file, leafBlockOf(section.at(section.search(key))))).rowOf(key);
  }

  /** As `find` for a batch. It reads each block once, however many of the keys lie in it. */
  async findAll(table: PackRef, keys: readonly string[]): Promise<(HeadRow | undefined)[]> {
    const file = await this.packs.file(table);
    const rows: (HeadRow | undefined)[] = keys.map(() => undefined);
    for (const [block, inSection] of Map.groupBy(keys.keys(), (at) => sectionWith(file, keys[at]!))) {
      if (!block) continue;
      const section = await this.cached(file, block);
      const filter = section.at(0).value;
      const likely = inSection.filter((at) => mayHold(filter, bloomHashOf(keys[at]!)));
      if (likely.length === 0) continue;
      const byLeaf = Map.groupBy(likely, (at) => section.search(keys[at]!));
      await eachOf(byLeaf, LEAVES_PARALLEL, async ([index, inLeaf]) => {
        const leaf = await this.cached(file, leafBlockOf(section.at(index)));
        for (const at of inLeaf) rows[at] = leaf.rowOf(keys[at]!);
      });
    }
    return rows;
  }

  /** Yields the rows of a key range in order, in non-empty batches. */
  async *scan(table: PackRef, scan: TableScan = {}): AsyncGenerator<HeadRow[]> {
    const { fromKey = "", toKey = END_KEY, wants = () => true, throttle, onDamage } = scan;
    const file = await this.packs.file(table);
    const skipped = (error: unknown): undefined => {
      if (!(onDamage && error instanceof PackDamagedError)) throw error;
      onDamage(error);
    };
    // When skipping damage, read leaves singly, so that a damaged one does not fail its neighbours.
    const aheadMax = onDamage ? 1 : (scan.leavesAheadMax ?? LEAVES_AHEAD_MAX);
    let ahead = 0;
    for (const block of blocksWith(file.blocks, { firstKey: fromKey, lastKey: toKey })) {
      const section = wants(block) ? await this.cached(file, block).catch(skipped) : undefined;
      const leaves = section ? leavesIn(section, fromKey, toKey).filter(wants) : [];
      while (leaves.length > 0) {
        const run = takeRun(leaves, Math.min(aheadMax, ahead || 1));
        const reading = ahead === 0 ? Promise.all([this.cached(file, run[0]!)]) : pagesOf(file, run);
        ahead = Math.min(aheadMax, 2 * ahead || 1);
        const rows: HeadRow[] = [];
        for (const page of (await reading.catch(skipped)) ?? [])
          for (let at = page.search(fromKey), end = page.search(toKey); at < end; at++) rows.push(page.at(at));
        await throttle?.spend(run.reduce((sum, { length }) => sum + length, 0));
        if (rows.length > 0) yield rows;
      }
    }
  }

  /** Compares each block on the volume with its digest. `spend` is called with the number of bytes read. */
  async check(table: PackRef, spend: (sizeBytes: number) => Promise<void>): Promise<void> {
    const file = await this.packs.file(table);
    for (const block of file.blocks) {
      const leaves = leavesIn(new TablePage(await file.read(block)), "", END_KEY);
      await file.checkRun(leaves);
      await spend(leaves.reduce((sum, { length }) => sum + length, block.length));
    }
  }

  private cached(file: PackFile, block: Block): Promise<TablePage> {
    const cache = block.kind === BlockKind.section ? this.sections : this.leaves;
    return cache.load(`${file.ref.name}/${block.number}`, async () => new TablePage(await file.read(block)));
  }
}

const sectionWith = ({ blocks }: PackFile, key: string): Block | undefined =>
  blocksWith(blocks, { firstKey: key, lastKey: key })[0];

function leavesIn(section: TablePage, fromKey: string, toKey: string): Block[] {
  const leaves: Block[] = [];
  const last = Math.min(section.length - 1, section.search(toKey));
  for (let at = Math.max(1, section.search(fromKey)); at <= last; at++) leaves.push(leafBlockOf(section.at(at)));
  return leaves;
}

/** Removes and returns up to `countMax` leaves from the front of `leaves`, as long as they are adjacent in the file. */
function takeRun(leaves: Block[], countMax: number): Block[] {
  let count = 1;
  while (count < countMax && leaves[count]?.number === leaves[0]!.number + count) count += 1;
  return leaves.splice(0, count);
}

const pagesOf = async (file: PackFile, run: readonly Block[]): Promise<TablePage[]> =>
  (await file.readRun(run)).map((raw) => new TablePage(raw));
