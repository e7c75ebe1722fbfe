import { LRUCache } from "lru-cache";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { asHint } from "../../model/async/hint.js";
import { extendedBytesOf } from "../../model/attributes/file-metadata.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import type { RevisionId } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import { isOperationId } from "../../model/operation.js";
import { firstIndex } from "../../model/search.js";
import type { ChangeKey } from "../../storage/journal/packed.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import { spanning } from "../manifest/manifest.js";
import type { Block } from "../packs/block.js";
import { BlockKind } from "../packs/block.js";
import { ChangeSearch } from "../packs/change-search.js";
import { BY_PATH } from "../packs/key-order.js";
import type { PackedChange, PackRef } from "../packs/pack.js";
import type { PackFile } from "../packs/pack-file.js";
import { changeIn, externalOf, recordOf } from "../packs/packed-change.js";
import type { Packs } from "../packs/packs.js";
import type { StoredChange } from "../packs/stored-change.js";

/** The most paths of a batch. Their decoded records take about 2 MiB (I14). */
export const BATCH_PATHS_MAX = 1024;
/** The most bytes of extended attributes in one batch. They can make a record a hundred times its usual size. */
const ATTRIBUTES_BYTES_MAX = 1024 * 1024;
/** How many items are handled between two chances for other calls. */
const SLICE_ITEMS = 128;
/** How many items may wait for blocks at once. On a network volume, each block costs a round trip. */
const WAITING_MAX = 8;
/** How many blocks are read at once when a batch goes through a pack in order. */
const AHEAD_BLOCKS = 8;

/** The most changes that are followed back from a head. For older states, a search is faster (revision-at.ts). */
const CHANGES_MAX = 8;

/** Synchronous access to the packs, within `TreeReader.map`. */
export interface Lookup {
  /** Undefined if the change is not packed, or is unreadable. A single call then finds it, or reports the error (I18). */
  find(key: ChangeKey): StoredChange | undefined;
}

/** A packed change with the location of its bytes. */
export type LocatedChange = ReturnType<typeof locatedChangeOf>;

export function locatedChangeOf(packed: PackedChange) {
  const record = recordOf(packed);
  return { record, change: changeIn({ record }), body: packed.body, generation: packed.generation };
}

/**
 * Reads the records of many paths from the packs of one manifest, for all work on trees. It waits only for blocks. What
 * it does for one path is synchronous, which is several times cheaper than a chain of calls that may each wait.
 */
export class TreeReader {
  private readonly packsOf = new LRUCache<OperationId, readonly ListedPack[]>(entriesAtMost(BATCH_PATHS_MAX));

  constructor(
    private readonly packs: Packs,
    readonly manifest: Manifest,
  ) {}

  /**
   * Calls `act` for each item, not always in order. A lookup that needs a block throws, and `act` is called again when
   * the block is there. So `act` must have no effect before its last lookup, and must not catch what that throws.
   */
  async map<Item, Result>(
    items: readonly Item[],
    act: (item: Item, lookup: Lookup, at: number) => Result,
  ): Promise<Result[]> {
    const results = new Array<Result>(items.length);
    const lookup = new BlockLookup(this.packs, (key) => this.candidatesFor(key));
    const mustWait = (at: number): boolean => {
      try {
        results[at] = act(items[at]!, lookup, at);
        return false;
      } catch (error) {
        if (error !== MISS) throw error;
        return true;
      }
    };
    for (let next = 0; next < items.length; ) {
      let waiting: number[] = [];
      for (const end = Math.min(items.length, next + SLICE_ITEMS); next < end && waiting.length < WAITING_MAX; next++)
        if (mustWait(next)) waiting.push(next);
      for (; waiting.length > 0; waiting = waiting.filter(mustWait)) await Promise.all(lookup.loading.splice(0));
      lookup.release();
      await yieldIfDue();
    }
    return results;
  }

  /** Decodes up to `BATCH_PATHS_MAX` changes. A result is undefined as for `Lookup.find`, or for `decoder`. */
  changes(keys: readonly (ChangeKey | undefined)[]): Promise<(LocatedChange | undefined)[]> {
    const decode = decoder();
    return this.map(keys, (key, lookup) => decode(key && lookup.find(key)));
  }

  /**
   * Follows each path back from its packed head to its change in the manifest of `generation`, which is what a snapshot
   * holds. "none" stands for a path that had none. A result is undefined as for `changes`, or after many later changes.
   */
  changesAt(heads: readonly RevisionId[], generation: number): Promise<(LocatedChange | "none" | undefined)[]> {
    const decode = decoder();
    return this.map(heads, (head, lookup) => {
      for (let id = head, changes = 0; changes < CHANGES_MAX; changes++) {
        const found = lookup.find(id);
        // The numbers can differ if this record was lost for a while, and the next change was numbered without it.
        if (found?.revision !== id.revision) break;
        if (found.generation <= generation) return decode(found);
        id = { ...found.base, path: head.path };
        if (id.revision === 0) return "none";
      }
      return undefined;
    });
  }

  private candidatesFor({ operation, path }: ChangeKey): readonly ListedPack[] {
    let packs = this.packsOf.get(operation);
    if (!packs) {
      packs = isOperationId(operation) ? this.manifest.packs.filter(spanning(operation)) : [];
      this.packsOf.set(operation, packs);
    }
    return packs.length > 1 ? this.packs.hints.candidates(packs, path) : packs;
  }
}

/** Decodes the changes of one batch. Once they have too many attributes, it returns undefined for the others. */
export function decoder(): (stored: StoredChange | undefined) => LocatedChange | undefined {
  let sizeBytes = 0;
  return (stored) => {
    if (!stored || sizeBytes >= ATTRIBUTES_BYTES_MAX) return undefined;
    const found = locatedChangeOf(stored.decode());
    const { content, directoryRights } = found.change;
    sizeBytes +=
      extendedBytesOf(content) + extendedBytesOf(externalOf(found.change)) + extendedBytesOf(directoryRights);
    return found;
  };
}

/** It is no Error, since a stack trace would cost more than the lookup. */
const MISS = Symbol("a block must be read first");

class BlockLookup implements Lookup {
  readonly loading: Promise<unknown>[] = [];
  /** In both maps, null stands for what cannot be read, and undefined for what is being read. */
  private readonly files = new Map<PackRef, PackFile | null | undefined>();
  /** The blocks that items have waited for. The shared cache may drop them before those items are repeated. */
  private readonly held = new Map<Block, Buffer | null | undefined>();

  constructor(
    private readonly packs: Packs,
    private readonly candidatesFor: (key: ChangeKey) => readonly PackRef[],
  ) {}

  find(key: ChangeKey): StoredChange | undefined {
    for (const pack of this.candidatesFor(key)) {
      const file = this.fileOf(pack);
      if (!file) continue;
      const search = new ChangeSearch(file, key);
      for (const block of search.blocks) {
        const raw = this.rawOf(file, block);
        const found = raw && search.in(raw, pack);
        if (found) return found;
      }
    }
    return undefined;
  }

  /** Lets go of the blocks, and remembers only those that failed. */
  release(): void {
    for (const [block, raw] of this.held) if (raw) this.held.delete(block);
  }

  private fileOf(pack: PackRef): PackFile | null {
    const file = this.files.get(pack);
    if (file !== undefined) return file;
    this.load(this.files, pack, () => this.packs.file(pack));
    throw MISS;
  }

  private rawOf(file: PackFile, block: Block): Buffer | null {
    const { packs, held } = this;
    const raw = held.has(block) ? held.get(block) : packs.tableIfCached(file, block);
    if (raw !== undefined) return raw;
    if (held.has(block)) throw MISS;
    const all = file.blocksOf(BlockKind.revisions);
    const at = firstIndex(all.length, (index) => all[index]!.offset >= block.offset);
    const isInOrder = at > 0 && file.order === BY_PATH && packs.tableIfCached(file, all[at - 1]!);
    for (const each of [block, ...(isInOrder ? all.slice(at + 1, at + AHEAD_BLOCKS) : [])])
      this.load(held, each, () => packs.table(file, each));
    throw MISS;
  }

  private load<Key, Value>(into: Map<Key, Value | null | undefined>, key: Key, read: () => Promise<Value>): void {
    if (into.has(key)) return;
    into.set(key, undefined);
    this.loading.push(asHint(read()).then((value) => into.set(key, value ?? null)));
  }
}
