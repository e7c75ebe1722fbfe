import { eachOf } from "../../model/async/each.js";
import { coalesced } from "../../model/async/serial.js";
import type { IncarnationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { type OperationRecord, withoutBytes } from "../../model/record.js";
import type { Checkpoints } from "../../storage/checkpoint/checkpoints.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { PackedReceipt } from "../../storage/journal/packed.js";
import type { Scanned } from "../../storage/journal/scans.js";
import type { Batons } from "../../storage/protocol/batons.js";
import { bridged, type Heads } from "../../storage/protocol/heads.js";
import type { Index } from "../redis/index.js";

type Tail = AsyncIterable<Scanned | PackedReceipt>;

/** Request ids sent to Redis at once. */
const REQUESTS_MAX = 256;

/**
 * Indexes what ended incarnations (runs of a replica) have committed and Redis never received, or has lost. A *tail* is
 * the part of a journal after its watermark, the sequence up to which it is indexed. Only tails are read (I8).
 */
export class Tails {
  /** All callers that have waited for a rebuild of the index arrive at once, so they share a scan. */
  private readonly sharedScan = coalesced(() => this.scanPaths());

  constructor(
    private readonly index: Index,
    private readonly journals: Journals,
    private readonly checkpoints: Checkpoints,
    private readonly batons: Batons,
    private readonly heads: Heads,
    /** How many paths are indexed at once. */
    private readonly parallel: number,
  ) {}

  /** Indexes the tails of all ended incarnations. Returns how many operations Redis had not known. */
  async indexAll(): Promise<number> {
    let count = 0;
    for (const [incarnation, { at, isFinal }] of await this.checkpoints.readAll(await this.journals.incarnations()))
      if (isFinal) count += await this.indexTail(incarnation, at.sequence);
    return count;
  }

  private async indexTail(incarnation: IncarnationId, end: number): Promise<number> {
    const { connection } = this.index;
    const watermark = await this.index.watermark(incarnation);
    if (watermark >= end) return 0;
    const count = await this.indexRecords(this.journals.scanSince(incarnation, watermark), watermark);
    await this.index.account(incarnation, end, connection);
    return count;
  }

  /**
   * Indexes the paths that the records of `tail` after `sequence` have changed. Other replicas' changes may lie between
   * those records. So each path's history is walked back from its baton (the ownership record that names its last
   * operation) to the newest indexed revision. Returns the number of operations indexed.
   */
  async indexRecords(tail: Tail, sequence: number): Promise<number> {
    const paths = await pathsOf(this.withRequests(tail), sequence);
    let count = 0;
    await eachOf(paths, this.parallel, async (path) => {
      const indexed = await this.indexPath(path);
      count += indexed;
    });
    return count;
  }

  /**
   * Yields `tail` unchanged, and meanwhile indexes the request ids of its compacted ("packed") records. `indexPath`
   * finds operations only through their revisions, which retention may have removed. Without its request id in the
   * index, a retry of such an operation would be executed again (I5).
   */
  private async *withRequests(tail: Tail): Tail {
    const requests: OperationRecord[] = [];
    for await (const each of tail) {
      if (each.type === "packed" && each.record.requestId) requests.push({ ...each.record, changes: [] });
      if (requests.length === REQUESTS_MAX) await this.index.reapply(requests.splice(0));
      yield each;
    }
    if (requests.length > 0) await this.index.reapply(requests);
  }

  /**
   * The paths of all records after the watermarks, including those that running replicas have yet to send to the index.
   */
  async paths(): Promise<Set<FilePath>> {
    return new Set(await this.sharedScan());
  }

  private async scanPaths(): Promise<Set<FilePath>> {
    const found = new Set<FilePath>();
    await eachOf(await this.journals.incarnations(), this.parallel, async (incarnation) => {
      const watermark = await this.index.watermark(incarnation);
      if (this.journals.endsAt(incarnation, watermark)) return;
      const last = await this.checkpoints.read(incarnation);
      const isNear = last && last.at.sequence <= watermark;
      if (isNear && last.isFinal) return;
      // Start at the journal's checkpoint if it is not past the watermark. The checkpoint has a byte offset, and is
      // usually recent. The watermark is only a sequence number, so finding it means scanning a whole journal segment.
      const tail = isNear ? this.journals.scan(incarnation, last) : this.journals.scanSince(incarnation, watermark);
      for (const path of await pathsOf(tail, watermark)) found.add(path);
    });
    return found;
  }

  /**
   * Indexes what is committed on `path` and not indexed yet, oldest first, by any replica. Returns the number of
   * operations.
   */
  async indexPath(path: FilePath): Promise<number> {
    let count = 0;
    for (let reached = 0; ; ) {
      const indexed = await this.index.indexedRevision(path);
      // The index is now beyond the last revision that this loop sent (`reached`). So the missing revisions are filled
      // in, and the path's current writer is indexing the newer ones itself.
      if (reached > 0 && indexed > reached) return count;
      const chain = await this.chainSince(path, Math.max(indexed, await this.index.coverage.floorOf(path)));
      if (chain.length === 0) return count;
      for (const record of chain) await this.index.apply([record]);
      count += chain.length;
      reached = chain.at(-1)?.changes[0]?.revision ?? 0;
    }
  }

  /** The operations committed on `path` after revision `indexed`, oldest first. */
  private async chainSince(path: FilePath, indexed: number): Promise<OperationRecord[]> {
    const baton = await this.batons.probe(path);
    const chain: OperationRecord[] = [];
    let head = baton && (await this.heads.lastOf(path, baton.last));
    while (head && head.change.revision > indexed) {
      chain.push(withoutBytes({ ...head.record, changes: [head.change] }));
      if (head.change.baseRevision <= indexed) break; // without looking for a record that may lie far back
      const before = await this.heads.before(head.change);
      chain[chain.length - 1] = bridged(head, before);
      head = before;
    }
    return chain.reverse();
  }
}

/** The paths that operations in `tail` after `sequence` have changed. */
async function pathsOf(tail: Tail, sequence: number): Promise<Set<FilePath>> {
  const paths = new Set<FilePath>();
  for await (const scanned of tail) {
    if (scanned.type === "abort" || scanned.sequence <= sequence) continue;
    for (const { path } of scanned.record.changes) paths.add(path);
  }
  return paths;
}
