/** Fills the zeros of salvaged files from their originals, for verification and repair (docs/internals/damage.md). */
import { incarnationBytes, isIncarnationId } from "../../model/operation.js";
import { decodeFrame, FrameType, frameBytesAt } from "../../storage/journal/frame.js";
import { decodeOperation } from "../../storage/journal/record-decoder.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { shownName } from "../../volume/store/history-root.js";
import { type Original, originalsIn, regainedBlocks } from "../../volume/store/originals.js";
import { unlessUnreadable } from "../../volume/unreadable.js";
import { unless, type Volume } from "../../volume/volume.js";
import { ID_AT, JournalScan, journalsOf, type ScanContext } from "./journal-scan.js";

/** `volume` must show the errors of reads. */
type HealingContext = ScanContext & { readonly volume: Volume };

/** Yields the originals from which `heal` can fill some zeros now. */
export async function* healable(context: HealingContext): AsyncGenerator<Original> {
  const hasAny = async (original: Original): Promise<boolean> => {
    if (original.of.startsWith("journal/")) return await hasFittingRecords(context, original);
    for await (const _block of regainedBlocks(context.volume, original)) return true;
    return false;
  };
  for (const original of await originalsIn(context.volume))
    if (await unlessUnreadable(unless(["ENOENT", "ESTALE"], hasAny(original)))) yield original;
}

export const describeHealable = (volume: Volume, { file, of }: Original): string =>
  `${shownName(volume, of)} has zeros for blocks that read again from its original, ${shownName(volume, file)}`;

/**
 * Whether a segment can get blocks back without giving one revision number to two changes. A change that was made
 * while the records were lost had to guess its number, and may have guessed too low.
 */
async function hasFittingRecords(context: HealingContext, original: Original): Promise<boolean> {
  const { volume, recordBytesMax } = context;
  const [, incarnation = ""] = original.of.split("/");
  const blocks = await Array.fromAsync(regainedBlocks(volume, original));
  const healed = blocks.length > 0 ? await readWhole(volume, volume.control(original.of)) : undefined;
  if (!healed || !isIncarnationId(incarnation)) return false;
  for (const { offset, bytes } of blocks) healed.set(bytes, offset);
  const id = incarnationBytes(incarnation);
  const revisions = new Map<string, number>();
  for (let found = healed.indexOf(id, ID_AT); found !== -1; ) {
    const frame = decodeFrame(healed, found - ID_AT, id, recordBytesMax);
    if (typeof frame === "object" && frame.type === FrameType.operation) {
      const { operation, changes } = decodeOperation(Buffer.from(frame.payload));
      for (const { path, revision } of changes) revisions.set(`${operation} ${path}`, revision);
    }
    found = healed.indexOf(id, found + (typeof frame === "object" ? frameBytesAt(healed, found - ID_AT) : 1));
  }
  for (const each of await journalsOf(volume))
    for await (const { record } of new JournalScan(context, each).records())
      for (const { path, baseOperation, baseRevision } of record.changes)
        if (baseRevision < (revisions.get(`${baseOperation} ${path}`) ?? 0)) return false;
  return true;
}
