/**
 * Helpers that write the content of a staged (temporary) file. The write pipeline and large transactions share them.
 */
import { LimitExceededError } from "../../errors/index.js";
import type { FilePath } from "../../model/paths/path.js";
import { readHandle } from "../../storage/objects/store.js";
import { appendWithHoles } from "../../volume/holes.js";
import type { Handle, Volume } from "../../volume/volume.js";
import { WriteBehind } from "../../volume/write-behind.js";

/** The first `sizeBytes` of a live file. */
export async function* readLive(volume: Volume, path: FilePath, sizeBytes: number): AsyncGenerator<Uint8Array> {
  await using live = await volume.locate(path);
  await using handle = await volume.openRead(live);
  yield* readHandle(handle, 0, sizeBytes);
}

export async function isFileAt(volume: Volume, path: FilePath): Promise<boolean> {
  await using live = await volume.locate(path);
  return (await volume.stat(live))?.type === "file";
}

interface ChunkWriteOptions {
  /** A content up to this size is only buffered. The caller then writes it and sets the attributes in a single call. */
  readonly heldBytesMax: number;
  readonly uploadBytesMax: number;
  /** The field of the request that an error names. */
  readonly field: string;
  /** Called before each chunk is written, with the total size including that chunk. */
  onChunk(chunk: Uint8Array, sizeBytes: number): void;
  /** Called once before the first write, when the content exceeds `heldBytesMax`. */
  onLarge?(): Promise<void>;
}

/**
 * Writes `chunks` into an empty file, with holes for zeros. A small content is not written, but returned as `held`. Each
 * chunk is written while the next one is read, so their buffers must not be reused.
 */
export async function writeChunks(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  handle: Handle,
  { heldBytesMax, uploadBytesMax, field, onChunk, onLarge }: ChunkWriteOptions,
): Promise<{ sizeBytes: number; held: Uint8Array | undefined }> {
  let small: Uint8Array[] | undefined = [];
  let sizeBytes = 0;
  await using behind = new WriteBehind(handle);
  for await (const chunk of chunks) {
    const endBytes = sizeBytes + chunk.length;
    onChunk(chunk, endBytes);
    if (endBytes > uploadBytesMax)
      throw new LimitExceededError({ field, limit: `${uploadBytesMax} bytes in one file` });
    if (small && endBytes > heldBytesMax) {
      await onLarge?.();
      if (sizeBytes > 0) await appendWithHoles(handle, Buffer.concat(small), 0);
      small = undefined;
    }
    if (small) small.push(chunk);
    else {
      const position = sizeBytes;
      await behind.begin(chunk.length, () => appendWithHoles(handle, chunk, position));
    }
    sizeBytes = endBytes;
  }
  await behind.end();
  return { sizeBytes, held: small?.length === 1 ? small[0] : small && Buffer.concat(small) };
}
