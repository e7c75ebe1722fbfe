import { chmodSync, lstatSync, mkdirSync, statSync } from "node:fs";
import path from "node:path";
import { onDisk } from "../names.js";
import { removeAbandoned } from "../staged-names.js";

/** The owner has these rights to a directory while the command fills it. */
export const OWNER = 0o700;

/** An answer without a mode has 0, which must not lock the owner out of the copy. */
const knownMode = (mode: number): number => mode || OWNER;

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
  /** The modes that lack a right of the owner, and so are set last. A directory comes before those below it. */
  readonly finalModes = new Map<string, number>();

  /** `root` must exist, and be normalized like a result of `path.dirname`. */
  constructor(
    private readonly root: string,
    isNew: boolean,
    rootMode = OWNER,
  ) {
    this.#prepare(root, isNew, (now) => now & (knownMode(rootMode) | ~OWNER));
  }

  /** The symbolic link at or above `directory`, if any. `isAnew` bypasses the cache of known directories. */
  linkAt(directory: string, isAnew = false): string | undefined {
    if (directory === this.root || (!isAnew && this.#directories.has(directory))) return undefined;
    const above = this.linkAt(path.dirname(directory), isAnew);
    return above ?? (foundAt(directory)?.isSymbolicLink() ? directory : undefined);
  }

  /** A new directory gets the mode. One that exists loses the bits of 0755 that the mode lacks. */
  makeDirectory(local: string, reportedMode: number): void {
    const mode = knownMode(reportedMode);
    this.checkCollisions(local);
    const isNew = mkdirSync(onDisk(local), { recursive: true, mode: mode | OWNER }) !== undefined;
    this.#prepare(local, isNew, (now) => (isNew ? (now & 0o7000) | mode : now & ~(~mode & 0o755)));
    this.add(local);
  }

  /** Creates the parent of `local`, because a listing omits directories that the caller may only traverse. */
  makeParent(local: string): void {
    const parent = path.dirname(local);
    if (!this.#directories.has(parent))
      this.#prepare(parent, mkdirSync(onDisk(parent), { recursive: true }) !== undefined);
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

  /** Makes a directory ready for entries. One of another user keeps the rights of its owner. */
  #prepare(directory: string, isNew: boolean, finalModeOf = (now: number) => now): void {
    const { dev, mode, uid } = statSync(onDisk(directory));
    this.#directories.set(directory, isNew ? "new" : "found");
    if (!this.fileSystems.has(dev)) this.fileSystems.set(dev, directory);
    const now = mode & 0o7777;
    const final = finalModeOf(this.finalModes.get(directory) ?? now);
    const isOwn = isNew || uid === process.geteuid?.();
    const meanwhile = (final & ~OWNER) | (isOwn ? OWNER : now & OWNER);
    if (meanwhile !== now) chmodSync(onDisk(directory), meanwhile);
    if (isOwn && final !== meanwhile) this.finalModes.set(directory, final);
    if (!isNew) removeAbandoned(directory);
  }
}
