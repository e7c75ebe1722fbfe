import type { Appended, JournalEnd } from "./writer.js";

/**
 * Tracks one open operation: from just before its record is appended to the journal until it is published or aborted.
 */
export interface OpenOperation {
  /** Reports that the record is durable at the given position. */
  journaled(appended: Appended): void;
  /**
   * Reports that the operation is published or durably aborted, and has released its batons (per-path ownership
   * records).
   */
  close(): void;
}

/**
 * Tracks how far a checkpoint of this replica's journal may advance: up to the record before the oldest open operation.
 * An operation whose outcome is unknown stays open until the outcome has been read from the volume.
 */
export class OpenOperations {
  private readonly open = new Set<{ before: JournalEnd }>();

  constructor(private readonly writer: { readonly end: JournalEnd }) {}

  /**
   * Opens an operation. Call this before appending its record. The journal's end may pass the record before `journaled`
   * is called, and a checkpoint in between must not cover the record.
   */
  begin(): OpenOperation {
    // The record's position is not known yet. Use the journal's current end as a lower bound.
    const mark = { before: this.writer.end };
    this.open.add(mark);
    return {
      journaled: ({ sequence, segment, offset, bytesBefore }) => {
        mark.before = { sequence: sequence - 1, segment, offset, bytes: bytesBefore };
      },
      close: () => this.open.delete(mark),
    };
  }

  get end(): JournalEnd {
    let end = this.writer.end;
    for (const { before } of this.open) if (before.sequence < end.sequence) end = before;
    return end;
  }
}
