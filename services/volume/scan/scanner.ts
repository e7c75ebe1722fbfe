/**
 * Reads the live tree in bulk. A scanner changes nothing, follows no link and crosses no mount (I12). `ThreadScanner`
 * serves local volumes, and `CallScanner` all others.
 */

import type { DirectoryRights } from "../../model/acl.js";
import type { LiveAttributes } from "../../model/file-metadata.js";
import type { FilePath } from "../../model/path.js";
import { spelled } from "../../model/spelling.js";
import { codeOf, type Stat } from "../volume.js";

/** How often a file is read that changes meanwhile. */
export const READS_MAX = 3;
/** A listing brings the attributes of its first names along, so most directories take one trip. */
export const STATS_MAX = 512;

/** The file system has said that nothing has the name, or that no directory leads to it. */
export interface Missing {
  readonly is: "missing";
  /** The change time of the nearest entry above it. The name was gone by then. */
  readonly sinceNs: bigint;
}

/** Something may be there, and cannot be read. */
export interface ScanObstacle {
  readonly is: "mount" | "special" | "changing" | "sparse" | "unreadable";
  /** The errno, for "unreadable". */
  readonly code?: string | undefined;
}

/** Throws an error that has no errno. */
export function unreadable(error: unknown): ScanObstacle {
  const code = codeOf(error);
  if (code === undefined) throw error;
  return { is: "unreadable", code };
}

/** A state that an entry has had: all of it belongs to one instant. A file that grows ends at the size in `stat`. */
export interface ScannedEntry {
  readonly is: "entry";
  readonly stat: Stat;
  readonly extended: LiveAttributes;
  /** Those of a directory. */
  readonly rights?: DirectoryRights | undefined;
  /** Of a file that was read. */
  readonly sha256?: Uint8Array | undefined;
  /** The content of a file, if that was asked for, or the target of a link. */
  readonly bytes?: Uint8Array | undefined;
  /** The exception, which only `ConsistentReadOptions.allowsFuzzyRead` allows: the file changed while it was read. */
  readonly isUnsteady?: true | undefined;
}

export type ProbeResult = Missing | ScanObstacle | ScannedEntry;

export interface ListedDirectory {
  readonly is: "directory";
  /** The spellings, sorted, with one character for each of their bytes, and a slash behind each. One string costs least memory and time. */
  readonly names: string;
  /** Of the first STATS_MAX names, as `stats` gives them. */
  readonly stats: readonly (Stat | undefined)[];
}

export interface ProbeRequest {
  readonly path: FilePath;
  /** A file up to this size is read. -1 for none. */
  readonly bytesMax: number;
  /** A file of exactly this size is read for its digest, if it is not too large for one trip. */
  readonly digestAt: number;
  /** Its size when it was listed. */
  readonly sizeBytes: number;
  /** Whether a cache could show an older state than the path's newest revision. */
  readonly hasHistory: boolean;
}

/** The largest file that `probe` reads. `readConsistently` takes any size. */
export const PROBE_BYTES_MAX = 16 * 1024 * 1024;

export const needsRead = ({ bytesMax, digestAt }: ProbeRequest, sizeBytes: number): boolean =>
  sizeBytes <= PROBE_BYTES_MAX && (sizeBytes <= bytesMax || sizeBytes === digestAt);

export interface Scanner {
  /** The entries of a directory; "" is the root. */
  list(directory: string): Promise<ListedDirectory | Missing | ScanObstacle>;
  /** The attributes of names in a directory. Undefined for a mount, and after any failure: `probe` has the reason. */
  stats(directory: string, names: readonly string[]): Promise<(Stat | undefined)[]>;
  /**
   * Looks at sorted paths. A file that has changed at `settledNs` or later may change again without a new change time,
   * so it is read twice.
   */
  probe(wanted: readonly ProbeRequest[], settledNs: bigint): Promise<ProbeResult[]>;
}

export const isUnchanged = (before: Stat, after: Stat | undefined): boolean =>
  before.inode === after?.inode &&
  before.ctimeNs === after.ctimeNs &&
  before.mtimeNs === after.mtimeNs &&
  before.sizeBytes === after.sizeBytes;

/** Whether the file may only have been appended to. A second read with the same digest shows that. */
export const hasGrown = (before: Stat, after: Stat | undefined): boolean =>
  before.inode === after?.inode && before.sizeBytes < after.sizeBytes;

export const isUnchangedOrGrown = (before: Stat, after: Stat | undefined): boolean =>
  isUnchanged(before, after) || hasGrown(before, after);

/** From a name on the disk to its spelling, both with one character for each byte. */
export const keyOfName = (name: string): string =>
  /^[ -~]*$/.test(name) ? name : Buffer.from(spelled(Buffer.from(name, "latin1"))).toString("latin1");

/** The text of a spelling that has one character for each byte. */
export const textOfSpelling = (name: string): string =>
  Buffer.byteLength(name) === name.length ? name : Buffer.from(name, "latin1").toString();

export const joinNames = (names: readonly string[]): string => (names.length > 0 ? `${names.join("/")}/` : "");

/** Entries of the root that are no files of users, as in `Volume.listLive`. */
export const isOwnName = (directory: string, name: string): boolean =>
  directory === "" && (name === ".safefile" || name === "lost+found");
