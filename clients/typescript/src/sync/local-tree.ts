import { type BigIntStats, lstatSync, readdirSync, readlinkSync } from "node:fs";
import { stat as statOf } from "node:fs/promises";
import path from "node:path";
import { setImmediate as pause } from "node:timers/promises";
import { problemOfPath } from "../paths/path-problem.js";
import { onDisk, shownName } from "../paths/shown-name.js";
import { rawTextOf, spelled } from "../paths/spelling.js";
import type { IsComposed } from "./composed-names.js";
import { type IsExcluded, NONE_EXCLUDED } from "./excluded.js";
import type { LeftOut } from "./left-out.js";
import { localAttributesOf } from "./local-attributes.js";
import { hasVanished, localReason } from "./local-reason.js";
import { eachParallel } from "./pool.js";
import { hasChosenOwner, type Uncopied } from "./uncopied.js";

/** The walk uses synchronous calls, and yields to the event loop after this many entries. */
const CALLS_MAX = 500;
const STATS_PARALLEL = 16;

/** A regular file on this machine. */
export interface LocalFile {
  readonly local: string;
  /** The path below the target, escaped as a volume path, with "/" between names. */
  readonly relative: string;
  readonly sizeBytes: number;
  /** Permission bits. */
  readonly mode: number;
  /** It has a special bit that is not sent, which is any but the sticky bit of a directory. */
  readonly hasSpecialBits?: boolean;
  readonly hasChosenOwner?: boolean;
  /**
   * The file has attributes that are not sent, such as an ACL. `mode` is narrowed if necessary, so that the copy grants
   * no more access than the original.
   */
  readonly isStripped?: boolean;
  readonly mtimeNs: bigint;
}

export interface LocalLink extends Pick<LocalFile, "local" | "relative" | "mtimeNs" | "hasChosenOwner"> {
  readonly target: Buffer;
}

export interface LocalDirectory extends EntryBase {
  /** Nothing inside the directory is sent. It must be created explicitly, since no file's upload creates it. */
  readonly isEmpty: boolean;
}

export interface LocalTree {
  readonly files: LocalFile[];
  readonly links: LocalLink[];
  /** Includes the root, whose `relative` is empty. Parents come before their children. */
  readonly directories: LocalDirectory[];
  /** Sockets, pipes and devices, which a volume does not take, and symbolic links that were not asked for. */
  readonly skipped: LeftOut[];
  /** Entries that should be uploaded and cannot be: names that a volume does not take, and unreadable files. */
  readonly leftOut: LeftOut[];
  /** Entries that readdir returned, but that were gone when they were examined. */
  readonly vanished: Pick<LocalFile, "local" | "relative">[];
  readonly uncopied: Uncopied;
}

export interface WalkOptions {
  readonly links?: boolean | undefined;
  readonly isExcluded?: IsExcluded;
  readonly isComposed?: IsComposed;
}

type EntryBase = Pick<LocalFile, "local" | "relative" | "mode" | "hasSpecialBits" | "hasChosenOwner"> & {
  readonly isSticky?: boolean;
};

/**
 * Finds all regular files below `root`, sorted. It follows no symbolic link, so it cannot loop. What cannot be read is
 * in `leftOut`; only an unreadable `root` is an error.
 */
export async function walkLocal(root: string, signal: AbortSignal, options: WalkOptions = {}): Promise<LocalTree> {
  const walk = new Walk(options);
  const { tree, pending } = walk;
  const top = path.join(root, ".");
  pending.push({ local: top, relative: "", ...rightsOf(await statOf(onDisk(root), { bigint: true })) });
  let calls = 0;
  for (let at = pending.pop(); at !== undefined; at = pending.pop()) {
    const names = namesIn(at, tree);
    const composed = await composedAmong(names ?? [], at.relative, options.isComposed);
    const before = walk.taken;
    for (const name of names ?? []) {
      walk.visit(at, name, spelled(composed.has(name) ? name.normalize("NFC") : name));
      if (++calls % CALLS_MAX === 0) await pause();
      signal.throwIfAborted();
    }
    if (names) tree.directories.push({ ...at, isEmpty: walk.taken === before });
  }
  tree.files.sort((a, b) => (a.relative < b.relative ? -1 : 1));
  const entries = [...tree.directories, ...tree.files, ...tree.links];
  const { plainModes: modes, uncopied } = await localAttributesOf(entries, signal, top);
  const narrowed = <Of extends EntryBase>(entry: Of): Of =>
    modes.has(entry.local) ? { ...entry, mode: modes.get(entry.local), isStripped: true } : entry;
  return {
    ...tree,
    files: tree.files.map(narrowed),
    directories: tree.directories.map(narrowed),
    uncopied,
  };
}

class Walk {
  readonly tree: LocalTree = {
    files: [],
    links: [],
    directories: [],
    skipped: [],
    leftOut: [],
    vanished: [],
    uncopied: {},
  };
  readonly pending: EntryBase[] = [];
  /** How many entries will be sent. */
  taken = 0;

  constructor(private readonly options: WalkOptions) {}

  /**
   * Adds one entry of the directory `at` to the tree. `name` is its local name, with any non-UTF-8 bytes held as lone
   * surrogates. `sent` is the name that it gets on the volume.
   */
  visit(at: EntryBase, name: string, sent: string): undefined {
    const { tree } = this;
    const { links, isExcluded = NONE_EXCLUDED } = this.options;
    const above = at.local === "." ? "" : `${at.local}/`;
    const local = above + name;
    const raw = onDisk(local);
    const relative = at.relative === "" ? sent : `${at.relative}/${sent}`;
    let type = "file";
    const note = (list: LeftOut[], reason: string): undefined => void list.push({ path: shownName(raw), type, reason });
    try {
      const stat = lstatSync(raw, { bigint: true });
      type = typeOf(stat);
      if (isExcluded(relative, type === "directory")) return;
      if (type === "other") return note(tree.skipped, "neither a file nor a directory");
      if (isOfFileSystem(relative, type, raw)) return note(tree.skipped, "it belongs to the file system");
      if (type === "symlink" && !links) return note(tree.skipped, "a symbolic link");
      // Validate the name. `problemOfPath` rejects some names, such as `lost+found`, only as the first component of a
      // path. So a name in a subdirectory gets the dummy parent `-`.
      const problem = problemOfPath(at.relative === "" ? sent : `-/${sent}`);
      if (problem !== undefined) return note(tree.leftOut, `a volume takes no path that ${problem}`);
      this.taken += 1;
      if (type === "directory") this.pending.push({ local, relative, ...rightsOf(stat) });
      else if (type === "file") tree.files.push(fileOf(local, relative, stat));
      else
        tree.links.push({
          local,
          relative,
          mtimeNs: stat.mtimeNs,
          target: readlinkSync(raw, "buffer"),
          ...ownerOf(stat),
        });
    } catch (error) {
      const reason = localReason(error);
      if (reason === undefined) throw error;
      if (isExcluded(relative, false)) return;
      if (hasVanished(raw)) tree.vanished.push({ local, relative });
      else note(tree.leftOut, reason);
    }
  }
}

/**
 * Returns those of `names` that are to be converted to Unicode NFC before they are sent. `isComposed` decides that. A
 * name is never converted if the result would collide with another entry of the directory.
 */
async function composedAmong(
  names: readonly string[],
  directory: string,
  isComposed?: IsComposed,
): Promise<Set<string>> {
  const composed = new Set<string>();
  const others = names.filter((name) => name.isWellFormed() && name !== name.normalize("NFC"));
  if (!isComposed || others.length === 0) return composed;
  const taken = new Set(names);
  const free = others.filter((name) => taken.size < taken.add(name.normalize("NFC")).size);
  await eachParallel(free, STATS_PARALLEL, async (name) => {
    if (await isComposed(directory, name)) composed.add(name);
  });
  return composed;
}

const ownerOf = ({ uid, gid, mode }: BigIntStats) =>
  hasChosenOwner({ uid: Number(uid), gid: Number(gid) }, Number(mode)) && { hasChosenOwner: true };

const rightsOf = (stat: BigIntStats) => ({
  mode: Number(stat.mode & 0o777n),
  ...((stat.mode & (stat.isDirectory() ? 0o6000n : 0o7000n)) !== 0n && { hasSpecialBits: true }),
  ...(stat.isDirectory() && (stat.mode & 0o1000n) !== 0n && { isSticky: true }),
  ...ownerOf(stat),
});

const typeOf = (stat: BigIntStats): string =>
  stat.isFile() ? "file" : stat.isDirectory() ? "directory" : stat.isSymbolicLink() ? "symlink" : "other";

/**
 * Whether an entry belongs to the file system and should be skipped. One kind is the `.nfs…` name under which NFS keeps
 * a deleted file that is still open. The other is a `lost+found` directory that is unreadable, or that is empty and at
 * the top of the tree.
 */
function isOfFileSystem(relative: string, type: string, local: string | Buffer): boolean {
  if (type !== "directory") return /(^|\/)\.nfs[0-9a-f]{24}$/.test(relative);
  if (!/(^|\/)lost\+found$/.test(relative)) return false;
  try {
    return readdirSync(local).length === 0 && !relative.includes("/");
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}

/**
 * The names in a directory, sorted by their bytes. Undefined when it is unreadable or gone, and was noted in `tree`.
 */
function namesIn({ local: directory, relative }: EntryBase, tree: LocalTree): string[] | undefined {
  try {
    const names = readdirSync(onDisk(directory));
    if (!names.some((name) => Buffer.byteLength(name) !== name.length)) return names.sort();
    return readdirSync(onDisk(directory), "buffer").sort(Buffer.compare).map(rawTextOf);
  } catch (error) {
    const reason = localReason(error);
    if (relative === "" || reason === undefined) throw error;
    if (hasVanished(onDisk(`${directory}/.`))) tree.vanished.push({ local: directory, relative });
    else tree.leftOut.push({ path: shownName(directory), type: "directory", reason });
    return undefined;
  }
}

export function fileOf(local: string, relative: string, stat: BigIntStats): LocalFile {
  return {
    local,
    relative,
    sizeBytes: Number(stat.size),
    ...rightsOf(stat),
    mtimeNs: stat.mtimeNs,
  };
}
