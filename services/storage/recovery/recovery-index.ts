/**
 * What `DeadReplicaRecovery` needs from the Redis index. It is an interface because the index is a
 * higher layer than `storage/`. The index never decides whether an operation committed.
 */
import type { IncarnationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { PackedReceipt } from "../journal/packed.js";

export interface RecoveryIndex {
  /** A number that changes at each reconnection to Redis. After a reconnection, earlier writes to Redis may be lost. */
  readonly connection: number;
  /** The last heartbeat that the incarnation (one run of a replica process) sent to Redis. */
  lastBeat(incarnation: IncarnationId): Promise<string | undefined>;
  /** The sequence number up to which the incarnation's journal is indexed. */
  watermark(incarnation: IncarnationId): Promise<number>;
  /**
   * Records that the journal is indexed up to `sequence`. `connection` is the value from before the caller began to
   * index. If Redis has reconnected since, the new entries may be lost, so the call does nothing.
   */
  account(incarnation: IncarnationId, sequence: number, connection: number): Promise<void>;
}

/** Indexes the changes that a dead incarnation had committed but not yet sent to Redis. */
export interface RecoveryTails {
  indexPath(path: FilePath): Promise<unknown>;
  indexRecords(tail: AsyncIterable<PackedReceipt>, sequence: number): Promise<unknown>;
}
