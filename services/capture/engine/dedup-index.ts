import { hash } from "node:crypto";
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { WHOLE_BYTES_MAX } from "../../history/packs/chunker.js";
import { memory } from "../../memory/budget.js";
import { DELTA_CONTENT_BYTES_MIN, type RevisionId } from "../../model/delta.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";

/** The maximum number of heads (newest revisions of files) in the index. The last fifth is reserved for large files. */
const HEADS_MAX = 600_000;
const SMALL_HEADS_MAX = 480_000;
/** The revision ids of this many heads are compressed together. */
const GROUP_HEADS = 64;
/** The number of maps that the index is split into. Resizing one large map would block the event loop. */
const SHARDS = 16;

type DedupCandidate = Pick<HeadEntry, "operation" | "path" | "revision" | "sha256" | "sizeBytes" | "inode" | "timeMs">;

/** A lookup key. Only large files are also indexed by inode and size. */
export type DedupKey = { readonly sha256: Uint8Array } | { readonly inode: bigint } | { readonly sizeBytes: number };

/**
 * An in-memory index of heads (newest revisions), to find a delta base for a renamed or copied file. Keys are truncated
 * hashes, so the caller must verify each match.
 */
export class DedupIndex implements Disposable {
  private readonly numbers = Array.from({ length: SHARDS }, () => new Map<number, number>());
  private readonly timesMs: number[] = [];
  private readonly groups: string[] = [];
  private open: string[] = [];
  private opened: { readonly group: number; readonly names: readonly string[] } | undefined;
  private readonly drawn = memory.draw("dedupIndex", 0);

  get isFull(): boolean {
    return this.timesMs.length >= HEADS_MAX;
  }

  add({ operation, path, revision, sha256, sizeBytes, inode, timeMs }: DedupCandidate): void {
    const number = this.timesMs.length;
    const isLarge = sizeBytes > WHOLE_BYTES_MAX;
    if (sizeBytes < DELTA_CONTENT_BYTES_MIN || number >= (isLarge ? HEADS_MAX : SMALL_HEADS_MAX)) return;
    this.timesMs.push(timeMs);
    for (const dedupKey of isLarge ? [{ sha256 }, { inode }, { sizeBytes }] : [{ sha256 }]) {
      const [shard, key] = this.slotOf(dedupKey);
      // Among heads with the same key, keep the newest, so that repeated copies of a file form a chain of deltas. When
      // the oldest copy expires, only its successor must then take over the bytes. If all copies referenced the oldest,
      // each of them would have to.
      if (!(this.timesMs[shard.get(key) ?? -1]! > timeMs)) shard.set(key, number);
    }
    if (this.open.push(`${revision} ${operation} ${path}`) < GROUP_HEADS) return;
    this.groups.push(deflateRawSync(this.open.join("\0"), { level: 1 }).toString("latin1"));
    this.open = [];
    this.drawn.resize(this.timesMs.length);
  }

  find(dedupKey: DedupKey): RevisionId | undefined {
    const [shard, key] = this.slotOf(dedupKey);
    const number = shard.get(key);
    if (number === undefined) return undefined;
    const name = this.namesOf(Math.floor(number / GROUP_HEADS))[number % GROUP_HEADS]!;
    const [, revision, operation, path] = /^(\S+) (\S+) (.*)$/s.exec(name)!;
    return { operation: operation as OperationId, path: path as FilePath, revision: Number(revision) };
  }

  [Symbol.dispose](): void {
    this.drawn[Symbol.dispose]();
  }

  private namesOf(group: number): readonly string[] {
    const packed = this.groups[group];
    if (packed === undefined) return this.open;
    if (this.opened?.group !== group)
      this.opened = { group, names: inflateRawSync(Buffer.from(packed, "latin1")).toString().split("\0") };
    return this.opened.names;
  }

  private slotOf(dedupKey: DedupKey): [Map<number, number>, number] {
    const digest = "sha256" in dedupKey ? dedupKey.sha256 : hash("sha256", Object.entries(dedupKey).join(), "buffer");
    const key = (digest[0]! << 22) | (digest[1]! << 14) | (digest[2]! << 6) | (digest[3]! >> 2);
    return [this.numbers[digest[4]! % SHARDS]!, key];
  }
}
