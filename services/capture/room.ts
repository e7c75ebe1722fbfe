import type { Volume } from "../volume/volume.js";
import { PATH_BYTES } from "./engine/batch.js";
import { freeBytesOf } from "./engine/room.js";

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
