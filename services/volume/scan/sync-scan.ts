/**
 * Lists, stats and reads files with synchronous calls. This code runs only on the worker threads of `ThreadScanner`.
 */

import { createHash, hash } from "node:crypto";
import fs from "node:fs";
import { asHint } from "../../model/async/hint.js";
import { NO_ATTRIBUTES } from "../../model/attributes/file-metadata.js";
import { baseNameOf, type FilePath, hasSnapshotsName, parentOf, problemOfPath } from "../../model/paths/path.js";
import { OPEN_DIRECTORY } from "../live-directories.js";
import { hasXattrsSync, lastError, openBeneathSync, STATX_BYTES, statxSync } from "../native.js";
import { onDisk } from "../on-disk.js";
import { trueMode } from "../overridden-mode.js";
import { toRights } from "../rights.js";
import { typeOfMode } from "../stat.js";
import { statAt } from "../thread/survey.js";
import { readAtSync, releaseSync } from "../thread/sync-calls.js";
import { hasGrown, isUnchanged, isUnchangedOrGrown } from "../unchanged.js";
import { codeOf, type Stat } from "../volume.js";
import { NONE_FOUND, xattrsOfSync } from "../xattrs.js";
import {
  isOwnName,
  joinNames,
  keyOfName,
  type Missing,
  NO_FILE,
  needsRead,
  type ProbeRequest,
  type ProbeResult,
  READS_MAX,
  type ScannedEntry,
  type ScanObstacle,
  STATS_MAX,
  textOfSpelling,
  unreadable,
} from "./scanner.js";
import { awaitWritesSync, namesSync, openUntouchedSync } from "./untouched.js";

const STATX_ATTR_MOUNT_ROOT = 0x2000;
const scratch = new Uint8Array(STATX_BYTES);
const view = new DataView(scratch.buffer);
const isMount = (): boolean => (view.getUint32(8, true) & STATX_ATTR_MOUNT_ROOT) !== 0;
const typeAt = (stats: DataView, at: number): Stat["type"] => typeOfMode(stats.getUint16(at + 28, true));

/** The attributes of `name`, or of `fd` itself for "". Undefined for ENOENT. */
function statSync(fd: number, name: string): Stat | undefined {
  const found = statxSync(fd, name, scratch);
  if (found === "failed") throw lastError("statx");
  return found === "found" ? statAt(view, 0) : undefined;
}

const missingIn = (directory: number): Missing => ({ is: "missing", sinceNs: statSync(directory, "")?.ctimeNs ?? 0n });

/** Opens a directory with openat2. If that fails, it walks the components to find the obstacle. */
function openDirectory(root: number, path: string): number | Missing | ScanObstacle {
  const fd = openBeneathSync(root, path || ".");
  if (fd !== undefined) return fd;
  let parent: ReturnType<typeof openDirectory> | undefined;
  try {
    if (path === "") return fs.openSync(`/proc/self/fd/${root}/.`, OPEN_DIRECTORY);
    parent = openDirectory(root, parentOf(path as FilePath));
    if (typeof parent !== "number") return parent;
    const name = baseNameOf(path as FilePath);
    const stat = statSync(parent, name);
    if (!stat) return missingIn(parent);
    if (isMount()) return { is: "mount" };
    if (stat.type !== "directory") return { is: "missing", sinceNs: stat.ctimeNs };
    if (stat.device !== statSync(parent, "")?.device) return { is: "mount" };
    return fs.openSync(onDisk(`/proc/self/fd/${parent}/${name}`), OPEN_DIRECTORY);
  } catch (error) {
    return unreadable(error);
  } finally {
    if (typeof parent === "number") releaseSync(parent);
  }
}

/** A struct statx for each name, all zeros for a mount and where the call failed. */
function statsIn(directory: number | undefined, names: readonly string[]): Uint8Array {
  const stats = new Uint8Array(names.length * STATX_BYTES);
  if (directory !== undefined)
    for (const [at, name] of names.entries())
      if (statxSync(directory, textOfSpelling(name), scratch) === "found" && !isMount())
        stats.set(scratch, at * STATX_BYTES);
  return stats;
}

function listDirectory(root: number, path: string) {
  const directory = openDirectory(root, path);
  if (typeof directory !== "number") return directory;
  try {
    // Drop duplicates: a listing that runs during a rename may return a name twice.
    const names = namesSync(directory)
      .map(keyOfName)
      .sort()
      .filter((name, at, all) => name !== all[at - 1] && !isOwnName(path, name));
    return { is: "directory" as const, names: joinNames(names), stats: statsIn(directory, names.slice(0, STATS_MAX)) };
  } catch (error) {
    return codeOf(error) === "ENOENT" ? missingIn(directory) : unreadable(error);
  } finally {
    releaseSync(directory);
  }
}

/** Lists `paths`, and directories below them until there are `entriesMax` entries. */
export function listDirectories(root: number, paths: readonly string[], entriesMax: number) {
  const all: [path: string, listed: ReturnType<typeof listDirectory>][] = [];
  let entries = 0;
  const enter = (directory: string): void => {
    const listed = listDirectory(root, directory);
    all.push([directory, listed]);
    if (listed.is !== "directory") return;
    entries += 1 + listed.stats.length / STATX_BYTES;
    const stats = new DataView(listed.stats.buffer);
    for (const [at, name] of entries < entriesMax ? listed.names.split("/", STATS_MAX).entries() : []) {
      if (name === "" || entries >= entriesMax) break;
      if (typeAt(stats, at * STATX_BYTES) !== "directory") continue;
      const below = `${directory && `${directory}/`}${textOfSpelling(name)}`;
      if (problemOfPath(below) === undefined) enter(below);
    }
  };
  for (const path of paths) enter(path);
  return all;
}

export function stats(root: number, path: string, names: readonly string[]): Uint8Array {
  const directory = openDirectory(root, path);
  if (typeof directory !== "number") return statsIn(undefined, names);
  try {
    return statsIn(directory, names);
  } finally {
    releaseSync(directory);
  }
}

/**
 * Allocates the results of a job from a few large buffers, which can be transferred to the main thread without a copy.
 */
export class Arena {
  readonly buffers: ArrayBuffer[] = [];
  private free: Buffer = Buffer.alloc(0);

  constructor(private readonly expectedBytes: number) {}

  take(sizeBytes: number): Buffer {
    if (sizeBytes > this.free.length || this.buffers.length === 0) {
      this.free = Buffer.allocUnsafeSlow(Math.max(sizeBytes, this.buffers.length > 0 ? 64 * 1024 : this.expectedBytes));
      this.buffers.push(this.free.buffer as ArrayBuffer);
    }
    const taken = this.free.subarray(0, sizeBytes);
    this.free = this.free.subarray(sizeBytes);
    return taken;
  }
}

/** Calls `visit` for each of the sorted paths, and opens each of their directories once. */
function inDirectories<Result>(
  root: number,
  paths: readonly FilePath[],
  visit: (directory: ReturnType<typeof openDirectory>, at: number) => Result,
): Result[] {
  const results: Result[] = [];
  for (let at = 0; at < paths.length; ) {
    const parent = parentOf(paths[at]!);
    const directory = openDirectory(root, parent);
    try {
      for (; at < paths.length && parentOf(paths[at]!) === parent; at++) results.push(visit(directory, at));
    } finally {
      if (typeof directory === "number") releaseSync(directory);
    }
  }
  return results;
}

export function probeEntries(
  root: number,
  wanted: readonly ProbeRequest[],
  settledNs: bigint,
  arena: Arena,
): ProbeResult[] {
  const paths = wanted.map(({ path }) => path);
  return inDirectories(root, paths, (directory, at) =>
    typeof directory === "number" ? probeOne(directory, wanted[at]!, settledNs, arena) : directory,
  );
}

/** See `Scanner.digests`. */
export const digestEntries = (root: number, paths: readonly FilePath[], sizes: readonly number[]) =>
  inDirectories(root, paths, (directory, at): string | undefined => {
    if (typeof directory !== "number") return directory.is === "missing" ? NO_FILE : undefined;
    const name = baseNameOf(paths[at]!);
    const found = statxSync(directory, name, scratch);
    if (found !== "found") return found === "missing" ? NO_FILE : undefined;
    if (typeAt(view, 0) === "directory") return NO_FILE;
    if (isMount() || typeAt(view, 0) !== "file" || Number(view.getBigUint64(40, true)) !== sizes[at]) return undefined;
    return asHint(() => {
      const fd = openUntouchedSync(directory, name);
      try {
        return digestOf(fd, sizes[at]!) || undefined;
      } finally {
        releaseSync(fd);
      }
    });
  });

/** The errors that occur when another program removes or replaces an entry between two calls. The read is retried. */
const REPLACED = ["ENOENT", "ELOOP", "ENOTDIR", "ENXIO", "EINVAL", "ENODATA"];

function probeOne(directory: number, wanted: ProbeRequest, settledNs: bigint, arena: Arena): ProbeResult {
  const name = baseNameOf(wanted.path);
  for (let read = 0; read < READS_MAX; read++)
    try {
      const stat = statSync(directory, name);
      if (!stat) return missingIn(directory);
      if (isMount() || isSnapshots(directory, name, stat)) return { is: "mount" };
      if (stat.type === "other") return { is: "special" };
      const isYoung = read > 0 || stat.ctimeNs >= settledNs;
      const entry =
        stat.type === "symlink" ? readLink(directory, name, stat) : readOpen(directory, wanted, stat, isYoung, arena);
      if (entry) return entry;
    } catch (error) {
      if (!REPLACED.includes(codeOf(error) ?? "")) return unreadable(error);
    }
  return { is: "changing" };
}

/**
 * Whether the entry is a btrfs subvolume named `.snapshot` or `.snapshots`. A subvolume is not a mount point, so it is
 * recognized by its different device number.
 */
const isSnapshots = (directory: number, name: string, { type, device }: Stat): boolean =>
  type === "directory" && hasSnapshotsName(name) && device !== statSync(directory, "")?.device;

function readLink(directory: number, name: string, stat: Stat): ScannedEntry | undefined {
  const path = `/proc/self/fd/${directory}/${name}`;
  const bytes = new Uint8Array(fs.readlinkSync(onDisk(path), "buffer"));
  const { extended } = xattrsOfSync(path);
  const isSame = isUnchanged(stat, statSync(directory, name));
  return isSame ? { is: "entry", stat, extended, bytes } : undefined;
}

/** Reads a file or a directory. Undefined if it has changed since `stat`. */
function readOpen(
  directory: number,
  wanted: ProbeRequest,
  stat: Stat,
  isYoung: boolean,
  arena: Arena,
): ScannedEntry | undefined {
  const fd = openUntouchedSync(directory, baseNameOf(wanted.path));
  try {
    const attributes = () => (hasXattrsSync(fd) ? xattrsOfSync(fd) : NONE_FOUND);
    const found = attributes();
    if (stat.type === "directory") {
      // Compare only inode, type and mode. A directory's times change whenever an entry is added or removed, and that
      // does not count as a change of the directory itself.
      const now = fs.fstatSync(fd);
      const rights = toRights(now, found);
      const isSame =
        statSync(fd, "")?.inode === stat.inode && now.isDirectory() && (trueMode(now.mode) & 0o777) === stat.mode;
      return isSame ? { is: "entry", stat, extended: NO_ATTRIBUTES, rights } : undefined;
    }
    let entry: ScannedEntry = { is: "entry", stat, extended: found.extended };
    if (!needsRead(wanted, stat.sizeBytes)) return entry;
    const first = isYoung ? digestOf(fd, stat.sizeBytes) : undefined;
    const between = isYoung ? statSync(fd, "") : stat;
    if (!between || !isUnchangedOrGrown(stat, between)) return undefined;
    const isGrown = hasGrown(stat, between);
    if (isGrown) entry = { is: "entry", stat: between, extended: attributes().extended };
    if (!needsRead(wanted, between.sizeBytes)) return entry;
    const into = between.sizeBytes <= wanted.bytesMax ? arena.take(between.sizeBytes) : undefined;
    const digest = digestOf(fd, between.sizeBytes, into);
    if (!digest || (isYoung && first !== (isGrown ? digestOf(fd, stat.sizeBytes) : digest))) return undefined;
    if (!(isYoung ? isUnchangedOrGrown : isUnchanged)(between, statSync(fd, ""))) return undefined;
    const sha256 = arena.take(digest.length);
    sha256.write(digest, "latin1");
    return { ...entry, sha256, bytes: into };
  } finally {
    releaseSync(fd);
  }
}

/** A reused read buffer for contents that are hashed but not returned. */
const piece = Buffer.allocUnsafeSlow(256 * 1024);

/** Returns a file's SHA-256, or "" if the file is shorter than `sizeBytes`. If `into` is given, it gets the content. */
function digestOf(fd: number, sizeBytes: number, into = piece.subarray(0, sizeBytes) as Buffer): string {
  awaitWritesSync(fd);
  const digest = sizeBytes > into.length ? createHash("sha256") : undefined;
  for (let at = 0; at < sizeBytes; at += into.length) {
    const wanted = Math.min(into.length, sizeBytes - at);
    const bytes = readAtSync(fd, wanted, at, into as Buffer<ArrayBuffer>);
    if (bytes.length < wanted) return "";
    digest?.update(bytes);
  }
  return digest?.digest("binary") ?? hash("sha256", into, "binary");
}
