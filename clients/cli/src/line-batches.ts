const LINE_FEED = 0x0a;
/** The first batch waits for this many pulses, so that an input which ends at once stays in one piece. */
const FIRST_PULSES = 4;

export interface LineBatch {
  readonly data: Buffer;
  /** The input has ended. */
  readonly isLast: boolean;
}

/**
 * Joins `pieces` into batches of whole lines. A batch leaves when it is full, and at a pulse, which is an empty piece.
 * Only a line above `bytesMax` is split, and the last batch may lack its line feed.
 */
export async function* lineBatches(pieces: AsyncIterable<Uint8Array>, bytesMax: number): AsyncGenerator<LineBatch> {
  let held: Uint8Array[] = [];
  let heldBytes = 0;
  let pulses = 0;
  function* lines(): Generator<LineBatch> {
    const all = Buffer.concat(held);
    const lineEnd = all.lastIndexOf(LINE_FEED, bytesMax - 1) + 1;
    const end = lineEnd === 0 && heldBytes > bytesMax ? characterStart(all, bytesMax) : lineEnd;
    held = [all.subarray(end)];
    heldBytes -= end;
    if (end > 0) yield { data: all.subarray(0, end), isLast: false };
  }
  try {
    for await (const piece of pieces) {
      if (piece.length > 0) held.push(piece);
      else if (heldBytes > 0 && ++pulses >= FIRST_PULSES) yield* lines();
      heldBytes += piece.length;
      while (heldBytes > bytesMax) yield* lines();
    }
  } catch (error) {
    // Bytes that were taken from a pipe exist nowhere else.
    if (heldBytes > 0) yield { data: Buffer.concat(held), isLast: false };
    throw error;
  }
  if (heldBytes > 0) yield { data: Buffer.concat(held), isLast: true };
}

/** A content rule for UTF-8 judges each append alone, so no character may be split. */
function characterStart(bytes: Buffer, at: number): number {
  for (let start = at; start > at - 4; start--) if ((bytes[start]! & 0xc0) !== 0x80) return start;
  return at;
}
