import { chmodSync, lstatSync, mkdirSync, statSync } from "node:fs";
import path from "node:path";
import { Chain } from "@safefile/client/internal/sync/chain";
import { deniedBeside, newModeOf } from "../local-rights.js";
import { onDisk } from "../names.js";
import { removeAbandoned } from "../staged-names.js";

/**
 * The owner's rwx bits. A local directory keeps them while `get -r` writes into it, even if its final mode lacks them.
 */
export const OWNER = 0o700;
export const STICKY = 0o1000;

/**
 * The service reports mode 0 if it has no mode for a directory. Use 0700 then, because mode 0 would lock the user out
 * of the local copy.
 */
const knownMode = (mode: number): number => mode || OWNER;

/**
 * Thrown when an entry cannot be written under its local name. Either the local file system treats two names of the
 * volume as the same (such as `a` and `A`), or a link, pipe or device is in the way.
 */
export class NameTaken extends Error {}

/** Folds case and Unicode form, so that names which a file system may treat as the same get the same key. */
const foldedName = (local: string): string =>
  (/^[ -~]*$/.test(local) ? local : local.normalize("NFKC").toUpperCase()).toLowerCase();

/** lstat. Undefined also if that fails; the next operation on the path then reports the error. */
export function foundAt(local: string) {
  try {
    return lstatSync(onDisk(local), { bigint: true, throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

/**
 * Creates and checks the local paths that `get -r` writes. Their names come from the volume, so another user could
 * choose a name that hits a local symbolic link, pipe or device. The command therefore neither writes through such an
 * entry nor replaces it with a file. Only `root`, the destination directory, may be a link, because the user named it.
 */
export class LocalNames {
  /**
   * A cache of the paths known to be real directories, not links. "new" means that this command created the directory,
   * so it holds only what this command wrote.
   */
  readonly #directories = new Map<string, "new" | "found">();
  readonly #chains = new Map<string, Chain>();
  /** A cache of `deniedBeside`, by directory. */
  readonly #denied = new Map<string, number>();
  /** The local paths that this command has written, keyed by `foldedName`. */
  readonly #written = new Map<string, string[]>();
  /**
   * Maps the device number of each file system that the copy writes to, to one directory on it. `Copy` flushes each
   * file system through that directory.
   */
  readonly fileSystems = new Map<number, string>();
  /**
   * The final mode of each directory whose mode lacks one of the owner's rwx bits. Such a mode could block the copy, so
   * `Copy` sets it only at the end. Parents come before their subdirectories.
   */
  readonly finalModes = new Map<string, number>();

  /**
   * `root` must exist. It must be in the form that `path.dirname` returns, because `linkAt` walks upwards until a path
   * equals `root`. `sourceMode` is that of the tree's top directory, if it is known.
   */
  constructor(
    private readonly root: string,
    isNew: boolean,
    sourceMode?: number,
  ) {
    const known = sourceMode === undefined ? undefined : knownMode(sourceMode);
    this.#prepare(root, isNew, known, (now) => (isNew && known ? now & (known | ~OWNER) : now));
  }

  /** The symbolic link at or above `directory`, if any. `isAnew` bypasses the cache of known directories. */
  linkAt(directory: string, isAnew = false): string | undefined {
    if (directory === this.root || (!isAnew && this.#directories.has(directory))) return undefined;
    const above = this.linkAt(path.dirname(directory), isAnew);
    return above ?? (foundAt(directory)?.isSymbolicLink() ? directory : undefined);
  }

  /**
   * Creates a directory with `reportedMode`, its mode on the volume (see `newModeOf`). One that exists keeps its mode.
   * Returns the mode if it had to be narrowed.
   */
  makeDirectory(local: string, reportedMode: number, isSticky = false): number | undefined {
    const sourceMode = knownMode(reportedMode);
    const mode = this.chainAbove(local).narrowed(sourceMode, "directory");
    const sticky = isSticky ? STICKY : 0;
    this.checkCollisions(local);
    const isNew = mkdirSync(onDisk(local), { recursive: true, mode: mode | OWNER | sticky }) !== undefined;
    const final = this.#prepare(local, isNew, sourceMode, (now) =>
      isNew ? (now & 0o7000) | sticky | newModeOf(mode, mode & ~now) : now,
    );
    this.add(local);
    return isNew && newModeOf(mode) !== newModeOf(sourceMode) ? final & 0o777 : undefined;
  }

  /** Who can reach `local`, on the volume and here. */
  chainAbove(local: string): Chain {
    if (local === this.root) return Chain.OPEN;
    const parent = path.dirname(local);
    return this.#chains.get(parent) ?? this.chainAbove(parent);
  }

  /**
   * Creates the parent directory of `local` if it has not been seen yet. That happens because the service can list a
   * file without its parent, if the caller may only traverse the parent.
   */
  makeParent(local: string): void {
    const parent = path.dirname(local);
    if (!this.#directories.has(parent))
      this.#prepare(parent, mkdirSync(onDisk(parent), { recursive: true }) !== undefined);
  }

  /** The mode of `local`, a new file whose source has the mode `copied`. */
  newModeAt(local: string, copied: number): number {
    return newModeOf(copied, this.#deniedBeside(local));
  }

  #deniedBeside(local: string): number {
    const parent = path.dirname(local);
    const known = this.#denied.get(parent);
    if (known !== undefined) return known;
    // A new directory has inherited the default ACL of the one above it.
    const inherits = parent !== this.root && this.#directories.get(parent) === "new";
    const denied = inherits ? this.#deniedBeside(parent) : deniedBeside(local);
    this.#denied.set(parent, denied);
    return denied;
  }

  /** Whether `local` exists. Throws NameTaken if it is a link, pipe, socket or device, which must not be replaced. */
  isTaken(local: string): boolean {
    const found = this.#directories.get(path.dirname(local)) === "new" ? undefined : foundAt(local);
    if (!found || found.isFile() || found.isDirectory()) return found !== undefined;
    const what = found.isSymbolicLink() ? "a symbolic link" : "a pipe, a socket or a device";
    throw new NameTaken(`${local} is ${what}; remove it, or get this file by itself`);
  }

  /**
   * Throws NameTaken if `local` is the same file as another path that this command has written. For example, `a` and
   * `A` are one file on a file system that ignores case.
   */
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

  /**
   * Prepares a directory for writing. `finalModeOf` computes its final mode from its current mode. The bits for group
   * and others are applied at once. If this user owns the directory, the owner's bits are rwx until the copy ends (see
   * `finalModes`); otherwise they are left unchanged. Returns the final mode.
   */
  #prepare(directory: string, isNew: boolean, sourceMode?: number, finalModeOf = (now: number) => now): number {
    const { dev, mode, uid } = statSync(onDisk(directory));
    this.#directories.set(directory, isNew ? "new" : "found");
    if (!this.fileSystems.has(dev)) this.fileSystems.set(dev, directory);
    const now = mode & 0o7777;
    const final = finalModeOf(this.finalModes.get(directory) ?? now);
    this.#chains.set(directory, this.chainAbove(directory).into(sourceMode, final));
    const isOwn = isNew || uid === process.geteuid?.();
    const meanwhile = (final & ~OWNER) | (isOwn ? OWNER : now & OWNER);
    if (meanwhile !== now) chmodSync(onDisk(directory), meanwhile);
    if (isOwn && final !== meanwhile) this.finalModes.set(directory, final);
    if (!isNew) removeAbandoned(directory);
    return final;
  }
}
