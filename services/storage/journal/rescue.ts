import type { IncarnationId } from "../../model/operation.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { type Handle, succeeded, unless, type Volume } from "../../volume/volume.js";
import { journalDirectory, segmentName } from "./position.js";

const PIECE_BYTES = 1024 * 1024;

/**
 * Recreates a journal segment that was unlinked or replaced while open (I19). Durably copies the first `sizeBytes` of
 * the open file `nameless` to a new file at the segment's path, and returns the new file.
 *
 * Returns undefined if other replicas have declared this process dead. They may then have removed the journal on
 * purpose, and the process can commit nothing more.
 */
export async function rescueSegment(
  volume: Volume,
  { incarnation, segment }: { readonly incarnation: IncarnationId; readonly segment: number },
  nameless: Handle,
  sizeBytes: number,
): Promise<Handle | undefined> {
  // Build the copy in the staging directory. A replica that declares this one dead removes that directory, so a process
  // that counts as dead cannot bring its journal back.
  const draft = volume.control(`staging/${incarnation}/journal`);
  await succeeded(volume.unlink(draft), ["ENOENT"]);
  const copy = await unless(["ENOENT"], volume.create(draft));
  if (!copy) return undefined;
  const directory = journalDirectory(incarnation);
  try {
    const piece = Buffer.alloc(PIECE_BYTES);
    for (let at = 0; at < sizeBytes; at += PIECE_BYTES) {
      const part = piece.subarray(0, Math.min(PIECE_BYTES, sizeBytes - at)).fill(0);
      await nameless.read(part, at);
      await copy.write(part, at);
    }
    await copy.sync();
    for (const each of ["journal", directory]) await succeeded(volume.makeDirectory(volume.control(each)), ["EEXIST"]);
    await renameOnce(volume, draft, volume.control(segmentName(incarnation, segment)));
    for (const each of [directory, "journal", "."]) await volume.syncDirectory(volume.control(each));
    return copy;
  } catch (error) {
    await copy[Symbol.asyncDispose]();
    await volume.unlink(draft).catch(() => undefined);
    throw error;
  }
}
