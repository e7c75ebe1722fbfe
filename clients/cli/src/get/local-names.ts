import { chmodSync, lstatSync, mkdirSync, statSync } from "node:fs";
import path from "node:path";
import { onDisk } from "../names.js";

/** The owner keeps these rights to a directory, or the command could put nothing into it. */
export const OWNER = 0o700;

/** An entry cannot get its local name: another name of the volume is the same one here, or it is no file's name. */
export class NameTaken extends Error {}

/** Equal for names that a file system may take for the same. */
const foldedName = (local: string): string => local.normalize("NFKC").toUpperCase().toLowerCase();

/** Undefined also for what cannot be looked at. The call that follows reports that. */
export function foundAt(local: string) {
  try {
    return lstatSync(onDisk(local), { bigint: true, throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

/**
 * The names below the local directory of `get -r`. They come from other people, so the command neither follows nor replaces a
 * link, pipe or device. The person has named the root itself, so that may be a link.
 */
export class LocalNames {
  /** The directories that are known to be no links. "new" ones hold only what this command has put there. */
  readonly #directories = new Map<string, "new" | "found">();
  /** By folded name: what this command has written. */
  readonly #written = new Map<string, string[]>();
  /** A directory of each file system below the root, by device. */
  readonly fileSystems = new Map<number, string>();

  /** `root` exists, and is spelled as `path.dirname` spells it. */
  constructor(
    private readonly root: string,
    isNew: boolean,
  ) {
    this.#directories.set(root, isNew ? "new" : "found");
    this.fileSystems.set(statSync(onDisk(root)).dev, root);
  }

  /** The link that `directory` is, or lies behind; undefined for none. `isAnew` trusts no earlier look. */
  linkAt(directory: string, isAnew = false): string | undefined {
    if (directory === this.root || (!isAnew && this.#directories.has(directory))) return undefined;
    const above = this.linkAt(path.dirname(directory), isAnew);
    return above ?? (foundAt(directory)?.isSymbolicLink() ? directory : undefined);
  }

  /** A new directory gets the mode. One that exists loses the rights to read and to pass that the mode does not give. */
  makeDirectory(local: string, mode: number): void {
    this.checkCollisions(local);
    const isNew = mkdirSync(onDisk(local), { recursive: true, mode: mode | OWNER }) !== undefined;
    const now = this.#note(local, isNew) & 0o7777;
    const wanted = isNew ? (now & 0o7000) | mode | OWNER : now & ~(~mode & 0o055);
    if (wanted !== now) chmodSync(onDisk(local), wanted);
    this.add(local);
  }

  /** Makes the directory of `local`: a listing leaves out those that the caller may only pass through. */
  makeParent(local: string): void {
    const parent = path.dirname(local);
    if (!this.#directories.has(parent))
      this.#note(parent, mkdirSync(onDisk(parent), { recursive: true }) !== undefined);
  }

  /** Whether something has the name of the file `local`. Throws NameTaken if no file may take its place. */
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

  /** Returns the mode of the directory. */
  #note(directory: string, isNew: boolean): number {
    const { dev, mode } = statSync(onDisk(directory));
    this.#directories.set(directory, isNew ? "new" : "found");
    if (!this.fileSystems.has(dev)) this.fileSystems.set(dev, directory);
    return mode;
  }
}
