import { fromBinary } from "@bufbuild/protobuf";
import { PackDirectorySchema } from "../gen/safefile/storage/v1/pack_pb.js";
import { unseal } from "../history/packs/block.js";
import { concatenated, sha256Of } from "../history/packs/bytes.js";
import { decodeTrailer, HEADER_BYTES, keyIdOf, openHeader, TRAILER_BYTES } from "../history/packs/envelope.js";
import type { PackKey } from "../history/packs/keys.js";
import type { PackRef } from "../history/packs/pack.js";
import { BlockReader, MirrorDamagedError } from "./blocks.js";

/** Small blocks are combined into chunks of at least this size before they are yielded. */
const YIELD_BYTES = 256 * 1024;

/**
 * Streams a pack or head table while verifying it against `ref`. On a mismatch it throws MirrorDamagedError before it
 * yields the last bytes. It checks the CRC of each block, and the SHA-256 of each block that the pack's directory
 * lists.
 */
export async function* checkedPack(
  ref: PackRef,
  keys: readonly PackKey[],
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  await using reader = new BlockReader(ref.name, chunks[Symbol.asyncIterator]());
  const trailerAt = ref.sizeBytes - TRAILER_BYTES;
  const header = await reader.exactly(HEADER_BYTES);
  const digests = new Map<number, string>();
  let held = [header];
  let heldAt = 0;
  let last = header;
  while (reader.position < trailerAt) {
    const offset = reader.position;
    if (offset - heldAt >= YIELD_BYTES) {
      yield held.length === 1 ? last : Buffer.concat(held);
      [held, heldAt] = [[], offset];
    }
    last = await reader.block(trailerAt);
    digests.set(offset, sha256Of(last).toString("hex"));
    held.push(last);
  }
  const end = await reader.exactly(TRAILER_BYTES);
  await reader.assertEnd();
  const trailer = decodeTrailer(end);
  if (!sha256Of(end).equals(ref.sha256) || !sha256Of(concatenated([header, last])).equals(trailer.sha256))
    throw new MirrorDamagedError(ref.name, "its header, directory or trailer does not match its digest");
  const keyId = keyIdOf(header);
  // Without the encryption key the directory cannot be read, so the SHA-256 checks are skipped. The pack is still
  // accepted, because the operator may supply the key later.
  if (keyId === undefined || keys.some(({ id }) => id === keyId)) {
    const cipher = { key: openHeader(ref.name, header, keys), block: trailer.block };
    const raw = unseal({ stored: last, sha256: sha256Of(last) }, cipher);
    for (const { offset, sha256 } of typeof raw === "string" ? [] : fromBinary(PackDirectorySchema, raw).blocks)
      if (digests.get(Number(offset)) !== Buffer.from(sha256).toString("hex"))
        throw new MirrorDamagedError(ref.name, `the block at byte ${offset} does not match its digest`);
  }
  yield Buffer.concat([...held, end]);
}
