/**
 * Reads the live tree in bulk. A scanner changes nothing, follows no link and crosses no mount (I12). `ThreadScanner`
 * serves local volumes, and `CallScanner` all others.
 */

import type { DirectoryRights } from "../../model/attributes/acl.js";
import type { LiveAttributes } from "../../model/attributes/file-metadata.js";
import type { FilePath } from "../../model/paths/path.js";
import { spelled } from "../../model/paths/spelling.js";
import { codeOf, type Stat } from "../volume.js";

/** The number of attempts to read a file that keeps changing. */
export const READS_MAX = 3;
/** A listing includes the stats of this many names, so most directories take one round trip. */
export const STATS_MAX = 512;

/** The path certainly does not exist: its entry or one of its parent directories is missing. */
export interface Missing {
  readonly is: "missing";
  /** The ctime of the nearest ancestor that exists. The path has been missing at least since then. */
  readonly sinceNs: bigint;
}

/** The reason why a path could not be scanned. Unlike `Missing`, this does not prove that the path is absent. */
export interface ScanObstacle {
  readonly is: "mount" | "special" | "changing" | "sparse" | "unreadable";
  /** The errno, for "unreadable". */
  readonly code?: string | undefined;
}

/** Converts an errno to an obstacle. Rethrows any other error. */
export function unreadable(error: unknown): ScanObstacle {
  const code = codeOf(error);
  if (code === undefined) throw error;
  return { is: "unreadable", code };
}

/** A consistent state of an entry at one point in time. A growing file is cut off at the size in `stat`. */
export interface ScannedEntry {
  readonly is: "entry";
  readonly stat: Stat;
  readonly extended: LiveAttributes;
  /** Set for a directory. */
  readonly rights?: DirectoryRights | undefined;
  /** Set for a file that was read. */
  readonly sha256?: Uint8Array | undefined;
  /** The content of a file, if that was asked for, or the target of a link. */
  readonly bytes?: Uint8Array | undefined;
  /**
   * Set if the file changed while it was read, so this state is not consistent. That is possible only with
   * `ConsistentReadOptions.allowsFuzzyRead`.
   */
  readonly isUnsteady?: true | undefined;
}

export type ProbeResult = Missing | ScanObstacle | ScannedEntry;

export type SizedEntry = Pick<Stat, "type" | "sizeBytes">;
export type Listed<Entry = Stat> = ListedDirectory<Entry> | Missing | ScanObstacle;

export interface ListedDirectory<Entry = Stat> {
  readonly is: "directory";
  /**
   * All names in one string, which is smaller and faster than an array. They are sorted, and each is followed by a
   * slash. Each name is escaped (model/paths/spelling.ts), encoded as UTF-8, and stored with one latin1 character per byte.
   */
  readonly names: string;
  /** The stats of the first STATS_MAX names, as `Scanner.stats` returns them. */
  readonly stats: readonly (Entry | undefined)[];
}

export interface ProbeRequest {
  readonly path: FilePath;
  /** The content of a file up to this size is returned. With -1, no content is returned. */
  readonly bytesMax: number;
  /**
   * A file size in bytes. A file of exactly this size is hashed even if its content is not returned, unless it exceeds
   * PROBE_BYTES_MAX.
   */
  readonly digestAt: number;
  /** The file's size when its directory was listed. */
  readonly sizeBytes: number;
  /**
   * Whether the path has revisions. If so, network caches are revalidated first, because they could show a state older
   * than the newest revision.
   */
  readonly hasHistory: boolean;
}

/** The largest file that `probe` reads. `readConsistently` takes any size. */
export const PROBE_BYTES_MAX = 16 * 1024 * 1024;

export const needsRead = ({ bytesMax, digestAt }: ProbeRequest, sizeBytes: number): boolean =>
  sizeBytes <= PROBE_BYTES_MAX && (sizeBytes <= bytesMax || sizeBytes === digestAt);

/** In place of a digest: the path has no entry, or a directory. */
export const NO_FILE = "";

export interface Scanner {
  /** The entries of a directory; "" is the root. */
  list(directory: string): Promise<Listed>;
  /** As `list` for each directory, with only types and sizes. With `descends`, it may add directories below them. */
  sizes(directories: readonly string[], descends: boolean): Promise<Map<string, Listed<SizedEntry>>>;
  /** Stats names in a directory. A result is undefined for a mount point or a failure; `probe` returns the reason. */
  stats(directory: string, names: readonly string[]): Promise<(Stat | undefined)[]>;
  /**
   * Stats sorted paths, and reads them as requested. A file whose ctime is `settledNs` or later could change again
   * within the same clock tick, without a new timestamp, so it is read twice.
   */
  probe(wanted: readonly ProbeRequest[], settledNs: bigint): Promise<ProbeResult[]>;
  /**
   * The SHA-256, in latin1, of each of the sorted paths that is a file of the given size, or NO_FILE. A digest may be of
   * a torn read. Undefined is anything else, of which `probe` tells more. This takes half the time of `probe`.
   */
  digests?(paths: readonly FilePath[], sizes: readonly number[]): Promise<(string | undefined)[]>;
}

/** Escapes a name from the disk. Input and result are latin1, one character per byte. */
export const keyOfName = (name: string): string =>
  /^[ -~]*$/.test(name) ? name : Buffer.from(spelled(Buffer.from(name, "latin1"))).toString("latin1");

/** Decodes such a latin1 name as UTF-8. */
export const textOfSpelling = (name: string): string =>
  Buffer.byteLength(name) === name.length ? name : Buffer.from(name, "latin1").toString();

/** Splits `ListedDirectory.names` into batches for `Scanner.stats`. The listing has the stats of the first. */
export function* nameBatchesOf(joined: string): Generator<[names: string[], isFirst: boolean]> {
  for (let at = 0; at < joined.length; ) {
    const isFirst = at === 0;
    const names: string[] = [];
    while (names.length < STATS_MAX && at < joined.length) {
      const end = joined.indexOf("/", at);
      names.push(joined.slice(at, end));
      at = end + 1;
    }
    yield [names, isFirst];
  }
}

export const joinNames = (names: readonly string[]): string => (names.length > 0 ? `${names.join("/")}/` : "");

/** Whether `name` is one of the entries in the root that are not users' files. Listings omit them. */
export const isOwnName = (directory: string, name: string): boolean =>
  directory === "" && (name === ".safefile" || name === "lost+found");
