import type { FilePath } from "../../model/paths/path.js";
import { codeOf, NotPlainError, type Volume } from "../volume.js";
import { openLive } from "./consistent-read.js";

/** Reads `sizeBytes` of a file at `position`. Returns fewer bytes if the file ends earlier. */
export type ReadRange = (position: number, sizeBytes: number) => Promise<Buffer>;

/** Lets `use` read ranges of a live file, which may change meanwhile. Undefined if no readable file is at `path`. */
export async function sampleLive<T>(
  volume: Volume,
  path: FilePath,
  use: (read: ReadRange, sizeBytes: number) => Promise<T>,
): Promise<T | undefined> {
  try {
    await volume.refresh(path);
    const found = await volume.find(path);
    await using live = found.live;
    if (found.stat?.type !== "file") return undefined;
    await using file = await openLive(volume, live, true);
    const read: ReadRange = async (position, sizeBytes) => {
      const bytes = Buffer.allocUnsafe(sizeBytes);
      return bytes.subarray(0, await file.read(bytes, position));
    };
    return await use(read, found.stat.sizeBytes);
  } catch (error) {
    if (error instanceof NotPlainError || codeOf(error) !== undefined) return undefined;
    throw error;
  }
}
