/** Reads and verifies the volume's own copies of mirrored files: packs, head tables and objects. */
import { createHash } from "node:crypto";
import type { ListedPack } from "../history/manifest/manifest.js";
import type { PackKey } from "../history/packs/keys.js";
import { heldIn } from "../history/packs/packed-change.js";
import type { Packs } from "../history/packs/packs.js";
import { objectOf } from "../history/writers/loose.js";
import { GONE_OR_STALE, readChunks } from "../integrity/verify/scope.js";
import { isUnreadable } from "../volume/unreadable.js";
import { codeOf, type Volume } from "../volume/volume.js";
import { MirrorDamagedError } from "./blocks.js";
import { checkedPack } from "./checked-pack.js";
import type { LooseObject, MirrorFile } from "./state.js";

/**
 * Streams `chunks` while verifying them against `file`. On a mismatch it throws MirrorDamagedError before the stream
 * completes.
 */
export async function* checked(
  file: MirrorFile,
  keys: readonly PackKey[],
  chunks: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  if (!file.isObject) return yield* checkedPack(file, keys, chunks);
  const digest = createHash("sha256");
  for await (const chunk of chunks) {
    digest.update(chunk);
    yield chunk;
  }
  if (!digest.digest().equals(file.sha256)) throw new MirrorDamagedError(file.name, "it does not match its digest");
}

/** Streams and verifies the volume's copy of `file`. `isBroken` recognizes the errors for a damaged or missing one. */
export const readOwn = (volume: Volume, keys: readonly PackKey[], file: MirrorFile): AsyncIterable<Uint8Array> =>
  checked(file, keys, readChunks(volume, volume.control(file.place)));

export const isBroken = (error: unknown): boolean =>
  error instanceof MirrorDamagedError || isUnreadable(error) || GONE_OR_STALE.includes(codeOf(error) ?? "");

/** Whether the volume's copy of `file` exists and matches its digests. */
export async function isSound(volume: Volume, keys: readonly PackKey[], file: MirrorFile, signal?: AbortSignal) {
  try {
    for await (const _chunk of readOwn(volume, keys, file)) signal?.throwIfAborted();
    return true;
  } catch (error) {
    if (!isBroken(error)) throw error;
    return false;
  }
}

/** The contents that `pack` references in separate object files instead of embedding them. May throw pack errors. */
export async function looseObjectsOf(packs: Packs, pack: ListedPack): Promise<LooseObject[]> {
  const objects = new Map<string, LooseObject>();
  if (pack.looseBytes)
    for await (const { changes } of packs.paths(pack))
      for (const { content, body } of changes.flatMap(heldIn)) {
        const name = objectOf(body);
        const { sizeBytes, sha256 } = content;
        if (name) objects.set(name, { pack: pack.name, name, sizeBytes, sha256: Buffer.from(sha256) });
      }
  return [...objects.values()];
}
