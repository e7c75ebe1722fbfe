/** The room that captures may use. */
import { VolumeFullError } from "../../errors/index.js";
import { blamed } from "../../errors/volume.js";
import { historyOf, sharesSpace } from "../../volume/history-root.js";
import type { Volume } from "../../volume/volume.js";
import { PATH_BYTES } from "./batch.js";

/** A capture leaves this share of the volume to writers, up to a limit. */
const LEFT_SHARE = 1 / 16;
const LEFT_BYTES_MAX = 1024 ** 3;
const LEFT_INODES = 256;

export const leftBytesOf = (room: { sizeBytes: number }): number =>
  Math.min(LEFT_BYTES_MAX, LEFT_SHARE * room.sizeBytes);

export async function freeBytesOf(volume: Volume): Promise<number> {
  const room = await historyOf(volume).space?.().room();
  if (!room) return Number.POSITIVE_INFINITY;
  if (room.inodesFree < Math.min(LEFT_INODES, LEFT_SHARE * room.inodes)) return 0;
  return Math.max(0, Math.floor(room.freeBytes - leftBytesOf(room)));
}

export function noRoom(cause: unknown, what = blamed("The volume is full.", cause)): VolumeFullError {
  const message = `${what} The capture has stopped. What it has captured stays, and no live file was changed. Free some space or exclude more, then capture again.`;
  return Object.assign(new VolumeFullError(cause), { message });
}

/** Returns how much a capture may use beyond `sizeBytes`. */
export async function assertRoom(volume: Volume, sizeBytes: number, path: string): Promise<number> {
  const freeBytes = await freeBytesOf(volume);
  if (sizeBytes <= freeBytes) return freeBytes - sizeBytes;
  const where = sharesSpace(volume) ? "" : " in the history root";
  const mib = Math.ceil(sizeBytes / 1024 ** 2);
  throw noRoom(
    undefined,
    `The next ${mib} MiB, from ${path} on, would leave too little free space for writers${where}.`,
  );
}

export interface CaptureRoom {
  readonly neededBytes: number;
  /** Without the share that a capture leaves to writers. */
  readonly freeBytes: number;
}

/** The room for so many entries with so much content, if none of it compresses or repeats. */
export async function roomFor(volume: Volume, entries: number, sizeBytes: number): Promise<CaptureRoom> {
  // Neither JSON nor an int64 holds more, and a sparse file may claim it.
  const bounded = (bytes: number): number => Math.min(bytes, Number.MAX_SAFE_INTEGER);
  return { neededBytes: bounded(sizeBytes + entries * PATH_BYTES), freeBytes: bounded(await freeBytesOf(volume)) };
}
