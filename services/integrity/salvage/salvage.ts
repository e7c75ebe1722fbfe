/** Turns unreadable blocks into zeros, so that they cost what wrong bytes cost (I18, docs/internals/damage.md). */
import path from "node:path";
import type { Throttle } from "../../history/packs/throttle.js";
import type { OperationId } from "../../model/operation.js";
import { keepFound } from "../../storage/protocol/found.js";
import { dataIn } from "../../volume/holes.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { untilFresh } from "../../volume/network/stale-names.js";
import { inRootOf, shownName, withinRoot } from "../../volume/store/history-root.js";
import { BLOCK_BYTES } from "../../volume/store/originals.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { type Handle, succeeded, unless, type Volume } from "../../volume/volume.js";
import { type BadBlocks, type BadFile, FileFailingError } from "./bad-blocks.js";
import { isQuarantined, storeFiles } from "./store-files.js";

const PIECE_BYTES = 1024 * 1024;

export interface SalvageContext {
  /** The volume that takes the copy. */
  readonly volume: Volume;
  readonly badBlocks: BadBlocks;
  readonly throttle?: Throttle;
}

/**
 * Reads the wanted files of the store, so that `badBlocks` learns of theirs. Returns those that cannot be opened. With
 * `stopsEarly`, it throws FileFailingError for the first file that fails too much.
 */
export async function findBadBlocks(
  context: SalvageContext,
  isWanted: (name: string) => boolean,
  stopsEarly = false,
): Promise<string[]> {
  const unopened: string[] = [];
  for await (const name of storeFiles(context.volume, isWanted))
    try {
      const reading = untilFresh(() => readThrough(context, name, async () => undefined));
      await unless(["ENOENT"], reading);
    } catch (error) {
      if (!isUnreadable(error) || (stopsEarly && error instanceof FileFailingError)) throw error;
      // The mirror may have a file that fails too much. If it has not, `salvage` throws this error again.
      if (!(error instanceof FileFailingError)) unopened.push(name);
    }
  return unopened;
}

/** Yields the files with known bad blocks that have not been replaced or removed since. */
export async function* filesToSalvage({ volume, badBlocks }: SalvageContext): AsyncGenerator<[string, BadFile]> {
  for (const [name, file] of badBlocks.files)
    if (!isQuarantined(name) && (await isInPlace(volume, name, file))) yield [name, file];
}

export const badBytesOf = ({ offsets, sizeBytes }: BadFile): number =>
  [...offsets].reduce((sum, offset) => sum + Math.max(0, Math.min(BLOCK_BYTES, sizeBytes - offset)), 0);

export const describeBad = (volume: Volume, name: string, file: BadFile): string =>
  `${shownName(volume, name)} has ${badBytesOf(file)} unreadable bytes, from byte ${Math.min(...file.offsets)} on`;

/**
 * Durably replaces a file by a copy that has zeros for its bad blocks. Nothing may write to the file meanwhile. Returns
 * the name of the original in `found/`, or undefined if the file is gone or was replaced. Throws as `BadBlocks.read`.
 */
export async function salvage(context: SalvageContext, name: string, file: BadFile, operation: OperationId) {
  const { volume } = context;
  // The cleanup after a dead process removes its files in `fenced/`.
  const draft = volume.control(inRootOf(volume, name, `fenced/${operation}.salvaged`));
  try {
    {
      await using copy = await volume.create(draft);
      if (!(await succeeded(copyInto(copy, context, name, file), ["ENOENT"]))) return undefined;
    }
    // Link the original instead of moving it, so that neither a reader nor a crash finds the name missing.
    const kept = (await isInPlace(volume, name, file)) ? await keepFound(volume, name, "link") : undefined;
    if (!kept) return undefined;
    await renameOnce(volume, draft, volume.control(name));
    await volume.syncDirectory(volume.control(inRootOf(volume, name, path.dirname(withinRoot(name)))));
    return kept;
  } finally {
    await succeeded(volume.unlink(draft), ["ENOENT", "EROFS"]);
  }
}

async function copyInto(copy: Handle, context: SalvageContext, name: string, file: BadFile): Promise<void> {
  const { stat, zeroed } = await readThrough(context, name, async (piece, position) => {
    for (const [from, to] of dataIn(piece, position)) await copy.write(piece.subarray(from, to), position + from);
  });
  await copy.truncate(stat.sizeBytes);
  await copy.sync();
  // No cache can fake a flush, so the volume works now. Give up only the blocks that fail after it, too.
  await context.badBlocks.confirm(name, file, zeroed, (offset, block) => copy.write(block, offset));
  await copy.setTime(stat.mtimeNs);
  await copy.sync();
}

async function readThrough(
  { badBlocks, throttle }: SalvageContext,
  name: string,
  take: (piece: Uint8Array, position: number) => Promise<void>,
) {
  const { volume } = badBlocks;
  await using handle = await badBlocks.retried(name, () => volume.openFollowed(volume.control(name)));
  const stat = await badBlocks.retried(name, () => handle.stat());
  const piece = Buffer.alloc(Math.min(PIECE_BYTES, stat.sizeBytes));
  const zeroed: number[] = [];
  for (let position = 0; position < stat.sizeBytes; position += piece.length) {
    const count = await badBlocks.read(name, handle, piece, position, zeroed);
    await take(piece.subarray(0, count), position);
    await throttle?.spend(count);
  }
  return { stat, zeroed };
}

const isInPlace = async (volume: Volume, name: string, { inode }: BadFile): Promise<boolean> =>
  (await volume.stat(volume.control(name)))?.inode === inode;
