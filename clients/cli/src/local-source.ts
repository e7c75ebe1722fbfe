import { createReadStream, fstatSync, open } from "node:fs";
import { Socket } from "node:net";
import { addAbortSignal, type Readable } from "node:stream";
import { promisify } from "node:util";
import { CliError, EXIT } from "./failure.js";
import { signalsSeen, unlessInterrupted } from "./interruption.js";
import { onDisk, shownName } from "./names.js";

/**
 * How often an empty chunk is sent as a keepalive while the source is silent. This is far below the service's
 * `uploadIdleMs` and the idle timeouts of proxies, and each chunk costs only a few bytes.
 */
const PULSE_MS = 250;
const EMPTY = new Uint8Array();
const STDIN = 0;
const STDIN_NAMES = new Set(["-", "/dev/stdin"]);

export const sourceName = (local: string): string => (local === "-" ? "stdin" : shownName(local));

/**
 * Opens a local file, a named pipe, a device, or stdin for "-", and closes it after `work`, even if a read is still
 * blocked. The iteration ends without an error only if the whole input was read.
 */
export async function withSource<T>(
  local: string,
  signal: AbortSignal,
  work: (pieces: AsyncIterable<Uint8Array>) => Promise<T>,
): Promise<T> {
  const fd = STDIN_NAMES.has(local) ? STDIN : await unlessInterrupted(promisify(open)(onDisk(local), "r"), signal);
  // Reject a directory explicitly, because Node would read a directory on stdin as an empty stream.
  if (fstatSync(fd).isDirectory()) throw new CliError(`${sourceName(local)} is a directory`, EXIT.usage);
  // The empty listener prevents an unhandled "error" event. No error is lost: iterating the stream throws it, even if
  // it occurred before the iteration began.
  const source = addAbortSignal(signal, streamOf(fd)).on("error", () => undefined);
  try {
    return await work(piecesOf(source, signal));
  } finally {
    source.destroy();
  }
}

async function* piecesOf(source: Readable, signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
  yield* source;
  await signalsSeen(signal);
}

function streamOf(fd: number): Readable {
  const stats = fstatSync(fd);
  // `process.stdin` would be empty for a block device, so such a device is read through its descriptor below.
  if (fd === STDIN && !stats.isBlockDevice()) return process.stdin;
  // Read a pipe through `Socket`, which uses non-blocking I/O and can be closed at any time. A file stream would block
  // a thread in read(2) until the pipe has data.
  return stats.isFIFO() ? new Socket({ fd, readable: true, writable: false }) : createReadStream("", { fd });
}

/** Adds empty pieces while the source is silent. They keep an upload alive. */
export async function* withPulse(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  const pieces = source[Symbol.asyncIterator]();
  let wake = (): void => undefined;
  const pulse = setInterval(() => wake(), PULSE_MS);
  try {
    for (;;) {
      let hasCome = false;
      const next = pieces.next();
      const come = (): void => {
        hasCome = true;
        wake();
      };
      next.then(come, come);
      while (!hasCome) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
        if (!hasCome) yield EMPTY;
      }
      const { done, value } = await next;
      if (done) return;
      yield value;
    }
  } finally {
    clearInterval(pulse);
    // Do not await `return`. It waits for a pending read, which may end only when the caller closes the source after
    // this generator has finished. Awaiting it could deadlock.
    pieces.return?.().catch(() => undefined);
  }
}
