import { hash } from "node:crypto";
import { longListOf } from "../model/patterns/exclude.js";
import { withoutLongLists } from "../model/patterns/long-excludes.js";
import { type Keep, pointsMaxOf } from "../model/restore-points.js";

/** The fields of a stored capture schedule from which its outline is made. */
export interface OutlinedSchedule {
  readonly request: {
    readonly path: string;
    readonly exclude: readonly string[];
    readonly scheduleId?: string | undefined;
    readonly keep?: Keep | undefined;
  };
  readonly intervalMs: number;
  readonly updateTimeMs: number;
}

/** What a replica keeps in memory of each schedule. It lacks the excludes, which may be long. */
export interface ScheduleOutline {
  /** The name of its file. */
  readonly name: string;
  readonly path: string;
  readonly intervalMs: number;
  readonly updateTimeMs: number;
  readonly scheduleId: string | undefined;
  readonly keep: Keep | undefined;
  /** The size of its path and excludes, and of their copies in its restore points. Those share the long lists. */
  readonly sizeBytes: number;
  /** The digests of its long lists of excludes, if it has any. */
  readonly longLists: readonly string[] | undefined;
}

/** A short digest, to tell whether something has changed. */
export const shortDigestOf = (data: string | Uint8Array): string => hash("sha256", data, "base64url").slice(0, 22);

export function outlineOf(name: string, { request, intervalMs, updateTimeMs }: OutlinedSchedule): ScheduleOutline {
  const { path, exclude, scheduleId, keep } = request;
  const bytesWith = (entries: readonly string[]): number => Buffer.byteLength(path + entries.join(""));
  const sizeBytes = bytesWith(exclude) + pointsMaxOf(keep) * bytesWith(withoutLongLists(exclude));
  const lists = exclude.flatMap((entry) => longListOf(entry) ?? []);
  const longLists = lists.length > 0 ? lists.map(shortDigestOf) : undefined;
  return { name, path, intervalMs, updateTimeMs, scheduleId, keep, sizeBytes, longLists };
}
