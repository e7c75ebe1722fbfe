import { fstatSync, writeSync } from "node:fs";
import { Writable } from "node:stream";
import { isatty } from "node:tty";
import { localReason } from "@safefile/client/internal/sync/local-reason";
import { CliError } from "./failure.js";
import { unlessInterrupted } from "./interruption.js";

/**
 * Thrown when the reader has closed stdout, as in `safefile ls | head`. It ends a command that does nothing but print.
 */
export class ReaderGone extends Error {}

/**
 * Wraps the command's stdout and remembers the first write error. By default, later output is then dropped and the
 * command goes on, so that a closed pipe affects neither its work nor its exit code.
 */
export class Stdout {
  #failure: NodeJS.ErrnoException | undefined;
  #isOnlyWork = false;
  #last: Promise<void> = Promise.resolve();

  constructor(
    private readonly stream: Writable,
    private readonly signal?: AbortSignal,
  ) {
    // The empty listener only prevents an unhandled "error" event. `write` gets the same error through its callback.
    stream.on("error", () => undefined);
  }

  /** Whether a write has failed. */
  get isLost(): boolean {
    return this.#failure !== undefined;
  }

  /** Declares that printing is the command's only work. From now on a failed write throws, which ends the command. */
  beOnlyWork(): void {
    this.#isOnlyWork = true;
  }

  /**
   * Writes `data`, and waits until the operating system has accepted it. Stops waiting if `signal` aborts, as on
   * Ctrl-C.
   */
  async write(data: string | Uint8Array): Promise<void> {
    if (this.#failure === undefined) {
      const written = new Promise<void>((resolve) => {
        this.stream.write(data, (error) => {
          this.#failure ??= error ?? undefined;
          resolve();
        });
      });
      this.#last = unlessInterrupted(written, this.signal).catch(() => undefined);
      await this.#last;
    }
    if (this.#failure === undefined || !this.#isOnlyWork) return;
    throw isClosed(this.#failure) ? new ReaderGone() : new CliError(sentenceOf(this.#failure));
  }

  /** Throws if a write failed for any reason other than the reader closing the pipe. */
  async check(): Promise<void> {
    await this.#last;
    if (this.#failure === undefined || isClosed(this.#failure)) return;
    throw new CliError(`${sentenceOf(this.#failure)} The command has done all its other work.`);
  }
}

const isClosed = ({ code }: NodeJS.ErrnoException): boolean => code === "EPIPE" || code === "ECONNRESET";

const sentenceOf = (error: NodeJS.ErrnoException): string =>
  `The output is incomplete, because stdout failed: ${localReason(error) ?? error.message} (${error.code}).`;

/**
 * The stdout of this process. `process.stdout` is used only for pipes, sockets and terminals. For other targets it can
 * lose data silently: it drops all output to a block device, and ignores a short write to a file on a full disk.
 */
export function processStdout(): Writable {
  const stats = fstatSync(1);
  if (stats.isFIFO() || stats.isSocket() || isatty(1)) return process.stdout;
  return new Writable({
    write(data: Buffer, _encoding, done) {
      try {
        for (let at = 0; at < data.length; ) at += writeSync(1, data, at);
      } catch (error) {
        return done(error as Error);
      }
      done();
    },
  });
}
