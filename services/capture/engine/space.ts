/** How much disk space captures may use. */
import { VolumeFullError } from "../../errors/index.js";
import { namingFailedRoot } from "../../errors/volume.js";
import { historyOf, sharesSpace } from "../../volume/store/history-root.js";
import type { Volume } from "../../volume/volume.js";
import { PATH_BYTES } from "./batch.js";

/**
 * The fraction of the volume's bytes and inodes that a capture leaves free for other writers. It never leaves more than
 * LEFT_BYTES_MAX bytes or LEFT_INODES inodes.
 */
const LEFT_SHARE = 1 / 16;
const LEFT_BYTES_MAX = 1024 ** 3;
const LEFT_INODES = 256;

export const leftBytesOf = (capacity: { sizeBytes: number }): number =>
  Math.min(LEFT_BYTES_MAX, LEFT_SHARE * capacity.sizeBytes);

export async function freeBytesOf(volume: Volume): Promise<number> {
  const capacity = await historyOf(volume).space?.().capacity();
  if (!capacity) return Number.POSITIVE_INFINITY;
  if (capacity.inodesFree < Math.min(LEFT_INODES, LEFT_SHARE * capacity.inodes)) return 0;
  return Math.max(0, Math.floor(capacity.freeBytes - leftBytesOf(capacity)));
}

export function noSpaceForCapture(
  cause: unknown,
  what = namingFailedRoot("The volume is full.", cause),
): VolumeFullError {
  const message = `${what} The capture has stopped. What it has captured stays, and no live file was changed. Free some space or exclude more, then capture again.`;
  return Object.assign(new VolumeFullError(cause), { message });
}

/** Throws VOLUME_FULL unless a capture may use `sizeBytes` more. Returns how many usable bytes remain after those. */
export async function assertSpace(volume: Volume, sizeBytes: number, path: string): Promise<number> {
  const freeBytes = await freeBytesOf(volume);
  if (sizeBytes <= freeBytes) return freeBytes - sizeBytes;
  const where = sharesSpace(volume) ? "" : " in the history root";
  const mib = Math.ceil(sizeBytes / 1024 ** 2);
  throw noSpaceForCapture(
    undefined,
    `The next ${mib} MiB, from ${path} on, would leave too little free space for writers${where}.`,
  );
}

export interface CaptureRoom {
  readonly neededBytes: number;
  /** The free space, minus the part that a capture leaves for other writers. */
  readonly freeBytes: number;
}

/** The space that these entries need without compression or deduplication, and the space that is available. */
export async function spaceFor(volume: Volume, entries: number, sizeBytes: number): Promise<CaptureRoom> {
  // Clamp to a safe integer: the apparent size of sparse files may exceed it.
  const bounded = (bytes: number): number => Math.min(bytes, Number.MAX_SAFE_INTEGER);
  return { neededBytes: bounded(sizeBytes + entries * PATH_BYTES), freeBytes: bounded(await freeBytesOf(volume)) };
}
