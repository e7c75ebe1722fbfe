/** Where the bytes of an upload come from. A function is called for each attempt; a stream can be read only once. */
export type UploadSource = Uint8Array | Pieces | (() => Pieces);

/**
 * A sequence of buffers ("pieces"), such as a Readable, an async generator or an array. An empty piece is sent at once
 * as a keepalive. A source that pauses should yield empty pieces, or the service ends the call after `uploadIdleMs`.
 */
export type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Whether the source can be read again. */
export function isReplayable(source: UploadSource): boolean {
  return source instanceof Uint8Array || typeof source === "function";
}

/** Cuts the source into chunks of exactly `chunkBytes`; only the last may be smaller. Passes empty pieces on. */
export async function* chunksOf(source: UploadSource, chunkBytes: number): AsyncGenerator<Uint8Array> {
  let held: Buffer | undefined;
  let heldBytes = 0;
  for await (const piece of piecesOf(source)) {
    if (!(piece instanceof Uint8Array)) throw new TypeError("an upload is made of Uint8Array pieces, not of text");
    if (piece.length === 0 && !(source instanceof Uint8Array)) yield piece;
    for (let at = 0; at < piece.length; ) {
      const part = piece.subarray(at, at + chunkBytes - heldBytes);
      at += part.length;
      if (part.length === chunkBytes) {
        yield part;
        continue;
      }
      // Copied, because the source may reuse its buffer.
      held ??= Buffer.allocUnsafe(source instanceof Uint8Array ? part.length : chunkBytes);
      held.set(part, heldBytes);
      heldBytes += part.length;
      if (heldBytes < chunkBytes) continue;
      yield held;
      held = undefined;
      heldBytes = 0;
    }
  }
  if (held) yield held.subarray(0, heldBytes);
}

function piecesOf(source: UploadSource): Pieces {
  if (source instanceof Uint8Array) return [source];
  return typeof source === "function" ? source() : source;
}
