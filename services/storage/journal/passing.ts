import type { OperationId } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";

/** Room for the records of the files that a restore has under way. Those that stay longer reach V8's old generation. */
const BYTES_MAX = 6 * 1024 * 1024;
/** What a decoded record takes beside its payload. */
const RECORD_BYTES = 512;

/**
 * The records that a pass over a tree has read last. It needs each a few times within a moment, and never again. In the
 * cache they would push out the records of busy paths. They leave in the order of their arrival, since neighbours share
 * a buffer.
 */
export class Passing {
  private readonly records = new Map<OperationId, { readonly record: OperationRecord; readonly sizeBytes: number }>();
  private sizeBytes = 0;

  constructor(private readonly cachedBytesMax: number) {}

  get(operation: OperationId): OperationRecord | undefined {
    return this.records.get(operation)?.record;
  }

  add(record: OperationRecord, payloadBytes: number): void {
    if (this.records.has(record.operation)) return;
    this.records.set(record.operation, { record, sizeBytes: RECORD_BYTES + payloadBytes });
    this.sizeBytes += RECORD_BYTES + payloadBytes;
  }

  clear(): void {
    this.records.clear();
    this.sizeBytes = 0;
  }

  /** Drops the oldest records that exceed the room. */
  trim(): void {
    for (const [operation, { sizeBytes }] of this.records) {
      if (this.sizeBytes <= Math.min(BYTES_MAX, this.cachedBytesMax)) return;
      this.records.delete(operation);
      this.sizeBytes -= sizeBytes;
    }
  }
}
