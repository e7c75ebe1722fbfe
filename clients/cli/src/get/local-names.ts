import { chmodSync, lstatSync, mkdirSync, statSync } from "node:fs";
import path from "node:path";
import { onDisk } from "../names.js";

/** The owner always gets these permissions on a directory, or the command could not write into it. */
export const OWNER = 0o700;

/**
 * Thrown when an entry cannot be written under its local name. Either the local file system treats two names of the
 * volume as the same (such as `a` and `A`), or a link, pipe or device is in the way.
 */
export class NameTaken extends Error {}

/** Folds case and Unicode form, so that names which a file system may treat as the same get the same key. */
const foldedName = (local: string): string => local.normalize("NFKC").toUpperCase().toLowerCase();

/** lstat. Undefined also if that fails; the next operation on the path then reports the error. */
export function foundAt(local: string) {
  try {
    return lstatSync(onDisk(local), { bigint: true, throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

/**
 * Checks the local paths that `get -r` writes. Their names come from the volume, where other users chose them. So the
 * command neither follows nor replaces a local link, pipe or device. Only `root`, the destination directory, may be a
 * link, because the user named it.
 */
export class LocalNames {
  /**
   * A cache of the paths known to be real directories, not links. "new" means that this command created the directory,
   * so it holds only what this command wrote.
   */
  readonly #directories = new Map<string, "new" | "found">();
  /** The local paths that this command has written, keyed by `foldedName`. */
  readonly #written = new Map<string, string[]>();
  /** A directory of each file system below the root, by device. */
  readonly fileSystems = new Map<number, string>();

  /** `root` must exist, and be normalized like a result of `path.dirname`. */
  constructor(
    private readonly root: string,
    isNew: boolean,
  ) {
    this.#directories.set(root, isNew ? "new" : "found");
    this.fileSystems.set(statSync(onDisk(root)).dev, root);
  }

  /** The symbolic link at or above `directory`, if any. `isAnew` bypasses the cache of known directories. */
  linkAt(directory: string, isAnew = false): string | undefined {
    if (directory === this.root || (!isAnew && this.#directories.has(directory))) return undefined;
    const above = this.linkAt(path.dirname(directory), isAnew);
    return above ?? (foundAt(directory)?.isSymbolicLink() ? directory : undefined);
  }

  /** Creates a directory with `mode`. In an existing one, group and others lose the r and x bits that `mode` lacks. */
  makeDirectory(local: string, mode: number): void {
    this.checkCollisions(local);
    const isNew = mkdirSync(onDisk(local), { recursive: true, mode: mode | OWNER }) !== undefined;
    const now = this.#note(local, isNew) & 0o7777;
    const wanted = isNew ? (now & 0o7000) | mode | OWNER : now & ~(~mode & 0o055);
    if (wanted !== now) chmodSync(onDisk(local), wanted);
    this.add(local);
  }

  /** Creates the parent of `local`, because a listing omits directories that the caller may only traverse. */
  makeParent(local: string): void {
    const parent = path.dirname(local);
    if (!this.#directories.has(parent))
      this.#note(parent, mkdirSync(onDisk(parent), { recursive: true }) !== undefined);
  }

  /** Whether `local` exists. Throws NameTaken if it is a link, pipe, socket or device, which must not be replaced. */
  isTaken(local: string): boolean {
    const found = this.#directories.get(path.dirname(local)) === "new" ? undefined : foundAt(local);
    if (!found || found.isFile() || found.isDirectory()) return found !== undefined;
    const what = found.isSymbolicLink() ? "a symbolic link" : "a pipe, a socket or a device";
    throw new NameTaken(`${local} is ${what}; remove it, or get this file by itself`);
  }

  /** Throws NameTaken if `local` was written under another name, as on a file system that ignores case. */
  checkCollisions(local: string): void {
    for (const collision of this.#written.get(foldedName(local)) ?? []) {
      const [one, other] = collision === local ? [] : [foundAt(collision), foundAt(local)];
      if (one && one.dev === other?.dev && one.ino === other.ino)
        throw new NameTaken(`here it has the same name as ${collision}`);
    }
  }

  add(local: string): void {
    const folded = foldedName(local);
    this.#written.set(folded, [...(this.#written.get(folded) ?? []), local]);
  }

  /** Records a directory in the cache and in `fileSystems`, and returns its mode. */
  #note(directory: string, isNew: boolean): number {
    const { dev, mode } = statSync(onDisk(directory));
    this.#directories.set(directory, isNew ? "new" : "found");
    if (!this.fileSystems.has(dev)) this.fileSystems.set(dev, directory);
    return mode;
  }
}
