import { type FilePath, pathHash, problemOfPath } from "../../model/paths/path.js";
import { BRIDGE, COVER, EXPIRE, RELEASE, RELEASE_UNCHANGED } from "./bounds-scripts.js";
import type { IndexConnection } from "./connection.js";
import type { IndexedChange, IndexedRecord } from "./indexed-record.js";
import { CHUNK } from "./scripts.js";

export interface IndexState {
  /** Names this build of the index; undefined while it is missing. */
  readonly built: string | undefined;
  /** The estimated memory use of the index in Redis. Undefined until its first rebuild begins. */
  readonly sizeBytes: number | undefined;
  /** Whether packed revisions (those that compaction has moved into packs) must still be loaded after a rebuild. */
  readonly needsRefill: boolean;
  /** The time at Redis, by which request ids expire. */
  readonly nowMs: number;
}

/** Consecutive revisions of a path. */
export interface IndexedRange {
  readonly path: FilePath;
  readonly first: number;
  readonly last: number;
}

export interface Announced {
  readonly record: IndexedRecord;
  readonly change: IndexedChange;
}

/** The most ranges per script call. It is limited, because Redis serves no other client while a script runs. */
const RANGES_MAX = 128;

/**
 * The Redis calls that keep the index within its memory budget. Revisions are tracked in *chunks* of up to `CHUNK`
 * consecutive revisions of one path. The sorted set `ages` orders the chunks by the time of their newest revision.
 */
export class Bounds {
  constructor(private readonly connection: IndexConnection) {}

  /** Reads the state of the index. As a side effect, it removes expired request ids. */
  async state(): Promise<IndexState> {
    const [built, bytes, refill, nowMs] = (await this.connection.carryOut(EXPIRE)) as [
      string | null,
      number | null,
      number,
      number,
    ];
    return { built: built ?? undefined, sizeBytes: bytes ?? undefined, needsRefill: refill === 1, nowMs };
  }

  /**
   * Returns `count` chunks, oldest first, after skipping `offset`. A malformed member of `ages` is returned as
   * undefined.
   */
  async oldest(offset: number, count: number): Promise<(IndexedRange | undefined)[]> {
    const members = await this.connection.ask((redis, key) =>
      redis.zrange(key("ages"), `${offset}`, `${offset + count - 1}`),
    );
    return members.map((member) => {
      const [, chunk, path = ""] = /^([0-9]{1,14}) (.*)$/s.exec(member) ?? [];
      const first = Number(chunk) * CHUNK;
      return problemOfPath(path) === undefined ? { path: path as FilePath, first, last: first + CHUNK - 1 } : undefined;
    });
  }

  /**
   * Evicts revisions, which must be durably packed or removed from the history. Returns the remaining size of the
   * index; undefined if `ranges` is empty.
   */
  async release(ranges: Iterable<IndexedRange>): Promise<number | undefined> {
    let sizeBytes: number | undefined;
    const args: (string | number)[] = [];
    const send = async (): Promise<void> => {
      sizeBytes = (await this.connection.carryOut(RELEASE, ...args.splice(0))) as number;
    };
    for (const { path, first, last } of ranges)
      for (let from = first; from <= last; ) {
        const next = from - (from % CHUNK) + CHUNK;
        if (args.push(pathHash(path), path, from, Math.min(last, next - 1)) >= 4 * RANGES_MAX) await send();
        from = next;
      }
    if (args.length > 0) await send();
    return sizeBytes;
  }

  /**
   * Evicts a whole chunk if `isLeftOver` returns true and no newer revision is added to the chunk meanwhile. Returns
   * the remaining size of the index; undefined if the chunk stays.
   */
  async releaseIf(
    { path, first, last }: IndexedRange,
    isLeftOver: () => Promise<boolean>,
  ): Promise<number | undefined> {
    const age = await this.connection.ask((redis, key) => redis.zscore(key("ages"), `${first / CHUNK} ${path}`));
    if (age === null || !(await isLeftOver())) return undefined;
    const left = await this.connection.carryOut(RELEASE_UNCHANGED, pathHash(path), path, first, last, age);
    return (left as number | null) ?? undefined;
  }

  /**
   * The manifest generation that the index covers: Redis has the request id of every operation in that generation's
   * packs. Undefined if no generation is recorded.
   */
  async covered(): Promise<number | undefined> {
    const covered = await this.connection.ask((redis, key) => redis.hget(key("counts"), "covered"));
    return covered === null ? undefined : Number(covered);
  }

  /**
   * Records that the request ids of manifest `generation` are all indexed. Returns false while the index is missing.
   */
  async cover(generation: number): Promise<boolean> {
    return (await this.connection.carryOut(COVER, generation)) === 1;
  }

  /**
   * Makes each of `changes` the head (newest indexed revision) of its path. Normally a head cannot skip revisions that
   * Redis lacks, but here it may if they are in packs. `floors` has each path's newest packed revision in manifest
   * `generation`.
   */
  async bridge(
    changes: readonly Announced[],
    floors: ReadonlyMap<FilePath, number>,
    generation: number,
  ): Promise<void> {
    const args = changes.flatMap(({ record, change: { path, baseRevision, revision } }) => [
      ...[pathHash(path), baseRevision + 1, revision],
      ...[record.operation, floors.get(path) ?? 0],
    ]);
    await this.connection.carryOut(BRIDGE, generation, ...args);
  }

  async refilled(): Promise<void> {
    await this.connection.ask((redis, key) => redis.hdel(key("counts"), "refill"));
  }

  /**
   * Takes or renews, for `ms`, the exclusive right to evict or reload revisions. The claim only avoids duplicate work
   * among replicas, so losing it is harmless.
   */
  async claim(own: string, ms: number): Promise<boolean> {
    const theirs = await this.connection.ask((redis, key) => redis.get(key("tender")));
    if (theirs !== null && theirs !== own) return false;
    // Ignore a failure. A Redis that is out of memory refuses this write, and that is when eviction is needed most.
    await this.connection.ask((redis, key) => redis.set(key("tender"), own, "PX", ms).catch(() => undefined));
    return true;
  }
}
