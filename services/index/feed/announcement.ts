import type { OpenOperation } from "../../storage/journal/open-operations.js";
import type { Appended } from "../../storage/journal/writer.js";

/**
 * Tracks one operation for the index in Redis, and holds back the watermark (the sequence up to which this replica's
 * journal is indexed) until it is resolved. The write pipeline creates it before the commit, and reports the outcome:
 *
 *     begun ──committed()──▶ committed ──finished()──▶ finished
 *       ├──────────────finished()──────────────────────▶ finished
 *       └──stopped()──▶ stopped
 *
 *   begun       The record may be in the journal. The watermark in Redis stays below it.
 *   committed   The change passed the commit point, but is not published everywhere. Its records go to Redis.
 *   finished    The change is published and its batons are passed on. The watermark may pass the record.
 *   stopped     The operation did not commit. Redis gets no record, and the watermark may pass the record.
 *
 * An operation whose outcome is unknown stays begun until its outcome is read from the volume.
 */
export class Announcement {
  constructor(
    private readonly open: OpenOperation,
    /**
     * Queues the operation's records for Redis. It is cleared after the call, to free those records, because a cache
     * may keep this object alive much longer.
     */
    private send: (() => void) | undefined,
  ) {}

  /** The record is durable, at this position of the journal. */
  journaled(appended: Appended): void {
    this.open.journaled(appended);
  }

  committed(): void {
    const { send } = this;
    this.send = undefined;
    send?.();
  }

  finished(): void {
    // Close the operation before its records are queued. The watermark cannot pass an open operation, so this order
    // lets one batch both deliver the records and advance the watermark past them.
    this.open.close();
    this.committed();
  }

  stopped(): void {
    this.open.close();
  }
}
