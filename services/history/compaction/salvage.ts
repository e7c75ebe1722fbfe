/** Recovers as much as possible from damaged packs and contents, so that rewrites and compaction can continue (I18). */
import { type Content, sameBytes } from "../../model/content.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { digestOf, readHandle } from "../../storage/objects/store.js";
import { codeOf, NotPlainError, type Volume } from "../../volume/volume.js";
import type { CopyReader } from "../deltas/appended-bytes.js";
import { EMPTY, type ListedPack, packsOf } from "../manifest/manifest.js";
import type { PackDamagedError, PackedPath } from "../packs/pack.js";
import type { Packs } from "../packs/packs.js";
import { salvageTable } from "../packs/salvaged-table.js";
import type { Throttle } from "../packs/throttle.js";
import { keepObjects } from "./quarantine.js";

const changesIn = (paths: readonly PackedPath[]): number => paths.reduce((sum, { changes }) => sum + changes.length, 0);

/**
 * Reads a pack's tables, skipping damaged blocks. Where possible, it reconstructs their changes from the pack's
 * receipts, which repeat each operation's record. `lost` counts unrecoverable changes and receipt blocks.
 *
 * Unless `acceptsLoss` is set, it throws if changes are lost and none was recovered. A rewrite would gain nothing then,
 * and the pack should stay in the manifest, so that a backup can replace it.
 */
export async function salvageTables(packs: Packs, pack: ListedPack, throttle: Throttle, acceptsLoss: boolean) {
  const damages: PackDamagedError[] = [];
  const scan = { throttle, onDamage: (error: PackDamagedError) => damages.push(error) };
  const receipts: OperationRecord[] = [];
  for await (const receipt of packs.receipts(pack, scan)) receipts.push(receipt);
  const receiptBlocks = damages.splice(0).length;
  const sound: PackedPath[] = [];
  for await (const path of packs.paths(pack, scan)) sound.push(path);
  const saved = damages.length > 0 ? await salvageTable(packs, pack, { sound, receipts }, throttle) : [];
  const paths = [...sound, ...saved];
  const lostChanges = Math.max(0, pack.changes - changesIn(paths));
  if (lostChanges > 0 && saved.length === 0 && damages[0] && !acceptsLoss) throw damages[0];
  // The lost entries may have referred to contents that are stored outside the pack, in object files. So preserve all
  // objects of this pack's operations.
  if (damages.length > 0 && pack.looseBytes)
    await keepObjects(packs.volume, (operation) => packsOf({ ...EMPTY, packs: [pack] }, operation).length > 0);
  return { paths, receipts, lost: lostChanges + receiptBlocks, isDamaged: damages.length + receiptBlocks > 0 };
}

/**
 * Returns a reader for the live file at `path`, if the file has the bytes of `content`. The file may change before it
 * is read, so the caller must verify the digest again.
 */
export async function liveCopyOf(volume: Volume, content: Content, path: FilePath): Promise<CopyReader | undefined> {
  const open = async () => {
    try {
      await using live = await volume.locate(path);
      return await volume.openRead(live);
    } catch (error) {
      if (error instanceof NotPlainError || ["ENOENT", "ENOTDIR", "EACCES"].includes(codeOf(error) ?? ""))
        return undefined;
      throw error;
    }
  };
  await using handle = await open();
  if (!handle || (await handle.stat()).sizeBytes !== content.sizeBytes) return undefined;
  if (!sameBytes(await digestOf(handle, content.sizeBytes), content.sha256)) return undefined;
  return async function* (from = 0) {
    await using again = await open();
    if (again) yield* readHandle(again, from, content.sizeBytes);
  };
}
