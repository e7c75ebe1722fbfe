import { ByteReader } from "../../model/byte-reader.js";
import type { Content } from "../../model/content.js";
import { type Delta, isFromBase } from "../../model/delta.js";
import { ContentCorruptError } from "../../storage/objects/store.js";
import type { Throttle } from "../packs/throttle.js";
import type { Bytes } from "../writers/new-pack.js";
import type { DeltaBase } from "./delta-base.js";
import { DeltaEncoder, NoDeltaError } from "./encoder.js";
import type { OwnBytes } from "./pending-delta.js";

/**
 * A delta's literal bytes (those not found in its base) are buffered up to this size. If there are more, they are
 * obtained by reading the content a second time.
 */
const HELD_BYTES_MAX = 8 * 1024 * 1024;
/**
 * The fraction of the compared bytes that counts against the throttle. Comparing is cheaper than packing, which also
 * compresses, writes and verifies the bytes.
 */
const THROTTLED_SHARE = 1 / 4;

export interface ComputedDelta {
  readonly delta: Delta;
  readonly own: OwnBytes;
}

/**
 * Computes the delta of a rereadable content against `deltaBase`. Undefined if it must be stored whole. `read` must
 * throw ContentCorruptError at its end if the digest does not match.
 */
export async function computeDelta(
  deltaBase: DeltaBase,
  { sizeBytes }: Content,
  read: Bytes,
  throttle?: Throttle,
): Promise<ComputedDelta | undefined> {
  const held: Uint8Array[] = [];
  let ownBytes = 0;
  const encoder = new DeltaEncoder(deltaBase, sizeBytes, (bytes) => {
    ownBytes += bytes.length;
    if (ownBytes <= HELD_BYTES_MAX) held.push(Buffer.from(bytes));
    else held.length = 0;
  });
  try {
    for await (const bytes of read()) {
      await encoder.add(bytes);
      await throttle?.spend(THROTTLED_SHARE * bytes.length);
    }
    const delta = encoder.end();
    return { delta, own: () => (ownBytes <= HELD_BYTES_MAX ? held : ownIn(read(), delta)) };
  } catch (error) {
    // The caller falls back to storing the content whole, and handles any corruption there.
    if (error instanceof NoDeltaError || error instanceof ContentCorruptError) return undefined;
    throw error;
  }
}

async function* ownIn(content: AsyncIterable<Uint8Array>, { runs }: Delta): AsyncGenerator<Uint8Array> {
  await using chunks = (async function* () {
    yield* content;
  })();
  const reader = new ByteReader(chunks);
  for (const run of runs) for await (const bytes of reader.pieces(run.length)) if (!isFromBase(run)) yield bytes;
  // Drain the source, which verifies the digest at its end.
  yield* reader.pieces();
}
