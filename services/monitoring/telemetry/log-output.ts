import { write, writeSync } from "node:fs";

/** The most text that waits for a slow reader. Further lines are dropped. */
const QUEUED_BYTES_MAX = 1024 * 1024;
/** The pause before the next write to a pipe that was full. */
const RETRY_MS = 20;
/** How long `flushSync` waits for a full pipe. */
const FLUSH_MS_MAX = 1_000;
const NEWLINE = 10;

export const LINES_DROPPED = "lines of the log could not be written, and were dropped";

/**
 * Writes the lines of the log, and never makes the process wait or fail. A line that cannot be written is dropped and
 * counted, as when the disk is full, or the reader of a pipe has stopped or is gone.
 */
export class LogOutput {
  /** How many lines were dropped since the start. */
  dropped = 0;
  private reported = 0;
  private queued: Buffer[] = [];
  private queuedBytes = 0;
  private isBusy = false;
  /** Whether the output ends within a line. */
  private isTorn = false;
  /** Set if the rest of that line was dropped. The next line must not be joined to it. */
  private owesNewline = false;
  private readonly fd: number;

  /** `onResumed` gets `dropped` when lines are written again after a loss. */
  constructor(
    // Node makes a pipe non-blocking when it creates the stream, so a reader that has stopped holds no thread.
    stream: { readonly fd: number },
    private readonly onResumed: (dropped: number) => void,
  ) {
    this.fd = stream.fd;
  }

  /** `line` ends with a line feed. */
  write(line: string): void {
    if (this.queuedBytes >= QUEUED_BYTES_MAX) {
      this.dropped += 1;
      return;
    }
    const bytes = Buffer.from(line);
    this.queued.push(bytes);
    this.queuedBytes += bytes.length;
    if (!this.isBusy) this.writeQueued();
  }

  /** Writes what is queued, for a bounded time. Call it before the process ends. pino does so after a fatal line. */
  flushSync(): void {
    const untilMs = performance.now() + FLUSH_MS_MAX;
    while (this.queued.length > 0 && performance.now() < untilMs) {
      const bytes = this.take();
      try {
        this.settle(bytes, writeSync(this.fd, bytes));
      } catch (error) {
        if (this.fail(bytes, error)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS);
      }
    }
    if (this.queued.length > 0) this.drop(this.take());
  }

  private writeQueued(): void {
    this.isBusy = this.queued.length > 0;
    if (!this.isBusy) return;
    const bytes = this.take();
    write(this.fd, bytes, (error, writtenBytes) => {
      if (!error) this.settle(bytes, writtenBytes);
      else if (this.fail(bytes, error)) return void setTimeout(() => this.writeQueued(), RETRY_MS).unref();
      if (!error && this.queued.length === 0 && this.dropped > this.reported) {
        this.reported = this.dropped;
        this.onResumed(this.dropped);
      }
      this.writeQueued();
    });
  }

  private take(): Buffer {
    const queued = this.owesNewline ? [Buffer.of(NEWLINE), ...this.queued] : this.queued;
    [this.queued, this.queuedBytes, this.owesNewline] = [[], 0, false];
    return queued.length === 1 ? queued[0]! : Buffer.concat(queued);
  }

  /** Queues the rest of `bytes` again, ahead of all else. */
  private settle(bytes: Buffer, writtenBytes: number): void {
    if (writtenBytes > 0) this.isTorn = bytes[writtenBytes - 1] !== NEWLINE;
    if (writtenBytes === bytes.length) return;
    this.queued.unshift(bytes.subarray(writtenBytes));
    this.queuedBytes += bytes.length - writtenBytes;
  }

  /** Returns true if the write is to be repeated after a pause. */
  private fail(bytes: Buffer, error: unknown): boolean {
    const isFullPipe = (error as NodeJS.ErrnoException).code === "EAGAIN";
    if (isFullPipe) this.settle(bytes, 0);
    else this.drop(bytes);
    return isFullPipe;
  }

  private drop(bytes: Buffer): void {
    // A line feed at the start only ends a torn line.
    for (let at = bytes.indexOf(NEWLINE, 1); at >= 0; at = bytes.indexOf(NEWLINE, at + 1)) this.dropped += 1;
    this.owesNewline = this.isTorn;
  }
}
