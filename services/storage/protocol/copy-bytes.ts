import { appendWithHoles } from "../../volume/holes.js";
import type { Handle } from "../../volume/volume.js";

const CHUNK_BYTES = 512 * 1024;

/** Durably copies up to `sizeBytes` into an empty file. It needs no name of the source, which may shrink meanwhile. */
export async function copyBytes(source: Pick<Handle, "read">, sizeBytes: number, target: Handle): Promise<void> {
  const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, sizeBytes));
  for (let position = 0, read = 1; position < sizeBytes && read > 0; position += read) {
    read = await source.read(buffer.subarray(0, sizeBytes - position), position);
    await appendWithHoles(target, buffer.subarray(0, read), position);
  }
  await target.sync();
}
