import type { Appended, JournalEnd } from "./writer.js";

/** One operation from before its record is handed to the journal until it is resolved. */
export interface OpenOperation {
  /** Reports that the record is durable at the given position. */
  journaled(appended: Appended): void;
  /** The operation is resolved: published with its batons released, or durably aborted with its batons released. */
  close(): void;
}

/**
 * Tracks how far a checkpoint of this replica's journal may advance: up to the record before the oldest open operation.
 * An operation whose outcome is unknown stays open until the outcome has been read from the volume.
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
