import { ValidationError } from "../../errors/index.js";
import { sameBytes } from "../../model/content.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Volume } from "../../volume/volume.js";

export class OtherContentError extends ValidationError {
  constructor(source: FilePath, path: FilePath) {
    const sentence = `${path} exists and differs from ${source}. It was not replaced; delete or move it, and copy the rest with merge.`;
    super("ALREADY_EXISTS", "ALREADY_EXISTS", sentence, {
      metadata: { path },
      resource: { type: "safefile/file", name: path },
    });
  }
}

/**
 * The bytes by which to compare an entry: a symlink's target, or a file's SHA-256. Undefined for a file whose size is
 * not `sizeBytes`.
 */
async function contentOf(volume: Volume, path: FilePath, sizeBytes: number): Promise<Uint8Array | undefined> {
  const found = await volume.examine(path, sizeBytes);
  if (found?.stat.type !== "symlink") return found?.sha256;
  await using name = await volume.locate(path);
  return await volume.readLink(name);
}

/** Throws unless `target` holds what `source` holds. Both have the same type. */
export async function assertCopied(volume: Volume, source: FilePath, target: FilePath): Promise<void> {
  const sizeBytes = (await volume.peek(source))?.sizeBytes;
  // Another program has deleted the source, so there is nothing to copy.
  if (sizeBytes === undefined) return;
  const [original, copy] = await Promise.all([source, target].map((path) => contentOf(volume, path, sizeBytes)));
  if (!original || !copy || !sameBytes(original, copy)) throw new OtherContentError(source, target);
}
