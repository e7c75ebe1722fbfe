import type { Handle } from "./volume.js";

/**
 * A flush begins after this many bytes. So the last one is short, and the flush of a journal never waits behind
 * gigabytes of another file.
 */
const UNSYNCED_BYTES_MAX = 32 * 1024 * 1024;

/**
 * Lets the caller prepare the next bytes of a new file while the last ones are written, and earlier ones are flushed.
 * One write and one flush run at a time, and a later call throws their errors. After an error, the file must be removed.
 *
 * Dispose of this before the file is closed: a pending call could hit another file that reuses the descriptor's number.
 */
export class WriteBehind implements AsyncDisposable {
  private writing: Promise<void> | undefined;
  private syncing: Promise<void> | undefined;
  private unsyncedBytes = 0;

  constructor(
    private readonly file: Pick<Handle, "sync">,
    private readonly unsyncedBytesMax = UNSYNCED_BYTES_MAX,
  ) {}

  /** Begins `write`, which writes `sizeBytes`, once the write before it has ended. Calls must not overlap. */
  async begin(sizeBytes: number, write: () => Promise<void>): Promise<void> {
    await this.writing;
    if (this.unsyncedBytes >= this.unsyncedBytesMax) {
      await this.syncing;
      [this.syncing, this.unsyncedBytes] = [awaitedLater(this.file.sync("expendable")), 0];
    }
    this.unsyncedBytes += sizeBytes;
    this.writing = awaitedLater(write());
  }

  /** Returns when the last write has ended, so that its buffer is free. A flush may go on. */
  async written(): Promise<void> {
    await this.writing;
  }

  /** Returns when all is written. The last bytes are not durable yet. */
  async end(): Promise<void> {
    await this.writing;
    // The kernel reports a failed write-back only once, so the caller's own flush would miss it.
    await this.syncing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled([this.writing, this.syncing]);
  }
}

/** Prevents an unhandled rejection until then. */
function awaitedLater(call: Promise<void>): Promise<void> {
  call.catch(() => undefined);
  return call;
}
