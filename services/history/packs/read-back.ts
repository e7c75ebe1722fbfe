/** Verifies a new pack by reading all of it back, since its sources are deleted once it is committed (I4). */
import { eachOf } from "../../model/async/each.js";
import { BlockKind } from "./block.js";
import type { PackLocation } from "./entries.js";
import { PackDamagedError } from "./pack.js";
import { isLargeRun, type PackFile, runsOf } from "./pack-file.js";
import type { Throttle } from "./throttle.js";

/** How many blocks are verified concurrently, so that reading overlaps with decompression. */
const PARALLEL = 4;

/** Bytes that a writer has taken, and where it has put them. */
export interface WrittenBytes {
  /** CRC-32C of the bytes as they came. */
  readonly crc: number;
  readonly locations: readonly PackLocation[];
}

/**
 * Verifies each block on the volume against its SHA-256, and each content against its CRC-32C. A content's CRC is
 * combined from the CRCs of its byte ranges, so a block is decompressed only once, even if many contents share it.
 * Throws PackDamagedError.
 */
export async function readBack(
  file: PackFile,
  contents: () => Iterable<WrittenBytes>,
  throttle: Throttle,
): Promise<void> {
  const ranges = new Map<number, number[]>();
  for (const { locations } of contents()) {
    for (const { block, offset, length } of locations)
      if (!ranges.get(block)?.push(offset, length)) ranges.set(block, [offset, length]);
    await throttle.spend(0);
  }
  const sums = new Map<number, number[]>();
  await eachOf(file.blocksOf(BlockKind.contents), PARALLEL, async (block) => {
    const own = ranges.get(block.number);
    if (own) sums.set(block.number, (await file.sumRanges(block, own)).reverse());
    else await file.check(block);
    await throttle.spend(block.length);
  });
  // `read` would hide the damage of a block that has parity. `readRun` does not reconstruct blocks.
  await eachOf(runsOf(file.blocks.filter(({ kind }) => kind !== BlockKind.contents)), PARALLEL, async (run) => {
    await file.readRun(run, isLargeRun(run));
    await throttle.spend(run.reduce((sum, { length }) => sum + length, 0));
  });
  for (const { crc, locations } of contents()) {
    let found = 0;
    for (const { block, length } of locations) found = joinedCrc(found, sums.get(block)?.pop() ?? 0, length);
    if (found !== crc) throw new PackDamagedError(file.ref.name, 0, "a content does not match its checksum");
    await throttle.spend(0);
  }
}

/** The product of two polynomials modulo that of CRC-32C. The highest bit stands for x^0. */
function times(left: number, right: number): number {
  let product = 0;
  for (let [rest, shifted] = [left, right]; rest !== 0; rest <<= 1) {
    if (rest >>> 31) product ^= shifted;
    shifted = (shifted >>> 1) ^ (shifted & 1 ? 0x82f63b78 : 0);
  }
  return product;
}

/** x^8, x^16, x^32 and so on: the factors that shift a CRC past 1, 2, 4 and more appended bytes. */
const SHIFTS = [1 << 23];
while (SHIFTS.length < 32) SHIFTS.push(times(SHIFTS.at(-1)!, SHIFTS.at(-1)!));

/** Computes the CRC-32C of the concatenation of two byte strings from their separate CRCs. */
function joinedCrc(first: number, second: number, secondBytes: number): number {
  let shifted = first;
  for (let bit = 0; secondBytes >>> bit !== 0; bit++)
    if ((secondBytes >>> bit) & 1) shifted = times(shifted, SHIFTS[bit]!);
  return (shifted ^ second) >>> 0;
}
