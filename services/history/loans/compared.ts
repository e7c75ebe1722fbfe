import { ByteReader } from "../../model/byte-reader.js";
import type { Content } from "../../model/content.js";
import { isLent, type Loan } from "../../model/loan.js";
import { spend } from "../../model/spent-buffers.js";
import { ContentCorruptError } from "../../storage/objects/store.js";
import type { Throttle } from "../packs/throttle.js";
import type { Bytes } from "../writers/new-pack.js";
import type { OwnBytes } from "./borrowing.js";
import { Delta, NoLoanError } from "./delta.js";
import type { Lender } from "./lender.js";

/** So many own bytes wait in memory. For more, the content is read once again. */
const HELD_BYTES_MAX = 8 * 1024 * 1024;
/** What a comparison counts against the throttle. It writes nothing, and neither compresses nor reads back. */
const THROTTLED_SHARE = 1 / 4;

export interface Compared {
  readonly loan: Loan;
  readonly own: OwnBytes;
}

/**
 * Compares a content that can be read again with a lender. Undefined if it has to be stored whole. `read` must throw
 * ContentCorruptError at its end unless the bytes have the digest of the content.
 */
export async function compared(
  lender: Lender,
  { sizeBytes }: Content,
  read: Bytes,
  throttle?: Throttle,
): Promise<Compared | undefined> {
  const held: Uint8Array[] = [];
  let ownBytes = 0;
  const delta = new Delta(lender, sizeBytes, (bytes) => {
    ownBytes += bytes.length;
    if (ownBytes <= HELD_BYTES_MAX) held.push(Buffer.from(bytes));
    else held.length = 0;
  });
  try {
    for await (const bytes of read()) {
      await delta.add(bytes);
      spend(bytes.length);
      await throttle?.spend(THROTTLED_SHARE * bytes.length);
    }
    const loan = delta.end();
    return { loan, own: () => (ownBytes <= HELD_BYTES_MAX ? held : ownIn(read(), loan)) };
  } catch (error) {
    // The caller then stores the content whole, meets its damage again, and knows what to do.
    if (error instanceof NoLoanError || error instanceof ContentCorruptError) return undefined;
    throw error;
  }
}

async function* ownIn(content: AsyncIterable<Uint8Array>, { runs }: Loan): AsyncGenerator<Uint8Array> {
  await using chunks = (async function* () {
    yield* content;
  })();
  const reader = new ByteReader(chunks);
  for (const run of runs)
    for await (const bytes of reader.pieces(run.length)) {
      if (!isLent(run)) yield bytes;
      spend(bytes.length);
    }
  // The digest is compared at the end.
  yield* reader.pieces();
}
