import { ReadStream } from "node:fs";
import { types } from "node:util";

/** Where the bytes of an upload come from. A function is called for each attempt; a stream can be read only once. */
export type UploadSource = Uint8Array | Pieces | (() => Pieces);

/**
 * A sequence of buffers ("pieces"), such as a Readable, an async generator or an array. An empty piece is sent at once
 * as a keepalive. A source that pauses should yield empty pieces, or the service ends the call after `uploadIdleMs`.
 */
export type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Whether the source can be read again. */
export function isReplayable(source: UploadSource): boolean {
  return types.isUint8Array(source) || typeof source === "function";
}

/** How long bytes wait for the rest of their chunk. The service would take a slow source for an idle one. */
const HOLD_MS_MAX = 1_000;

/** Cuts the source into chunks of `chunkBytes`. The last one, and those of a slow source, may be smaller. Passes empty pieces on. */
export async function* chunksOf(source: UploadSource, chunkBytes: number): AsyncGenerator<Uint8Array> {
  if (types.isUint8Array(source)) {
    for (let at = 0; at < source.length; at += chunkBytes) yield source.subarray(at, at + chunkBytes);
    return;
  }
  const pieces = checked(typeof source === "function" ? source() : source, chunkBytes);
  let pending: Promise<IteratorResult<Uint8Array>> | undefined;
  let partial: PartialChunk | undefined;
  try {
    for (;;) {
      pending ??= pieces.next();
      if (partial && (await partial.isDueBefore(pending))) {
        yield partial.take();
        partial = undefined;
      }
      const { done, value: piece } = await pending;
      pending = undefined;
      if (done) break;
      if (piece.length === 0) yield piece;
      for (let at = 0; at < piece.length; ) {
        const part = piece.subarray(at, at + chunkBytes - (partial?.sizeBytes ?? 0));
        at += part.length;
        if (part.length === chunkBytes) {
          yield part;
          continue;
        }
        partial ??= new PartialChunk(chunkBytes);
        partial.add(part);
        if (partial.sizeBytes < chunkBytes) continue;
        yield partial.take();
        partial = undefined;
      }
    }
    if (partial) yield partial.take();
  } finally {
    partial?.take();
    // The source closes only after its pending read, which may never end.
    const closing = pieces.return(undefined).catch(() => undefined);
    if (!pending) await closing;
  }
}

async function* checked(pieces: Pieces, chunkBytes: number): AsyncGenerator<Uint8Array> {
  if (pieces instanceof ReadStream) readInChunks(pieces, chunkBytes);
  for await (const piece of pieces) {
    if (!types.isUint8Array(piece)) throw new TypeError("an upload is made of Uint8Array pieces, not of text");
    yield piece;
  }
}

/**
 * By default a file is read in pieces of 64 KiB, each with a trip to a thread and a copy into its chunk. A stream that
 * was once asked for more reads that much from then on.
 */
function readInChunks(file: ReadStream, chunkBytes: number): void {
  const ready = file.readableLength === 0 ? file.read(chunkBytes) : null;
  if (ready !== null) file.unshift(ready);
}

/** Bytes that wait for the rest of their chunk. They are copied, because the source may reuse its buffer. */
class PartialChunk {
  sizeBytes = 0;
  readonly #buffer: Buffer;
  #isDue = false;
  #wake = (): void => undefined;
  readonly #timer = setTimeout(() => {
    this.#isDue = true;
    this.#wake();
  }, HOLD_MS_MAX);

  constructor(chunkBytes: number) {
    this.#buffer = Buffer.allocUnsafe(chunkBytes);
  }

  add(part: Uint8Array): void {
    this.#buffer.set(part, this.sizeBytes);
    this.sizeBytes += part.length;
  }

  isDueBefore(read: Promise<unknown>): Promise<boolean> {
    return new Promise((resolve) => {
      this.#wake = () => resolve(this.#isDue);
      read.then(this.#wake, this.#wake);
      if (this.#isDue) this.#wake();
    });
  }

  take(): Uint8Array {
    clearTimeout(this.#timer);
    return this.#buffer.subarray(0, this.sizeBytes);
  }
}
