/** Stats many files in one round trip to the volume's worker thread. */

import fs from "node:fs";
import { byText } from "../../model/async/event-loop.js";
import { baseNameOf, type FilePath, hasSnapshotsName, parentOf, problemOfPath } from "../../model/paths/path.js";
import { readSmallSync, sortKeyOf } from "../live-entries.js";
import { openBeneathSync, STATX_BYTES, statxSync } from "../native.js";
import { trueMode } from "../overridden-mode.js";
import { specialBitsOf, typeOfMode } from "../stat.js";
import type { LiveEntry, Stat, Surveyed } from "../volume.js";
import { releaseSync, withDirectorySync } from "./sync-calls.js";

/**
 * The worker's reply. `stats` has one struct statx per path, all zeros if the stat failed. `lists` has one string per
 * listed directory: its names, joined by slashes.
 */
export type PackedSurvey = readonly [stats: Uint8Array, lists: readonly (string | undefined)[]];

/** The required statx mask: type, mode, links, owner, group, mtime, ctime, inode and size. */
const NEEDED = 0x3df;
export const isComplete = (view: DataView, at: number): boolean => (view.getUint32(at, true) & NEEDED) === NEEDED;
const scratch = new Uint8Array(STATX_BYTES);

/** Stats `paths` below `root`, then lists the directories `lists` below `control`, the descriptor of `.safefile`. */
export function surveySync(
  root: number,
  control: number,
  paths: readonly FilePath[],
  lists: readonly string[],
  likely: readonly (string | undefined)[] = [],
): PackedSurvey {
  const stats = new Uint8Array(paths.length * STATX_BYTES);
  let parent: string | undefined;
  let directory: number | undefined;
  for (const [at, path] of paths.entries()) {
    if (parentOf(path) !== parent) {
      if (directory !== undefined) releaseSync(directory);
      parent = parentOf(path);
      directory = openBeneathSync(root, parent || ".");
    }
    if (directory !== undefined && statxSync(directory, baseNameOf(path), scratch) === "found")
      stats.set(scratch, at * STATX_BYTES);
  }
  if (directory !== undefined) releaseSync(directory);
  const hasLikely = (at: number) => likely[at] && statxSync(control, `${lists[at]}/${likely[at]}`, scratch) === "found";
  return [stats, lists.map((name, at) => (hasLikely(at) ? likely[at] : listSync(control, name)))];
}

/**
 * The names in a directory of `.safefile`, joined by slashes. Returns "" if the directory is missing, and undefined
 * after any other failure.
 */
export function listSync(control: number, name: string): string | undefined {
  // Stat first: readdirSync throws for a missing directory, and an exception costs more than all other work here.
  if (statxSync(control, name, scratch) === "missing") return "";
  try {
    return fs.readdirSync(`/proc/self/fd/${control}/${name}`).join("/");
  } catch {
    return undefined;
  }
}

/**
 * Lists `directories` and those below them in the order of a walk, until there are `entriesMax` entries. The entries of
 * a directory are sorted. They are undefined where only `Volume.listLive` can tell them.
 */
export function listAheadSync(root: number, directories: readonly string[], entriesMax: number) {
  const lists = new Map<string, LiveEntry[] | undefined>();
  for (let open = directories.toReversed(), count = 0; open.length > 0 && count < entriesMax; count++) {
    const directory = open.pop()!;
    const found = withDirectorySync(root, directory, readSmallSync);
    const entries = found?.some(({ name }) => hasSnapshotsName(name)) ? undefined : found;
    lists.set(
      directory,
      entries?.sort((left, right) => byText(sortKeyOf(left), sortKeyOf(right))),
    );
    count += found?.length ?? 0;
    for (const { name, type } of entries?.toReversed() ?? [])
      if (type === "directory" && !problemOfPath(`${directory}/${name}`)) open.push(`${directory}/${name}`);
  }
  return lists;
}

export const splitNames = (list: string | undefined): string[] | undefined => (list === "" ? [] : list?.split("/"));

export function unpackSurvey([stats, lists]: PackedSurvey): (Surveyed | undefined)[] {
  const view = new DataView(stats.buffer, stats.byteOffset, stats.length);
  return Array.from({ length: stats.length / STATX_BYTES }, (_, index) => {
    const at = index * STATX_BYTES;
    const names = index < lists.length ? splitNames(lists[index]) : [];
    if (!names || !isComplete(view, at)) return undefined;
    return { stat: statAt(view, at), names };
  });
}

/** Reads a struct statx, whose layout is the same on every architecture. */
export function statAt(view: DataView, at: number): Stat {
  const mode = view.getUint16(at + 28, true);
  return {
    type: typeOfMode(mode),
    inode: view.getBigUint64(at + 32, true),
    device: deviceOf(view.getUint32(at + 136, true), view.getUint32(at + 140, true)),
    sizeBytes: Number(view.getBigUint64(at + 40, true)),
    mode: trueMode(mode) & 0o777,
    owner: { uid: view.getUint32(at + 20, true), gid: view.getUint32(at + 24, true) },
    links: view.getUint32(at + 16, true),
    mtimeNs: timeAt(view, at + 112),
    ctimeNs: timeAt(view, at + 96),
    ...specialBitsOf(typeOfMode(mode), mode),
  };
}

const timeAt = (view: DataView, at: number): bigint =>
  view.getBigInt64(at, true) * 1_000_000_000n + BigInt(view.getUint32(at + 8, true));

/** Combines a 12-bit major and a 20-bit minor device number, as makedev(3) does. */
const deviceOf = (major: number, minor: number): bigint =>
  BigInt((minor >>> 8) * 2 ** 20 + major * 256 + (minor & 255));
