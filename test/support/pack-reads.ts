import type { TestContext } from "node:test";
import { type Block, BlockKind } from "../../services/history/packs/block.js";
import { PackFile } from "../../services/history/packs/pack-file.js";
import { Packs } from "../../services/history/packs/packs.js";
import { StoredPath } from "../../services/history/packs/stored-path.js";

export interface PackReads {
  /** How often a block of revisions was unpacked, and how many different blocks those were. */
  blocks: number;
  distinctBlocks: number;
  /** The packed changes that lookups and scans have returned. */
  records: number;
  /** How often a leaf of a head table, or a block of contents, was unpacked. */
  leaves: number;
  contentBlocks: number;
}

const noReads = (): PackReads => ({ blocks: 0, distinctBlocks: 0, records: 0, leaves: 0, contentBlocks: 0 });

/** Counts what this process reads from packs and head tables, until the test ends. A hit in a cache is no block. */
export function countPackReads(t: TestContext): { during(work: () => Promise<unknown>): Promise<PackReads> } {
  let reads = noReads();
  const seen = new Set<string>();
  const countBlock = ({ ref }: PackFile, { kind, number }: Block): void => {
    if (kind === BlockKind.heads) reads.leaves += 1;
    if (kind === BlockKind.contents) reads.contentBlocks += 1;
    if (kind !== BlockKind.revisions) return;
    reads.blocks += 1;
    reads.distinctBlocks = seen.add(`${ref.name}/${number}`).size;
  };
  const counted = <Found extends object | undefined>(found: Found): Found => {
    if (found) reads.records += "changes" in found ? (found.changes as unknown[]).length : 1;
    return found;
  };
  // Not `t.mock`, which keeps the result and a stack trace of each call.
  const { read, readRun } = PackFile.prototype;
  const { find, below, path } = Packs.prototype;
  const { decode, changeAt } = StoredPath.prototype;
  t.after(() => {
    Object.assign(PackFile.prototype, { read, readRun });
    Object.assign(Packs.prototype, { find, below, path });
    Object.assign(StoredPath.prototype, { decode, changeAt });
  });
  PackFile.prototype.read = function (block) {
    countBlock(this, block);
    return read.call(this, block);
  };
  PackFile.prototype.readRun = function (blocks) {
    for (const block of blocks) countBlock(this, block);
    return readRun.call(this, blocks);
  };
  Packs.prototype.find = function (...all) {
    return find.apply(this, all).then(counted);
  };
  Packs.prototype.below = function (...all) {
    return below.apply(this, all).then(counted);
  };
  Packs.prototype.path = function (...all) {
    return path.apply(this, all).then(counted);
  };
  StoredPath.prototype.decode = function () {
    return counted(decode.call(this));
  };
  StoredPath.prototype.changeAt = function (revision) {
    return counted(changeAt.call(this, revision));
  };
  return {
    async during(work) {
      reads = noReads();
      seen.clear();
      await work();
      return { ...reads };
    },
  };
}
