import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { PathChange } from "../../model/record.js";
import {
  codeOf,
  ignoreNotPlain,
  type LiveName,
  type Name,
  type Stat,
  succeeded,
  unless,
  type Volume,
} from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { lastNameOf } from "./deleted-files.js";
import { type Expected, isTakenAsExpected } from "./expected.js";
import { deliver, followsCopy } from "./moved-files.js";
import { committedName, DELETED, deleteLeaf } from "./names.js";
import type { OutsideFiles } from "./outside-files.js";
import { replaceHeld } from "./replacement.js";

/** A change of a committed operation, with its place in the record. */
export type IndexedChange = PathChange & { readonly index: number };

/**
 * Publishes the deletions of a committed operation. Each entry is first renamed into a directory below `committed/`,
 * which is removed when the step ends. So a delayed replica cannot delete a newer entry (I3).
 */
export class Removals {
  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly outside: OutsideFiles,
  ) {}

  /** Removes a directory if it is empty. It stays when another program has put something into it. */
  async removeDirectory(operation: OperationId, index: number, path: FilePath): Promise<void> {
    const leaf = `${committedName(operation)}/${deleteLeaf(index)}`;
    const gone = `${leaf}/${DELETED}`;
    const live = await unless(["ENOENT"], this.volume.locate(path)).catch(ignoreNotPlain);
    if (live) {
      await using held = live;
      const isDirectory = (await this.volume.stat(held))?.type === "directory";
      if (isDirectory && (await unless(["ENOTDIR"], this.volume.list(held)))?.length === 0)
        await this.takeAway(held, this.volume.control(gone));
    }
    if (!(await this.removeIfEmpty(gone))) await this.putBack(`${operation}.${index}`, gone, path);
    await succeeded(this.volume.removeDirectory(this.volume.control(leaf)), ["ENOENT"]);
  }

  /**
   * Removes a live directory by renaming it to `gone`, below `committed/`. Unlike rmdir, this rename fails once the
   * operation is finished, because the parent of `gone` no longer exists. So a delayed replica cannot remove a newer
   * directory at the same path. Falls back to rmdir if the service may not rename the directory, or if it is in a lower
   * layer of overlayfs.
   */
  private async takeAway(held: Name, gone: Name): Promise<void> {
    try {
      await succeeded(this.volume.rename(held, gone), ["ENOENT", "EBUSY", "ENOTEMPTY", "EEXIST", "ENOTDIR"]);
    } catch (error) {
      if (!["EACCES", "EPERM", "EXDEV"].includes(codeOf(error) ?? "")) throw error;
      await succeeded(this.volume.removeDirectory(held), ["ENOENT", "EBUSY", "ENOTEMPTY", "EEXIST", "ENOTDIR"]);
    }
  }

  private removeIfEmpty(gone: string): Promise<boolean> {
    const name = this.volume.control(gone);
    return succeeded(unless(["ENOENT"], this.volume.removeDirectory(name)), ["ENOTEMPTY", "EEXIST", "ENOTDIR"]);
  }

  /** Deletes a file or link. Only the operation's own call has `expected`. */
  async removeFile(operation: OperationId, step: IndexedChange, expected: Expected | undefined): Promise<void> {
    const { volume, journals } = this;
    const { index, path } = step;
    const leaf = `${committedName(operation)}/${deleteLeaf(index)}`;
    const gone = `${leaf}/${DELETED}`;
    const name = volume.control(gone);
    const taken = await this.take(path, name);
    // If a directory replaced the file between the stat and the rename, it was moved by mistake. Move it back.
    if (taken?.type === "directory") await this.putBack(`${operation}.${index}`, gone, path);
    const isExpected = expected && taken && isTakenAsExpected(expected, taken) && !followsCopy(step);
    const replace = (live: LiveName, there: Stat) =>
      replaceHeld(this.outside.replacementOf(operation, live.path), name, live, there);
    if (!isExpected && !(await deliver({ volume, journals }, operation, step, name, replace)))
      await this.outside.keepDeleted(operation, step, gone);
    const last = volume.control(await lastNameOf(volume, operation, index, gone));
    if (last.at !== name.at) await succeeded(this.volume.rename(name, last), ["ENOENT"]);
    await succeeded(this.volume.unlink(last), ["ENOENT"]);
    await succeeded(this.volume.removeDirectory(this.volume.control(leaf)), ["ENOENT"]);
  }

  /** Renames the file at `path` to `name`, and returns what is at `name` then. */
  private async take(path: FilePath, name: Name): Promise<Stat | undefined> {
    const { volume } = this;
    // Without a parent directory, or with a symlink in its place, there is nothing to delete.
    await using live = await unless(["ENOENT"], volume.locate(path)).catch(ignoreNotPlain);
    const stat = live && (await volume.stat(live));
    const earlier = await volume.stat(name);
    if (!live || !stat || stat.type === "directory") return earlier;
    // An earlier attempt has taken the file, and another program has made a new one since.
    if (earlier && earlier.inode !== stat.inode) return earlier;
    await succeeded(volume.rename(live, name), ["ENOENT"]);
    return await volume.stat(name);
  }

  /**
   * Moves a removed directory back because it turned out not to be empty: writers that held it open may have published
   * into it (I1). If the path has a new directory, the two are merged. Conflicting entries go to `found/`.
   */
  private async putBack(keptName: string, gone: string, path: FilePath): Promise<void> {
    await this.putInto(gone, path).catch(ignoreNotPlain);
    if (await this.removeIfEmpty(gone)) return;
    await succeeded(this.volume.makeDirectory(this.volume.control("found")), ["EEXIST"]);
    await succeeded(this.volume.rename(this.volume.control(gone), this.volume.control(`found/${keptName}`)), [
      "ENOENT",
    ]);
  }

  private async putInto(gone: string, path: FilePath): Promise<void> {
    const source = this.volume.control(gone);
    const isDirectory = (await this.volume.stat(source))?.type === "directory";
    const { live } = await this.volume.locateWithParents(path);
    await using held = live;
    if (!isDirectory) {
      // Use a link, which unlike a rename fails if the path exists. A file at the path is newer, and must stay.
      if (await succeeded(this.volume.link(source, held), ["ENOENT", "EEXIST"]))
        await succeeded(this.volume.unlink(source), ["ENOENT"]);
      return;
    }
    if (await succeeded(this.volume.rename(source, held), ["ENOENT", "EEXIST", "ENOTEMPTY", "ENOTDIR"])) return;
    for (const name of (await this.volume.list(source)) ?? [])
      await this.putInto(`${gone}/${name}`, `${path}/${name}` as FilePath);
    await this.removeIfEmpty(gone);
  }
}
