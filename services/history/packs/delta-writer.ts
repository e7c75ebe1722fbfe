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
import type { StoredDelta } from "./entries.js";
import { BY_HASH, revisionKey } from "./key-order.js";
import { ContentMismatchError } from "./pack.js";
import type { WrittenBytes } from "./read-back.js";
import { TableBuilder } from "./table.js";
import type { Throttle } from "./throttle.js";

const PART_BYTES = 64 * 1024;

/**
 * Writes the contents of one pack that borrow. Their own bytes go into blocks as they come, without the chunker.
 *
 * A content takes over the runs of a lender in this pack while those are at most twice as many as its own. So the
 * number of runs at least doubles with each hop: n edits make at most log n hops, and about n log n runs in all.
 */
export class DeltaWriter {
  /** By lender, then by borrower. */
  readonly table = new TableBuilder();
  /** All own bytes, in the order of the pack, to read them back. */
  private readonly locations: Run<number>[] = [];
  private crc = 0;
  private readonly added = new Map<string, StoredDelta>();

  constructor(
    private readonly blocks: BlockWriter,
    private readonly throttle: Throttle,
  ) {}

  /** `own` has the bytes of the runs that are not lent. Throws what it throws; the writer can go on after that. */
  async add(
    id: RevisionId,
    deltaBase: RevisionId,
    given: readonly Run<unknown>[],
    own: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  ): Promise<StoredDelta> {
    const locations = await this.place(own);
    let ownBytes = 0;
    // `compose` replaces what has no source. Here those are the own runs, and -1 stands for the lender.
    const swapped = given.map((run) => {
      if (isFromBase(run)) return { source: -1, offset: run.offset, length: run.length };
      ownBytes += run.length;
      return { source: undefined, offset: ownBytes - run.length, length: run.length };
    });
    if (ownBytes !== lengthOf(locations)) throw new ContentMismatchError();
    const runs = compose(swapped, locations).map((run) => (run.source === -1 ? { ...run, source: undefined } : run));
    let delta: StoredDelta = { deltaBase, runs };
    for (;;) {
      const next = this.added.get(keyOf(delta.deltaBase));
      if (!next || next.runs.length > 2 * delta.runs.length) break;
      delta = { deltaBase: next.deltaBase, runs: compose(delta.runs, next.runs) };
    }
    // The borrowers of a remnant go on naming it, so that its repair repairs them, too.
    if (!isLostPart(delta.deltaBase)) this.added.set(keyOf(id), delta);
    const key = [delta.deltaBase, id]
      .map(({ path, revision }) => revisionKey(BY_HASH.prefixOf(path), revision))
      .join("");
    assert(this.table.set(key, toWire(RevisionIdSchema, encodeRevisionId(id))), "a revision borrows once");
    return delta;
  }

  /** The own bytes of all loans, as one content. */
  written(): WrittenBytes {
    const locations = this.locations.map(({ source, offset, length }) => ({ block: source!, offset, length }));
    return { crc: this.crc, locations };
  }

  private async place(own: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<Run<number>[]> {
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
