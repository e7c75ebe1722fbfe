/**
 * What `Survivor`, which recovers dead replicas, needs from the Redis index. It is an interface because the index is a
 * higher layer than `storage/`. The index never decides whether an operation committed.
 */
import type { IncarnationId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import type { PackedReceipt } from "../journal/packed.js";

export interface SurvivorIndex {
  /** Changes when the connection to Redis is made again, after which Redis may have lost what it was told. */
  readonly connection: number;
  /** The last heartbeat that the incarnation sent to Redis. */
  lastBeat(incarnation: IncarnationId): Promise<string | undefined>;
  /** The sequence number up to which the incarnation's journal is indexed. */
  watermark(incarnation: IncarnationId): Promise<number>;
  /** Raises the watermark, unless the connection has changed. */
  account(incarnation: IncarnationId, sequence: number, connection: number): Promise<void>;
}

/** Indexes what a dead incarnation committed and did not announce. */
export interface SurvivorTails {
  indexPath(path: FilePath): Promise<unknown>;
  indexRecords(tail: AsyncIterable<PackedReceipt>, sequence: number): Promise<unknown>;
}
