/**
 * The mirror holds the capture schedules in *parts*, by the first bits of their names. A state lists its parts, and
 * shares the unchanged ones with the state before it. A part is a sealed file with one line of JSON for each schedule.
 */
import { z } from "zod";
import type { ScheduleFile } from "../jobs/schedule-files.js";

export const PARTS = 32;
const KEY = /^objects\/schedules-(\d+)\.(\d+)-[0-9a-f]{32}$/;

export const SchedulePart = z.object({
  number: z.number(),
  key: z.string().regex(KEY),
  /** How many schedules it has. */
  count: z.number(),
  /** A digest of the digests of their files, which the catalog of schedules can compute without reading those. */
  fingerprint: z.string(),
  sizeBytes: z.number(),
  sha256: z.string(),
});
export type SchedulePart = z.infer<typeof SchedulePart>;

export const StoredScheduleFile = z.object({
  place: z.string().regex(/^captures\/schedules\/[0-9a-f]{64}$/),
  text: z.string(),
});

/** The place of a state in the order of all states. */
interface StateOrder {
  readonly epoch: number;
  readonly timeMs: number;
}

export const partNumberOf = (name: string): number => Math.floor((Number.parseInt(name.slice(0, 2), 16) * PARTS) / 256);

/** The key of a part that is uploaded while `newest` is the mirror's newest state. */
export const partKeyOf = (sha256: string, newest: StateOrder = { epoch: 0, timeMs: 0 }): string =>
  `objects/schedules-${newest.epoch}.${newest.timeMs}-${sha256.slice(0, 32)}`;

export const isPartKey = (key: string): boolean => KEY.test(key);

/**
 * Whether `key` is that of a part which was uploaded before `state`. A state takes its parts from the state before it,
 * or uploads them. So if `state` does not list such a part, no later state does.
 */
export function isPartBefore(key: string, state: StateOrder): boolean {
  const [, epoch, timeMs] = KEY.exec(key) ?? [];
  return epoch !== undefined && (Number(epoch) - state.epoch || Number(timeMs) - state.timeMs) < 0;
}

/** A part as a file of the mirror. The volume has no such file, so nothing lies at its `place`. */
export const fileOfPart = ({ key, sizeBytes, sha256 }: SchedulePart) => ({
  ...{ key, name: key, sizeBytes, sha256: Buffer.from(sha256, "hex"), isObject: true },
  place: `captures/${sha256}`,
});

export const encodePart = (files: readonly ScheduleFile[]): Buffer =>
  Buffer.concat(files.map(({ place, text }) => Buffer.from(`${JSON.stringify({ place, text })}\n`)));

export const decodePart = (bytes: Buffer): ScheduleFile[] =>
  bytes
    .toString()
    .split("\n")
    .flatMap((line) => (line ? StoredScheduleFile.parse(JSON.parse(line)) : []));
