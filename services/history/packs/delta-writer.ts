import assert from "node:assert/strict";
import { crc32c } from "@node-rs/crc32";
import { RevisionIdSchema } from "../../gen/safefile/storage/v1/storage_pb.js";
import {
  addRun,
  compose,
  isFromBase,
  isLostPart,
  keyOf,
  lengthOf,
  type RevisionId,
  type Run,
} from "../../model/delta.js";
import { toWire } from "../../model/wire.js";
import { encodeRevisionId } from "../../storage/journal/stored-delta.js";
import type { BlockWriter } from "./block-writer.js";
import { piecesOfContentPack } from "./content-pack.js";
import type { StoredDelta } from "./entries.js";
import { BY_HASH, revisionKey } from "./key-order.js";
import { ContentMismatchError, type ContentPack } from "./pack.js";
import type { WrittenBytes } from "./read-back.js";
import { TableBuilder } from "./table.js";
import type { Throttle } from "./throttle.js";

const PART_BYTES = 64 * 1024;

/**
 * Writes the deltas of one pack. A delta is a list of "runs": byte ranges that are either copied from its base or
 * stored literally. Literal bytes are appended to blocks without chunking.
 *
 * To keep chains short, a delta may "absorb" its base. Suppose C is a delta against B, and B is a delta against A in
 * the same pack. C is then stored as a delta against A, with runs that point directly at B's literal bytes.
 *
 * This repeats while the base has at most twice as many runs as the delta. So the run count at least doubles with each
 * hop of a chain, and n edits give at most log n hops and about n log n runs in all. Each revision of an append-only
 * log has about two runs.
 */
export class DeltaWriter {
  /** The delta table, sorted by base and then by dependent. */
  readonly table = new TableBuilder();
  /** The locations of all literal bytes, in pack order, for verifying the finished pack. */
  private readonly locations: Run<number>[] = [];
  private crc = 0;
  private readonly added = new Map<string, StoredDelta>();

  constructor(
    private readonly blocks: BlockWriter,
    private readonly throttle: Throttle,
  ) {}

  /**
   * `own` yields the literal bytes, or is the content pack that has them. Its errors propagate, and leave the writer
   * usable.
   */
  async add(
    id: RevisionId,
    deltaBase: RevisionId,
    given: readonly Run<unknown>[],
    own: AsyncIterable<Uint8Array> | Iterable<Uint8Array> | ContentPack,
  ): Promise<StoredDelta> {
    const contentPack = "contentBytes" in own ? own : undefined;
    const locations =
      "contentBytes" in own
        ? piecesOfContentPack(own).map(({ block, offset, length }) => ({ source: block, offset, length }))
        : await this.addLiterals(own);
    let ownBytes = 0;
    // Map the literal runs to their locations in the pack with `compose`. That function maps the runs that have no
    // source, which are normally those copied from the base. So swap the roles for this call: literal runs get no
    // source, and base runs get the dummy source -1.
    const swapped = given.map((run) => {
      if (isFromBase(run)) return { source: -1, offset: run.offset, length: run.length };
      ownBytes += run.length;
      return { source: undefined, offset: ownBytes - run.length, length: run.length };
    });
    if (ownBytes !== lengthOf(locations)) throw new ContentMismatchError();
    const runs = compose(swapped, locations).map((run) => (run.source === -1 ? { ...run, source: undefined } : run));
    let delta: StoredDelta = { deltaBase, runs, contentPack };
    // All literal bytes of a delta lie in one file, so a delta with a content pack neither absorbs nor is absorbed.
    while (!contentPack) {
      const next = this.added.get(keyOf(delta.deltaBase));
      if (!next || next.runs.length > 2 * delta.runs.length) break;
      delta = { deltaBase: next.deltaBase, runs: compose(delta.runs, next.runs) };
    }
    // Let later deltas absorb this one, unless it stands for a partially lost content (deltas/partial-content.ts).
    // Deltas against such a content must keep referring to it, so that they become readable if it is repaired.
    if (!isLostPart(delta.deltaBase) && !contentPack) this.added.set(keyOf(id), delta);
    this.list(id, delta.deltaBase);
    return delta;
  }

  /** `add` for a content that equals a base in another pack. No delta of this pack may have it as its base. */
  addWhole(id: RevisionId, deltaBase: RevisionId, length: number): StoredDelta {
    this.list(id, deltaBase);
    return { deltaBase, runs: [{ source: undefined, offset: 0, length }] };
  }

  private list(id: RevisionId, deltaBase: RevisionId): void {
    const own = BY_HASH.prefixOf(id.path);
    const ofBase = deltaBase.path === id.path ? own : BY_HASH.prefixOf(deltaBase.path);
    const key = revisionKey(ofBase, deltaBase.revision) + revisionKey(own, id.revision);
    assert(this.table.set(key, toWire(RevisionIdSchema, encodeRevisionId(id))), "a revision borrows once");
  }

  /** The checksum and locations of the literal bytes of all deltas, so that they can be verified like one content. */
  written(): WrittenBytes {
    const locations = this.locations.map(({ source, offset, length }) => ({ block: source!, offset, length }));
    return { crc: this.crc, locations };
  }

  private async addLiterals(own: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<Run<number>[]> {
    const locations: Run<number>[] = [];
    for await (const bytes of own)
      for (let at = 0; at < bytes.length; at += PART_BYTES) {
        const part = bytes.subarray(at, at + PART_BYTES);
        const { block, offset, length } = await this.blocks.addChunk(part);
        this.crc = crc32c(part, this.crc);
        for (const list of [locations, this.locations]) addRun(list, { source: block, offset, length });
        await this.throttle.spend(length);
      }
    return locations;
  }
}
