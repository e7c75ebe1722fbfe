import { heavyReads } from "../../admission/heavy-reads.js";
import { PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import {
  completedBy,
  type FileMetadata,
  isWhollyRecorded,
  metadataOf,
  shownAttributesOf,
  shownRightsOf,
} from "../../model/attributes/file-metadata.js";
import { sameBytes } from "../../model/content.js";
import type { FileInfo } from "../../model/file-info.js";
import { liveHardLinkId } from "../../model/hard-link.js";
import { hasContent } from "../../model/link.js";
import type { FilePath } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { digestOf } from "../../storage/objects/store.js";
import { type Baton, type BatonLocation, batonDirectory, type ColdHead } from "../../storage/protocol/baton.js";
import type { Batons } from "../../storage/protocol/batons.js";
import {
  etagOfEntry,
  etagOfHead,
  type Head,
  type Heads,
  ignoreDamage,
  outsideEtagOf,
} from "../../storage/protocol/heads.js";
import { isStale } from "../../volume/network/stale-names.js";
import { isProven, looksAlike } from "../../volume/unchanged.js";
import {
  type Handle,
  ignoreNotPlain,
  type LiveName,
  type Stat,
  type Surveyed as SurveyedPath,
  unless,
  type Volume,
} from "../../volume/volume.js";
import type { FileLineage } from "./lineage.js";
import { compareTouched, isTouched, type TouchedFile } from "./touched-files.js";
import { asInvalid } from "./tree.js";

/**
 * The most attempts to describe a path. An attempt stats the file, and then searches the history for the matching
 * revision. It is repeated if a writer replaces the file in between.
 */
const READS_MAX = 5;
/** The largest file that `Files.whole` reads. The volume's I/O thread returns at most this much from one call. */
export const WHOLE_BYTES_MAX = 64 * 1024;
/**
 * The most paths in one survey, which is a batch of stats in one round trip to the I/O thread. A survey of this size
 * delays writes by about a millisecond.
 */
const SURVEY_PATHS = 125;
/**
 * How many surveys are in flight. With two, the I/O thread runs one while the event loop processes the other's result.
 */
const SURVEY_PARALLEL = 2;
/** Enough concurrent stats to keep the volume's thread and the event loop busy at the same time. */
export const PEEK_PARALLEL = 32;

export interface OpenFile {
  readonly handle: Handle;
  readonly info: FileInfo;
  /** The file grows in place on a network volume. */
  readonly isSharedLog: boolean;
}

type OnNewest = (info: FileInfo, stat: Stat) => void;

/** Calls `describe` for as many of the paths at a time as one survey takes. A call's read queues for each survey. */
export async function inSurveys(
  paths: readonly FilePath[],
  describe: (some: readonly FilePath[]) => Promise<(FileInfo | undefined)[]>,
): Promise<(FileInfo | undefined)[]> {
  const parts = Array.from({ length: Math.ceil(paths.length / SURVEY_PATHS) }, (): (FileInfo | undefined)[] => []);
  await eachOf(parts.keys(), SURVEY_PARALLEL, async (at) => {
    const some = paths.slice(at * SURVEY_PATHS, (at + 1) * SURVEY_PATHS);
    parts[at] = await heavyReads.run(paths.length, () => describe(some));
  });
  return parts.flat();
}

/**
 * Stats and opens live files for readers. The path's baton (its ownership record, which names the last operation) and
 * the journals show which revision a file is.
 */
export class Files {
  constructor(
    private readonly volume: Volume,
    private readonly batons: Batons,
    private readonly heads: Heads,
    private readonly lineage: FileLineage,
  ) {}

  /** Describes a file, link or directory ("" is the root). Throws PATH_NOT_FOUND, or PATH_INVALID for special files. */
  async stat(path: FilePath | ""): Promise<FileInfo> {
    if (path === "") return { ...DIRECTORY_INFO, path };
    const known = await this.statAndRead(path, 0);
    if (known) return known.info;
    const info = await this.describe(path, (live) => this.volume.stat(live), true).catch(asInvalid(path));
    if (!info) throw new PathNotFoundError({ path });
    if (info.type === "other") throw new PathNotPlainError({ path, what: info.type });
    return info;
  }

  /**
   * Reads those attributes of a directory that `stat` omits, such as extended attributes. Undefined for the root, for a
   * mount point, and for a directory that no longer exists.
   */
  async attributesOfDirectory({ path, mode }: FileInfo) {
    const rights = path
      ? await unless(["EACCES", "ENOENT"], this.volume.rights(path)).catch(ignoreNotPlain)
      : undefined;
    return shownRightsOf(mode, rights);
  }

  /**
   * Like `stat`, for listings: also describes special files, and returns undefined when nothing is there. `onNewest` is
   * called if the file is that of the last operation that has taken the path's baton.
   */
  async peek(path: FilePath, onNewest?: OnNewest): Promise<FileInfo | undefined> {
    return await this.describe(path, (live) => this.volume.stat(live), false, { onNewest }).catch(ignoreNotPlain);
  }

  /** Like `peek` for each path, in batches that need few round trips to the I/O thread. */
  peekAll(paths: readonly FilePath[], signal?: AbortSignal): Promise<(FileInfo | undefined)[]> {
    return inSurveys(paths, async (some) => {
      signal?.throwIfAborted();
      const locations = some.map((path) => this.batons.locationOf(path));
      return this.peekSurveyed(some, locations, await this.volume.survey?.(some, locations.map(batonDirectory)));
    });
  }

  /** Like `peekAll`, given a survey of the paths and of their batons at `locations`. */
  async peekSurveyed(
    paths: readonly FilePath[],
    locations: readonly BatonLocation[],
    surveyed: readonly (SurveyedPath | undefined)[] | undefined,
  ): Promise<(FileInfo | undefined)[]> {
    const infos: (FileInfo | undefined)[] = [];
    const open: [at: number, path: FilePath, found: Surveyed | undefined][] = [];
    const lists = surveyed?.map((each) => (each?.stat.type === "file" ? each.names : undefined));
    const entries: (HeadEntry | undefined)[] = paths.map(() => undefined);
    const onCold = (at: number, { entry }: ColdHead) => (entries[at] = entry);
    const batons = lists ? await this.batons.inLists(paths, locations, lists, onCold) : [];
    const touched: TouchedFile[] = [];
    for (const [at, path] of paths.entries()) {
      const entry = entries[at];
      const stat = surveyed?.[at]?.stat;
      const found = stat && { stat, baton: batons[at] };
      infos[at] = found && (withoutHistory(path, found) ?? byEntry(entry, stat));
      if (!infos[at]) open.push([at, path, found]);
      if (entry && stat && isTouched(entry, stat)) touched.push({ entry, stat });
    }
    if (touched.length > 0) await asHint(compareTouched(this.volume, this.heads, touched));
    await eachOf(open, PEEK_PARALLEL, async ([at, path, found]) => {
      infos[at] = (found && (await this.seenBefore(path, found))) ?? (await this.peek(path));
    });
    return infos;
  }

  /** Like `peek`, but through the batched calls of `peekAll`. */
  async peekAnyway(path: FilePath): Promise<FileInfo | undefined> {
    return (await this.peekAll([path]))[0];
  }

  /**
   * Returns `info` if the live file is verified to be the revision that `info` names, and otherwise describes what is
   * at the path now. This may read the whole file.
   */
  async verified(info: FileInfo): Promise<FileInfo | undefined> {
    const { type, operation, revision } = info;
    const path = info.path as FilePath;
    if (type !== "file" || !operation || info.isUntouched) return info;
    const head = await this.heads.headAt(path, operation, revision).catch(ignoreDamage);
    const found = await unless(["ENOENT", "ENOTDIR"], this.volume.find(path)).catch(ignoreNotPlain);
    await using live = found?.live;
    if (head && live && (await this.heads.isLive(head, live, found?.stat, true))) return info;
    const now = await this.peek(path);
    // The file failed verification, yet `peek` may still report the same revision: if it cannot read a file, it
    // presumes a match. In that case, report the file as changed by another program.
    return now?.operation === operation && found?.stat ? noRevisionOf(path, found.stat, true, head) : now;
  }

  /** Describes a file that this replica has already matched to its newest revision. Undefined for all other files. */
  private async seenBefore(path: FilePath, { stat, baton }: Surveyed): Promise<FileInfo | undefined> {
    if (typeof baton !== "object") return undefined;
    const head = await this.heads.headAt(path, baton.last).catch(ignoreDamage);
    return head && this.heads.hasSeen(head, stat) ? { ...plainOf(path, stat), ...revisionOf(head) } : undefined;
  }

  /** Opens the live file and finds out which revision it is. The caller has to close the handle. */
  async open(path: FilePath): Promise<OpenFile> {
    let handle: Handle | undefined;
    let isFollowed = false;
    // This host's page cache may not notice what another host appends to a file.
    const probesAgain = ({ change }: Head): boolean => {
      if (isFollowed || !change.inPlace || this.volume.kind === "local") return false;
      isFollowed = true;
      return true;
    };
    const open = async (live: LiveName): Promise<Stat | undefined> => {
      await handle?.[Symbol.asyncDispose]();
      handle = undefined;
      handle = await unless(["ENOENT"], isFollowed ? this.volume.openFollowed(live) : this.volume.openRead(live));
      return await handle?.stat();
    };
    try {
      const info = await this.describe(path, open, true, { probesAgain });
      if (handle && info) return { handle, info, isSharedLog: isFollowed };
    } catch (error) {
      await handle?.[Symbol.asyncDispose]();
      asInvalid(path)(error);
    }
    throw new PathNotFoundError({ path });
  }

  /** Whether the live file, read past the caches, has the size and time of the revision `info`, and other bytes. */
  async isDamaged(info: FileInfo): Promise<boolean> {
    const { volume } = this;
    const path = info.path as FilePath;
    const compare = async (sha256: Uint8Array): Promise<boolean> => {
      await volume.refresh(path);
      await using live = await volume.locate(path);
      await using file = await volume.openFollowed(live);
      if (!looksAlike(info, await file.stat()) || sameBytes(await digestOf(file, info.sizeBytes), sha256)) return false;
      await volume.refresh(path);
      return looksAlike(info, await volume.stat(live));
    };
    if (!info.sha256) return false;
    return (await unless(["ENOENT", "ENOTDIR", "ESTALE"], compare(info.sha256)).catch(ignoreNotPlain)) ?? false;
  }

  /**
   * A fast path that reads a whole small file and its baton concurrently. It works only if this replica has already
   * matched the file to its revision. Otherwise, and in any unusual case, it returns undefined: use `open` or `stat`.
   */
  async whole(path: FilePath): Promise<{ info: FileInfo; bytes: Uint8Array } | undefined> {
    const known = await this.statAndRead(path, WHOLE_BYTES_MAX);
    return known?.info.sizeBytes === known?.bytes.length ? known : undefined;
  }

  private async statAndRead(path: FilePath, bytesMax: number) {
    // A network volume does not support `Volume.statAndRead`, so do not waste round trips on reading the baton.
    if (this.volume.kind === "network") return undefined;
    // Read the file and the baton concurrently. A write between the two reads cannot cause a wrong result. `hasSeen`
    // below accepts the file only if its stat is the one that this replica has recorded for the revision that the baton
    // names. If the file and the baton are from different writes, that check fails.
    const [found, baton] = await Promise.all([this.volume.statAndRead(path, bytesMax), this.batons.see(path)]);
    if (!found || !baton) return undefined;
    const { stat, extended, bytes } = found;
    const head = await this.heads.headAt(path, baton.last).catch(ignoreDamage);
    if (!head || !this.heads.hasSeen(head, stat)) return undefined;
    return {
      info: { ...plainOf(path, stat), ...revisionOf(head), ...shownAttributesOf(metadataOf(stat, extended)) },
      bytes,
    };
  }

  /**
   * Describes what `probe` finds at `path`; undefined when nothing is there.
   *
   * On a network volume, the kernel's cache may show an outdated file. So unless the first attempt finds the newest
   * revision, that cache is refreshed and the probe is repeated.
   */
  private async describe(
    path: FilePath,
    probe: (live: LiveName) => Promise<Stat | undefined>,
    withXattrs: boolean,
    { onNewest, probesAgain }: { onNewest?: OnNewest | undefined; probesAgain?: (found: Head) => boolean } = {},
  ): Promise<FileInfo | undefined> {
    for (let attempts = 1; ; attempts++) {
      await using live = await unless(["ENOENT", "ENOTDIR"], this.volume.locate(path));
      const found = await this.probeOne(live, probe).catch((error: unknown) => againIfStale(error, attempts));
      if (found === "replaced") continue;
      const { stats, origin } = found;
      const isNewest = origin?.by === "SERVICE" && origin.isNewest;
      const isAgain = origin?.by === "SERVICE" && probesAgain?.(origin.head);
      if (isAgain || (attempts === 1 && this.volume.kind === "network" && !isNewest)) {
        await this.volume.refresh(path);
        continue;
      }
      if (!stats) return undefined;
      if (!origin) return withoutContent(path, stats);
      const { type } = stats;
      // The service wrote this file, so take its extended attributes from the revision's record. Reading them by path
      // could return those of a newer file, if the path was replaced after the stat.
      if (origin.by === "SERVICE") {
        const { content } = origin.head.change;
        const shown = withXattrs && content && shownAttributesOf(await this.completed(content, live as LiveName));
        const info = { ...plainOf(path, stats), ...revisionOf(origin.head), ...shown };
        if (origin.isNewest) onNewest?.(info, stats);
        return info;
      }
      if (origin.by === "OVERTAKEN" && attempts < READS_MAX) continue;
      const info =
        origin.by === "OVERTAKEN"
          ? noRevisionOf(path, stats, true)
          : noRevisionOf(path, stats, origin.isManaged, origin.newest);
      if (type === "symlink") {
        const link = await this.volume.readLink(live as LiveName);
        const metadata = withXattrs ? metadataOf(stats, await this.volume.extended(live as LiveName)) : undefined;
        if (link) return { ...info, type, link, ...(metadata && shownAttributesOf(metadata)) };
        if (attempts < READS_MAX) continue;
        return undefined;
      }
      if (!withXattrs) return info;
      const metadata = metadataOf(stats, await this.volume.extended(live as LiveName));
      return { ...info, metadata, ...shownAttributesOf(metadata) };
    }
  }

  private async completed(content: FileMetadata, live: LiveName): Promise<FileMetadata> {
    if (isWhollyRecorded(content)) return content;
    return completedBy(content, await unless(["EACCES", "ESTALE"], this.volume.extended(live)));
  }

  private async probeOne(live: LiveName | undefined, probe: (live: LiveName) => Promise<Stat | undefined>) {
    const stats = live && (await probe(live));
    const origin = live && stats && hasContent(stats.type) ? await this.lineage.originOf(live, stats) : undefined;
    return { stats: stats && origin?.whole ? { ...stats, ...origin.whole } : stats, origin };
  }
}

/** Describes a file for which `isProven` holds. */
export const untouchedFile = (entry: HeadEntry, stat: Stat): FileInfo => ({
  path: entry.path,
  type: "file",
  sizeBytes: stat.sizeBytes,
  mode: stat.mode,
  mtimeNs: stat.mtimeNs,
  owner: stat.owner,
  etag: etagOfEntry(entry),
  revision: entry.revision,
  operation: entry.operation,
  sha256: entry.sha256,
  externallyChanged: false,
  isUntouched: true,
  hardLinkId: liveHardLinkId(stat),
  isUnsteady: entry.isUnsteady,
});

export const DIRECTORY_INFO: Omit<FileInfo, "path"> = {
  type: "directory",
  sizeBytes: 0,
  mode: 0o755,
  mtimeNs: 0n,
  etag: "",
  revision: 0,
  operation: undefined,
  sha256: undefined,
  externallyChanged: false,
};

/** A directory or a special file. */
const withoutContent = (path: FilePath, { type, mode, isSticky, mtimeNs, owner }: Stat): FileInfo => ({
  ...DIRECTORY_INFO,
  ...{ path, type, mode, mtimeNs, owner },
  ...(isSticky && { isSticky }),
});

const plainOf = (path: FilePath, stat: Stat) => ({
  path,
  type: "file" as const,
  sizeBytes: stat.sizeBytes,
  mode: stat.mode,
  mtimeNs: stat.mtimeNs,
  owner: stat.owner,
  ...(stat.links > 1 && { hardLinkId: liveHardLinkId(stat) }),
});

// Describes a file that matches no revision. It repeats the fields of `plainOf`, because an object spread would
// dominate the time of a large listing.
const noRevisionOf = (path: FilePath, stats: Stat, externallyChanged: boolean, newest?: Head): FileInfo => ({
  path,
  type: "file",
  sizeBytes: stats.sizeBytes,
  mode: stats.mode,
  mtimeNs: stats.mtimeNs,
  owner: stats.owner,
  revision: 0,
  operation: undefined,
  sha256: undefined,
  ctimeNs: stats.ctimeNs,
  etag: outsideEtagOf(stats, newest),
  externallyChanged,
  hardLinkId: liveHardLinkId(stats),
});

/**
 * The stat and the baton of a path, from a batched lookup. `baton` is "none" if the path has no history, and undefined
 * if the lookup could not tell.
 */
interface Surveyed {
  readonly stat: Stat;
  readonly baton: Baton | "none" | undefined;
}

/**
 * Describes an entry from its stat alone: a directory, a special file, or a file without a history. Returns undefined
 * for a symlink, and for a file that may have a history.
 */
function withoutHistory(path: FilePath, { stat, baton }: Surveyed): FileInfo | undefined {
  if (stat.type === "symlink") return undefined;
  if (stat.type !== "file") return withoutContent(path, stat);
  // "none" cannot be the result of a race with the file's first write. The service creates the baton before the file,
  // and the baton was looked up after the stat had found the file.
  return baton === "none" ? noRevisionOf(path, stat, false) : undefined;
}

/**
 * Identifies a file's revision without reading its record, by its entry in the head tables. That is certain to be
 * current only for a cold path, which has no baton on disk. Undefined if the stat does not match.
 */
const byEntry = (entry: HeadEntry | undefined, stat: Stat): FileInfo | undefined =>
  entry?.type === "file" && isProven(entry, stat) ? untouchedFile(entry, stat) : undefined;

function revisionOf(head: Head) {
  const { revision, content } = head.change;
  return {
    etag: etagOfHead(head),
    revision,
    operation: head.record.operation,
    sha256: content?.sha256,
    externallyChanged: false,
    ...(content?.isUnsteady && { isUnsteady: content.isUnsteady }),
    ...(content?.link && { type: "symlink" as const, link: content.link }),
  };
}

/**
 * Asks for a retry after ESTALE: the file of a network volume was replaced between two calls. Rethrows other errors.
 */
function againIfStale(error: unknown, attempts: number): "replaced" {
  if (!isStale(error) || attempts >= READS_MAX) throw error;
  return "replaced";
}
