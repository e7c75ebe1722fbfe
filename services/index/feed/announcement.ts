import type { OpenOperation } from "../../storage/journal/open-operations.js";
import type { Appended } from "../../storage/journal/writer.js";

/**
 * What the index must learn of one operation. The stage `commit` begins it, and the last stage says how it ended:
 *
 *     begun ──committed()──▶ committed ──finished()──▶ finished
 *       ├──────────────finished()──────────────────────▶ finished
 *       └──stopped()──▶ stopped
 *
 *   begun       The record may be in the journal. The watermark that Redis is told stays below it.
 *   committed   The change passed the commit point, but is not published everywhere. Its records go to Redis.
 *   finished    The change is published and its batons are passed on. The watermark may pass the record.
 *   stopped     The operation did not commit. Redis hears nothing of it, and the watermark may pass the record.
 *
 * An operation whose outcome is unknown stays begun until the volume has told it.
 */
export class Announcement {
  constructor(
    private readonly open: OpenOperation,
    /** Dropped once it has run, with the records that it holds: a kept baton keeps this object for a while. */
    private send: (() => void) | undefined,
  ) {}

  /** The record is durable, at this place of the journal. */
  journaled(appended: Appended): void {
    this.open.journaled(appended);
  }

  committed(): void {
    const { send } = this;
    this.send = undefined;
    send?.();
  }

  finished(): void {
    // Closed first, so that the batch with its records carries the watermark past them.
    this.open.close();
    this.committed();
  }

  stopped(): void {
    this.open.close();
  }
}
