import type { Appended, JournalEnd } from "./writer.js";

/** One operation from before its record is handed to the journal until it is resolved. */
export interface OpenOperation {
  /** The record is durable at that place. */
  journaled(appended: Appended): void;
  /** The operation is resolved: published with its batons passed on, or durably aborted with its batons passed back. */
  close(): void;
}

/**
 * Tells how far this replica's journal is resolved, which is what a checkpoint says: up to the record before the oldest
 * open operation. An operation whose outcome is unknown stays open until the volume has told it.
 */
export class OpenOperations {
  private readonly open = new Set<{ before: JournalEnd }>();

  constructor(private readonly writer: { readonly end: JournalEnd }) {}

  /** Call this before the record is appended: it may be durable some time before the writer says where it is. */
  begin(): OpenOperation {
    // The record will come after everything that is durable at this moment.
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
