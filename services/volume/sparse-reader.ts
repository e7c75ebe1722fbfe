/** Reads files without reading their holes. */
import fs from "node:fs";
import { promisify } from "node:util";
import { yieldIfDue } from "../model/event-loop.js";
import { PosixHandle } from "./handle.js";
import { nextData, nextHole } from "./scan/untouched.js";
import { tracked } from "./stall-detector.js";
import { codeOf, type Handle, type Volume } from "./volume.js";

/** The digest of a content covers its holes, and SHA-256 takes many minutes for this much. */
const SPARSE_BYTES_MIN = 256 * 1024 ** 3;
/** Files with a larger fraction of data, such as disk images, are worth hashing despite their size. */
const SPARSE_DATA_SHARE = 1e-4;
/** Only a read that ends with so many zeros is followed by a search for data, so dense files cost no call. */
const ZEROS = Buffer.alloc(4096);

const fstat = tracked(promisify(fs.fstat));

/** Whether a file is huge and has next to no data, as `/var/log/lastlog` may. */
export async function isNearlyAllHoles(file: Handle, sizeBytes: number): Promise<boolean> {
  if (sizeBytes < SPARSE_BYTES_MIN || !(file instanceof PosixHandle)) return false;
  if (512 * (await fstat(file.fd)).blocks > SPARSE_DATA_SHARE * sizeBytes) return false;
  // Confirm with SEEK_HOLE: a file that a file server has moved to another storage tier has no blocks either.
  return (await nextHole(file.fd, 0).catch(() => sizeBytes)) < sizeBytes;
}

/** A reader for one pass that skips holes. Not on network volumes, where a stale cache could turn data into zeros. */
export function sparseReader({ kind }: Pick<Volume, "kind">, file: Handle): Pick<Handle, "read"> {
  if (kind !== "local" || !(file instanceof PosixHandle)) return file;
  let hole = { from: 0, to: 0 };
  const endOfHole = async (from: number): Promise<number> => {
    // Read the size before the seek, or bytes appended in between would be mistaken for a hole.
    const { sizeBytes } = await file.stat();
    return await nextData(file.fd, from).catch((error: unknown) => (codeOf(error) === "ENXIO" ? sizeBytes : from));
  };
  const read = async (into: Uint8Array, position: number): Promise<number> => {
    const end = position + into.length;
    if (hole.from <= position && end <= hole.to) {
      // The caller digests the zeros on the event loop.
      await yieldIfDue();
      return into.fill(0).length;
    }
    const count = await file.read(into, position);
    if (count === into.length && ZEROS.equals(into.subarray(-ZEROS.length)))
      hole = { from: end, to: await endOfHole(end) };
    return count;
  };
  return { read };
}
