/**
 * The "sealed" format of mirror files other than packs and head tables: a pack header, content blocks, and a last block
 * with the SHA-256 of the file's name and contents. Such files are compressed, checksummed and encrypted like packs,
 * and a file stored under another file's name is detected.
 */
import { createHash } from "node:crypto";
import { BlockKind, seal, unseal } from "../history/packs/block.js";
import { sha256Of } from "../history/packs/bytes.js";
import { encodePackHeader, HEADER_BYTES, openHeader, volumeIdOf } from "../history/packs/envelope.js";
import type { PackKey } from "../history/packs/keys.js";
import type { OperationId } from "../model/operation.js";
import { BlockReader, MirrorDamagedError } from "./blocks.js";

/** The maximum uncompressed size of a block. Compression runs on the event loop, and takes about 1 ms at this size. */
const BLOCK_BYTES = 256 * 1024;
const LEVEL = 1;
const KIND_OFFSET = 12;

export interface Sealer {
  readonly volumeId: string;
  /** The first key is used for encryption. */
  readonly keys: readonly PackKey[];
  /** A file's encryption key is derived from an operation id, so each file needs a new id. */
  nextOperation(): OperationId;
}

export async function* sealed(
  { volumeId, keys, nextOperation }: Sealer,
  name: string,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const header = encodePackHeader(volumeId, nextOperation(), keys[0]);
  const key = openHeader(name, header, keys);
  const digest = createHash("sha256").update(name);
  let block = 0;
  yield header;
  for await (const chunk of chunks)
    for (let at = 0; at < chunk.length; at += BLOCK_BYTES) {
      const raw = chunk.subarray(at, at + BLOCK_BYTES);
      digest.update(raw);
      yield seal(raw, BlockKind.contents, LEVEL, { key, block: block++ }).stored;
    }
  yield seal(digest.digest(), BlockKind.directory, LEVEL, { key, block }).stored;
}

/**
 * Decodes a sealed file. Throws PackRefusedError if `keys` lacks the file's encryption key. If the file is damaged,
 * MirrorDamagedError is thrown before the stream ends.
 */
export async function* unsealed(
  keys: readonly PackKey[],
  name: string,
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  await using reader = new BlockReader(name, chunks[Symbol.asyncIterator]());
  const header = await reader.exactly(HEADER_BYTES);
  if (volumeIdOf(header) === undefined) throw new MirrorDamagedError(name, "its header does not match its checksum");
  const key = openHeader(name, header, keys);
  const digest = createHash("sha256").update(name);
  for (let block = 0; ; block++) {
    const stored = await reader.block();
    const raw = opened(stored, key, block);
    const isLast = stored[KIND_OFFSET] === BlockKind.directory;
    if (!raw || (isLast && !digest.digest().equals(raw)))
      throw new MirrorDamagedError(name, "it does not match its digest, or has the name of another file");
    if (isLast) return await reader.assertEnd();
    digest.update(raw);
    yield raw;
  }
}

function opened(stored: Buffer, key: Uint8Array | undefined, block: number): Uint8Array | undefined {
  try {
    const raw = unseal({ stored, sha256: sha256Of(stored) }, { key, block });
    return typeof raw === "string" ? undefined : raw;
  } catch {
    // Decryption throws for an intact block at the wrong position in the file. Treat that as damage.
    return undefined;
  }
}
